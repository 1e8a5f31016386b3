// @module-tag ci

// What an operator asks of the queues of a whole node, through the public API.

import { expect, test } from 'vitest'
import { DAY_MS, refusalOf, withApplications } from '../support/applications.ts'
import { die, startScene } from '../support/queues/control-scene.ts'

const ONCE = { attempts: 1 }

test('retryAll - skips a task that has been retried and has died again since its selection', async () => {
  await using scene = await startScene(die)
  const { queue, does, world } = scene
  const slow = await world.addProducer()
  await scene.endOf(await does(slow.queue().add('work', 1)))
  await world.advance(3_000)
  slow.toPeers.hold('in')
  const retrying = slow.queue().retryAll({})
  await world.advance(100)
  await does(queue.retryAll({}))
  await does(queue.drained())
  slow.toPeers.heal()
  expect(await does(retrying)).toBe(1)
  await does(queue.drained())
  expect(scene.begun).toEqual([1, 1])
})

test.each([
  ['dead', DAY_MS],
  ['failed', 0],
] as const)(
  'filter - finds %s tasks by the code, the causes and the parts of their errors',
  (state, deadLetterMs) =>
    withApplications(async ({ connect }) => {
      const { work, queue } = await connect('app')
      const socket = Object.assign(new RangeError('Socket hung up'), { code: 'ECONNRESET' })
      const errors = {
        plain: new Error('failed'),
        caused: new Error('failed', { cause: new Error('fetch', { cause: socket }) }),
        parts: new AggregateError([new Error('other'), socket], 'failed'),
      }
      await work((_, { task }) => Promise.reject(errors[task]))
      await queue.configure({ deadLetterMs })
      await queue.addMany(Object.keys(errors).map(task => ({ task, input: null, ...ONCE })))
      await queue.drained()
      const found = async (error: string) =>
        (await queue.list({ state, error })).tasks.map(({ task }) => task).sort()
      for (const text of ['rangeerror: socket', 'ECONNRESET'])
        expect(await found(text)).toEqual(['caused', 'parts'])
      expect([
        await found('fetch'),
        await found('undefined'),
        await queue.count({ state, error: 'failed' }),
      ]).toEqual([['caused'], [], 3])
      expect(await queue.failureGroups({ state, error: 'fetch' })).toMatchObject([
        { task: 'caused', count: 1 },
      ])
    }),
)

test('history - keeps the root cause of a large error, and the logs of a worker that is gone', () =>
  withApplications(async ({ connect, world }) => {
    const [a, b] = [await connect('a'), await connect('b')]
    const error = Object.assign(
      new Error('x'.repeat(5_000), { cause: new Error('fetch', { cause: new Error('reset') }) }),
      { code: 'E' },
    )
    const { id: workerId } = await a.work(
      (_, { log, progress }) => (log('first'), progress(7), Promise.reject(error)),
    )
    const task = await b.queue.add('work', null, { backoff: { delayMs: 15_000 } })
    const eventsOf = async (options?: object) => {
      const events: unknown[] = []
      for await (const event of task.events(options)) events.push(event)
      return events
    }
    await world.sleep(2_000)
    const first = [
      { type: 'log', text: 'first', attempt: 1, workerId },
      { type: 'progress', value: 7 },
    ]
    expect(await eventsOf({ follow: false })).toMatchObject(first)
    expect((await task.info()).history).toMatchObject([
      { error: { code: 'E', cause: { message: 'fetch, caused by Error: reset' } } },
    ])
    await a.cluster.close()
    await b.work((_, { log }) => (log('second'), world.sleep(DAY_MS)))
    const cancelling = world.sleep(40_000).then(() => task.cancel())
    expect(await eventsOf()).toMatchObject([...first, { text: 'second', attempt: 2 }])
    await cancelling
  }))

test('remove - refuses the queue of a schedule, and no other', () =>
  withApplications(async ({ connect }) => {
    const { work, queue, cluster } = await connect('app')
    await work(String)
    await cluster.schedule('nightly', String(DAY_MS), 'any', 1, { queue: 'q' })
    await expect(queue.remove()).rejects.toThrow("the schedule 'nightly' adds to the queue 'q'")
    expect(await cluster.queue('r').remove()).toBe(0)
  }))

test('result - a timeout names a leader that this process cannot reach', () =>
  withApplications(async ({ connect, world }) => {
    const app = await connect('app')
    await app.work(String)
    const task = await app.queue.add('any', 1, { delayMs: DAY_MS })
    expect(await refusalOf(task.result({ timeoutMs: 100 }))).toMatch(
      /^TIMEOUT: [^;]*the result of task[^;]*$/,
    )
    world.network.serve('app', 'silent')
    const { cluster } = await connect('far')
    expect(await refusalOf(cluster.task(task.id).result({ timeoutMs: 15_000 }))).toMatch(
      /^TIMEOUT: .*; .*the leader .*app:1/,
    )
  }))

test('cancelAll - does not count a task that has succeeded since its selection', async () => {
  await using scene = await startScene()
  const { queue, does, world } = scene
  const slow = await world.addProducer()
  await world.advance(3_000)
  await does(slow.queue().add('work', 1, { delayMs: 500 }))
  slow.toPeers.hold('in')
  const cancelling = slow.queue().cancelAll({})
  await world.advance(1_000)
  slow.toPeers.heal()
  expect([await does(cancelling), (await does(queue.stats())).succeeded]).toEqual([0, 1])
})

test('full queue - names the settings that keep the own ids of ended tasks', () =>
  withApplications(async ({ connect }) => {
    const { work, queue, cluster } = await connect('app')
    await work(String)
    await (await queue.add('any', 1, { id: 'own' })).result()
    await queue.configure({ maxBytes: 1 })
    await expect(cluster.queue('q', { waitMs: 500 }).add('any', 2)).rejects.toThrow(
      'kept for retentionMs or dedupMs',
    )
  }))
