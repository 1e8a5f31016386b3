import { eventually } from '@conclave/testing'
import { addEach, fail, gate, HOUR, reach, stateOf, statesOf, type Rows } from './row.ts'

const STATES = ['completed', 'failed', 'active', 'waiting', 'delayed']

/** Brings a job or a task into each of `STATES`, and returns those states whose item survives `act`. */
async function survivorsOf({ queue, newWorker }, act) {
  const run = async state => (state === 'failed' ? fail() : state === 'completed' || gate().hold())
  await (newWorker?.(job => run(job.data)) ?? queue.work(run))
  const items = []
  for (const state of STATES) {
    items.push(
      await queue.add('run', state, state === 'delayed' ? { [newWorker ? 'delay' : 'delayMs']: HOUR } : {}),
    )
    await reach(items.at(-1), state)
  }
  await act(items)
  return (await statesOf(items)).filter(state => state !== 'unknown')
}

/** Adds one id twice, each time after the earlier job is gone. Returns the inputs that have run. */
async function runsOfOneId(queue, options, work) {
  const runs = []
  await work(input => runs.push(input))
  for (const input of [1, 2]) await reach(await queue.add('run', input, options), 'unknown')
  return runs
}

/** Returns the states of three successes and three failures, once the oldest of each are gone. */
async function lastOf(queue, options) {
  const items = []
  for (const input of [1, 1, 1, 0, 0, 0]) {
    items.push(await queue.add('run', input, options))
    await reach(items.at(-1), input ? 'completed' : 'failed')
    // Both systems order the ends by their milliseconds.
    const endedAtMs = Date.now()
    await eventually(() => Date.now() > endedAtMs + 1)
  }
  for (const at of [0, 3, 4]) await reach(items[at], 'unknown')
  return statesOf(items)
}

export const REMOVAL_ROWS: Rows = {
  '`removeOnComplete: true`': {
    bullmq: ({ queue, newWorker }) =>
      runsOfOneId(queue, { jobId: 'a', removeOnComplete: true }, note =>
        newWorker(async job => note(job.data)),
      ),
    conclave: ({ queue }) => runsOfOneId(queue, { id: 'a', retentionMs: 0 }, note => queue.work(note)),
    sees: [1, 2],
  },
  '`removeOnFail: true`': {
    bullmq: ({ queue, newWorker }) =>
      runsOfOneId(queue, { jobId: 'a', removeOnFail: true }, note =>
        newWorker(async job => note(job.data) && fail()),
      ),
    conclave: ({ queue }) =>
      runsOfOneId(queue, { id: 'a', deadLetterMs: 0 }, note => queue.work(input => note(input) && fail())),
    sees: [1, 2],
  },
  '`removeOnComplete: n`, `removeOnFail: n`': {
    bullmq({ queue, newWorker }) {
      newWorker(async ({ data }) => data || fail())
      return lastOf(queue, { removeOnComplete: 2, removeOnFail: 1 })
    },
    async conclave({ queue }) {
      await queue.configure({ maxOutcomes: 2, maxDeadLetters: 1 })
      await queue.work(input => input || fail())
      return lastOf(queue, {})
    },
    sees: ['unknown', 'completed', 'completed', 'unknown', 'unknown', 'failed'],
  },
  '`removeOnComplete: { age }`, `removeOnFail: { age }`': {
    async bullmq({ queue, newWorker }) {
      newWorker(async ({ data }) => data || fail())
      const add = () => addEach(queue, [1, 0], { removeOnComplete: { age: 1 }, removeOnFail: { age: 1 } })
      const jobs = await add()
      // Only the end of a later job removes the old ones.
      for (const job of jobs)
        await eventually(async () => (await add()) && (await stateOf(job)) === 'unknown')
      return statesOf(jobs)
    },
    async conclave({ queue }) {
      await queue.work(input => input || fail())
      const tasks = await addEach(queue, [1, 0], { retentionMs: 1_000, deadLetterMs: 1_000 })
      return Promise.all(tasks.map(task => reach(task, 'unknown')))
    },
    sees: ['unknown', 'unknown'],
  },
  '`job.remove()`': {
    bullmq: scene => survivorsOf(scene, jobs => Promise.allSettled(jobs.map(job => job.remove()))),
    conclave: scene => survivorsOf(scene, tasks => Promise.all(tasks.map(task => task.remove()))),
    sees: ['active'],
    seesInConclave: [],
  },
  '`queue.clean()`': {
    bullmq: scene =>
      survivorsOf(scene, async () => {
        await scene.queue.clean(HOUR, 0, 'failed')
        await scene.queue.clean(-HOUR, 0, 'completed')
      }),
    conclave: scene =>
      survivorsOf(scene, async () => {
        await scene.queue.removeAll({ state: 'dead', until: new Date(Date.now() - HOUR) })
        await scene.queue.removeAll({ state: 'succeeded', until: new Date(Date.now() + HOUR) })
      }),
    sees: ['failed', 'active', 'waiting', 'delayed'],
  },
  '`queue.drain()`': {
    bullmq: scene => survivorsOf(scene, () => scene.queue.drain()),
    conclave: scene => survivorsOf(scene, () => scene.queue.removeAll({ state: 'waiting' })),
    sees: ['completed', 'failed', 'active', 'delayed'],
  },
  '`queue.drain(true)`': {
    bullmq: scene => survivorsOf(scene, () => scene.queue.drain(true)),
    conclave: scene => survivorsOf(scene, () => scene.queue.removeAll({ state: ['waiting', 'delayed'] })),
    sees: ['completed', 'failed', 'active'],
  },
  '`queue.obliterate({ force: true })`': {
    bullmq: scene => survivorsOf(scene, () => scene.queue.obliterate({ force: true })),
    conclave: scene => survivorsOf(scene, () => scene.queue.removeAll({}).then(() => scene.queue.remove())),
    sees: [],
  },
}
