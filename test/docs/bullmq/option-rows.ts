import { eventually } from '@conclave/testing'
import { addEach, fail, HOUR, reach, stateOf, type Rows } from './row.ts'

const hours = (ms: number) => Math.round(ms / HOUR)

/** The hours that a failing job is told to wait after each of three attempts. */
async function backoffsOfJob({ queue, newWorker }, options) {
  newWorker(async () => fail())
  const job = await queue.add('run', 1, options)
  const delays = []
  while (delays.length < 3) {
    await reach(job, 'delayed')
    delays.push(hours((await queue.getJob(job.id)).delay))
    await job.promote()
  }
  return [...delays, await reach(job, 'failed')]
}

async function backoffsOfTask({ queue }, options) {
  await queue.work(fail)
  const task = await queue.add('run', 1, options)
  const delays = []
  while (delays.length < 3) {
    await reach(task, 'delayed')
    const { dueAtMs, startedAtMs } = await task.info()
    delays.push(hours(dueAtMs - startedAtMs))
    await task.runNow()
  }
  return [...delays, await reach(task, 'failed')]
}

/** Whether an add is a duplicate while the first job waits, and after its end. */
async function duplicates(queue, options, work) {
  const [first, second] = await addEach(queue, [1, 2], options)
  await work(async () => {})
  await reach(first, 'completed')
  return [second, await queue.add('run', 3, options)].map(({ id }) => id === first.id)
}

/** Whether an add is a duplicate after the key's millisecond, while the first job still waits. */
async function isLateDuplicate(queue, options) {
  const first = await queue.add('run', 1, options)
  const addedAtMs = Date.now()
  await eventually(() => Date.now() > addedAtMs + 10)
  return (await queue.add('run', 2, options)).id === first.id
}

export const OPTION_ROWS: Rows = {
  '`new Queue(name, { defaultJobOptions })`': {
    async bullmq({ newQueue }) {
      const queue = newQueue({ defaultJobOptions: { attempts: 5, priority: 2 } })
      const { opts } = await queue.getJob((await queue.add('run', 1, { priority: 3 })).id)
      return [opts.attempts, opts.priority]
    },
    async conclave({ cluster, queue: { name } }) {
      const queue = cluster.queue(name, { defaults: { attempts: 5, priority: 2 } })
      const { options } = await (await queue.add('run', 1, { priority: 3 })).info()
      return [options.attempts, options.priority]
    },
    sees: [5, 3],
  },
  '`queue.add(name, data, opts)`, `addBulk`': {
    async bullmq({ queue, newWorker }) {
      const runs = []
      await queue.add('a', 1)
      await queue.addBulk(['b', 'a'].map(name => ({ name, data: 2 })))
      newWorker(async ({ name, data }) => runs.push(name + data))
      return eventually(() => runs.length === 3 && runs)
    },
    async conclave({ queue }) {
      const runs = []
      await queue.add('a', 1)
      await queue.addMany(['b', 'a'].map(task => ({ task, input: 2 })))
      await queue.work((input, { task }) => runs.push(task + input))
      return eventually(() => runs.length === 3 && runs)
    },
    sees: ['a1', 'b2', 'a2'],
  },
  '`delay`': {
    async bullmq({ queue, newWorker, resultOf }) {
      newWorker(async ({ data }) => data)
      const late = await queue.add('run', 'late', { delay: HOUR })
      return [await resultOf(await queue.add('run', 'soon', { delay: 10 })), await stateOf(late)]
    },
    async conclave({ queue }) {
      await queue.work(input => input)
      const late = await queue.add('run', 'late', { delayMs: HOUR })
      return [await (await queue.add('run', 'soon', { delayMs: 10 })).result(), await stateOf(late)]
    },
    sees: ['soon', 'delayed'],
  },
  '`priority: n`': {
    async bullmq({ queue, newWorker }) {
      const runs = []
      for (const n of [2, 1]) await queue.add('run', n, { priority: n })
      await queue.add('run', 'none')
      newWorker(async ({ data }) => runs.push(data))
      return eventually(() => runs.length === 3 && runs)
    },
    async conclave({ queue }) {
      const runs = []
      for (const n of [2, 1]) await queue.add('run', n, { priority: -n })
      await queue.add('run', 'none')
      await queue.work(input => runs.push(input))
      return eventually(() => runs.length === 3 && runs)
    },
    sees: ['none', 1, 2],
  },
  "`attempts`, `backoff: { type: 'exponential', delay }`": {
    bullmq: scene =>
      backoffsOfJob(scene, { attempts: 4, backoff: { type: 'exponential', delay: 100 * HOUR } }),
    conclave: scene =>
      backoffsOfTask(scene, {
        attempts: 4,
        backoff: { delayMs: 100 * HOUR, maxDelayMs: 500 * HOUR, jitter: false },
      }),
    sees: [100, 200, 400, 'failed'],
  },
  "`backoff: { type: 'fixed', delay }`": {
    bullmq: scene => backoffsOfJob(scene, { attempts: 4, backoff: { type: 'fixed', delay: 100 * HOUR } }),
    conclave: scene =>
      backoffsOfTask(scene, {
        attempts: 4,
        backoff: { delayMs: 100 * HOUR, maxDelayMs: 100 * HOUR, jitter: false },
      }),
    sees: [100, 100, 100, 'failed'],
  },
  '`jobId`': {
    async bullmq({ queue, newWorker, resultOf }) {
      newWorker(async ({ data }) => data)
      const run = async data => resultOf(await queue.add('run', data, { jobId: 'order-17' }))
      return [await run('first'), await run('second')]
    },
    async conclave({ queue }) {
      await queue.work(input => input)
      const run = async input => (await queue.add('run', input, { id: 'order-17' })).result()
      return [await run('first'), await run('second')]
    },
    sees: ['first', 'first'],
  },
  '`deduplication: { id }`': {
    bullmq: ({ queue, newWorker }) => duplicates(queue, { deduplication: { id: 'a' } }, newWorker),
    conclave: ({ queue }) => duplicates(queue, { dedupKey: 'a' }, run => queue.work(run)),
    sees: [true, false],
  },
  '`deduplication: { id, ttl }`': {
    bullmq: async ({ queue, newWorker }) => [
      await isLateDuplicate(queue, { deduplication: { id: 'a', ttl: 1 } }),
      await duplicates(queue, { deduplication: { id: 'b', ttl: HOUR } }, newWorker),
    ],
    conclave: async ({ queue }) => [
      await isLateDuplicate(queue, { dedupKey: 'a', dedupMs: 1 }),
      await duplicates(queue, { dedupKey: 'b', dedupMs: HOUR }, run => queue.work(run)),
    ],
    sees: [false, [true, true]],
    seesInConclave: [true, [true, true]],
  },
  '`deduplication` with `replace`, `extend` and `delay`': {
    async bullmq({ queue }) {
      const deduplication = { id: 'a', ttl: HOUR, replace: true, extend: true }
      await addEach(queue, [1, 2, 3], { deduplication, delay: HOUR })
      return (await queue.getDelayed()).map(({ data }) => data)
    },
    async conclave({ queue }) {
      await addEach(queue, [1, 2, 3], { debounceKey: 'a', delayMs: HOUR })
      return (await queue.list({ state: 'delayed' })).tasks.map(({ input }) => input)
    },
    sees: [3],
  },
  '`upsertJobScheduler`, `removeJobScheduler`': {
    async bullmq({ queue, newWorker }) {
      const runs = []
      await queue.upsertJobScheduler('tick', { pattern: '0 3 29 2 *' }, { name: 'run', data: 'old' })
      await queue.upsertJobScheduler('tick', { pattern: '* * * * * *' }, { name: 'run', data: 'new' })
      newWorker(async ({ data }) => runs.push(data))
      await eventually(() => runs.length >= 2)
      await queue.removeJobScheduler('tick')
      return [runs.slice(0, 2), await queue.getJobSchedulers()]
    },
    async conclave({ cluster, queue }) {
      const runs = []
      await cluster.schedule('tick', '0 3 29 2 *', 'run', 'old', { queue: queue.name })
      await cluster.schedule('tick', '* * * * * *', 'run', 'new', { queue: queue.name })
      await queue.work(input => runs.push(input))
      await eventually(() => runs.length >= 2)
      await cluster.schedules.remove('tick')
      return [runs.slice(0, 2), await cluster.schedules.list()]
    },
    sees: [['new', 'new'], []],
  },
}
