// @module-tag ci

import { expect, test } from 'vitest'
import { LOAN_MS } from '../../src/queues/ledger/fold.ts'
import type { QueueEvent } from '../../src/queues/model/insights.ts'
import type { Queue } from '../../src/queues/client/queue.ts'
import { queuesOf } from '../../src/queues/client/queues.ts'
import {
  HOUR_MS,
  range,
  startShelvedScene,
  TINY_SHELVES,
  type ShelvedScene,
} from '../support/queues/shelved-scene.ts'

type Action = (queue: Queue, options: { dryRun?: boolean }) => Promise<number>

const ACTIONS: Record<string, Action> = {
  'cancel all': (queue, options) => queue.cancelAll({}, options),
  'cancel a key': (queue, options) => queue.cancelAll({ key: 'o1' }, options),
  'cancel the delayed': (queue, options) => queue.cancelAll({ state: 'delayed', task: 'work' }, options),
  'retry all': (queue, options) => queue.retryAll({}, options),
  'retry a group': (queue, options) =>
    queue.retryAll({ errorPattern: 'Error: refused for order #' }, options),
  'discard all': (queue, options) => queue.discardAll({}, options),
  'discard some': (queue, options) => queue.discardAll({ error: 'reason' }, options),
  'run now': (queue, options) => queue.runAllNow({ key: 'k2' }, options),
  empty: (queue, options) => queue.empty(options),
  retryDead: (queue, { dryRun }) => (dryRun ? queue.count({ state: 'dead' }) : queue.retryDead()),
  discardDead: (queue, { dryRun }) => (dryRun ? queue.count({ state: 'dead' }) : queue.discardDead()),
}

/** What does not depend on the time. */
async function contentOf({ queue, does, pages }: ShelvedScene) {
  const { waiting, delayed, dead, cancelled, added, rememberedKeys } = await does(queue.stats())
  const tasks = (await pages({ limit: 1_000 })).flatMap(page => page.tasks)
  const shown = tasks.map(({ input, state, attempts, key, orderKey }) =>
    [input, state, attempts, key, orderKey].join(),
  )
  return { waiting, delayed, dead, cancelled, added, rememberedKeys, shown }
}

/** Returns the largest size of the tasks in the ledger so far. */
function watchLedger({ world }: ShelvedScene): () => number {
  let most = 0
  world.onWrite = () => {
    const { tasks, shelves } = world.auditor.ledger
    most = Math.max(most, tasks.bytes - shelves.rowBytes)
    return 'pass'
  }
  return () => most
}

test.for(Object.entries(ACTIONS))(
  'action on shelves - does what it does without a store: %s',
  { tags: ['full'] },
  async ([, action]) => {
    const play = async (hasStore: boolean) => {
      await using scene = await startShelvedScene()
      const { queue, does } = scene
      await scene.fill()
      if (hasStore) await scene.shelve()
      const mostBytes = watchLedger(scene)
      const counts = [await does(action(queue, { dryRun: true })), await does(action(queue, {}))]
      if (hasStore) expect(mostBytes()).toBeLessThan(3 * TINY_SHELVES.ledgerBytes)
      await scene.takeOver()
      return { counts, ...(await contentOf(scene)) }
    }
    const plain = await play(false)
    expect(plain.counts[0]).toBeGreaterThan(0)
    expect(await play(true)).toEqual(plain)
  },
)

test('action on shelves - removes a queue with its remembered ids and its objects', async () => {
  await using scene = await startShelvedScene()
  const { queue, does, producer } = scene
  await scene.fill()
  await scene.shelve()
  expect(await does(queue.remove())).toBe(330)
  await scene.takeOver()
  await scene.world.advance(2 * LOAN_MS)
  await scene.settle()
  expect(await does(queuesOf(producer.connection).list())).toEqual([])
  expect(scene.world.store.pages()).toEqual([])
})

test.for(['discardDead', 'discardAll'] as const)('action on shelves - %s reads no object', async method => {
  await using scene = await startShelvedScene()
  const { world, queue, does } = scene
  await scene.fill()
  await scene.shelve()
  const dead = (await does(queue.list({ state: 'dead' }))).tasks.map(({ id }) => id)
  await scene.takeOver()
  await scene.settle()
  const events: QueueEvent[] = []
  const following = new AbortController()
  void (async () => {
    for await (const event of queue.events({ signal: following.signal })) events.push(event)
  })().catch(() => {})
  await world.advance(100)
  const before = scene.reads()
  expect(await does(queue[method]({}))).toBe(90)
  expect(scene.reads()).toBe(before)
  await world.until(() => events.length < 90 && 'events are missing')
  following.abort()
  expect(new Set(events.map(event => event.type === 'discarded' && event.id))).toEqual(new Set(dead))
})

test.for(['retryDead', 'retryAll'] as const)(
  'action on shelves - %s keeps the order of each key, and a task that dies again stays dead',
  async method => {
    await using scene = await startShelvedScene({ slots: 3 })
    const { world, queue, does, begun } = scene
    await scene.shelve()
    const tasks = range(200).map(at => ({
      input: `${at % 9 === 0 ? 'flow' : 'bad'} ${at}`,
      orderKey: `o${at % 3}`,
    }))
    await does(
      queue.addMany(tasks.map((task, at) => ({ ...task, task: at % 4 ? 'work' : 'flow', attempts: 1 }))),
    )
    await does(queue.drained())
    expect((await does(queue.stats())).stored!.tasks).toBeGreaterThan(160)
    begun.length = 0
    world.store.delayMs = 20
    expect(await does(queue[method]({}))).toBe(200)
    await does(queue.drained())
    for (const key of ['o0', 'o1', 'o2']) {
      const inputs = tasks.filter(({ orderKey }) => orderKey === key).map(({ input }) => input)
      expect(begun.filter(input => inputs.includes(input as string))).toEqual(inputs)
    }
    expect(await does(queue.stats())).toMatchObject({ dead: 200, failed: 400 })
  },
)

test('action on shelves - a dead flow leaves the ledger, and goes on behind its steps', async () => {
  await using scene = await startShelvedScene()
  const { queue, does, producer } = scene
  await does(queue.addMany(range(40).map(at => ({ task: 'work', input: `flow ${at}`, attempts: 1 }))))
  await does(queue.drained())
  const { id } = (await does(queue.list({ order: 'newest' }))).tasks[0]!
  const { steps } = await does(producer.task(id).info())
  await scene.shelve()
  expect(scene.world.auditor.ledger.catalogue.queue('q')).toMatchObject({ journals: 0, journalBytes: 0 })
  await does(queue.pause())
  expect(await does(queue.retryDead())).toBe(40)
  expect(await does(producer.task(id).info())).toMatchObject({ state: 'waiting', steps })
})

test('action on shelves - cancelAll starts no task of an order key, also across a takeover', async () => {
  await using scene = await startShelvedScene()
  const { world, queue, does } = scene
  await scene.shelve()
  await does(queue.add('work', 'head', { orderKey: 'k', delayMs: HOUR_MS }))
  await does(
    queue.addMany(
      range(400).map(at => ({ task: at % 3 ? 'work' : 'flow', input: `next ${at}`, orderKey: 'k' })),
    ),
  )
  await scene.settle()
  world.store.delayMs = 50
  const cancelled = queue.cancelAll({})
  await world.until(
    () => world.auditor.ledger.catalogue.queue('q').totals.get('work')!.cancelled < 100 && 'no progress',
  )
  await scene.takeOver()
  expect(await does(cancelled)).toBe(401)
  expect(scene.begun).toEqual([])
})

test('action on shelves - brings each shelf back about once, although their places overlap', async () => {
  const shelves = { ledgerBytes: 200_000, frontBytes: 20_000, shelfBytes: 40_000, soonMs: 60_000 }
  await using scene = await startShelvedScene({ shelves })
  const { world, queue, does } = scene
  const delayOf = (at: number): number => HOUR_MS + ((at * 7_919) % 10_007) * 1_000
  await does(queue.addMany(range(10_001).map(at => ({ task: 'work', input: at, delayMs: delayOf(at) }))))
  await scene.shelve()
  const objects = world.store.pages().length
  expect(objects).toBeGreaterThan(20)
  expect(await does(queue.cancelAll({}))).toBe(10_001)
  expect(scene.reads()).toBeLessThan(3 * objects)
})

test(
  'action on shelves - retryDead reads each object about once, although the tasks have died out of order',
  { tags: ['full'] },
  async () => {
    const shelfBytes = 512 * 1024
    const shelves = { ledgerBytes: 32 * shelfBytes, frontBytes: shelfBytes, shelfBytes, soonMs: 60_000 }
    await using scene = await startShelvedScene({ shelves })
    const { world, queue, does } = scene
    const tasks = range(400).map(at => ({
      task: 'work',
      input: `bad ${at} ${'x'.repeat(64 * 1024)}`,
      attempts: 1,
      ...(at % 40 === 0 ? { orderKey: 'k' } : { delayMs: 5_000 + ((at * 151) % 400) * 10 }),
    }))
    await does(queue.addMany(tasks))
    await world.advance(10_000)
    await does(queue.pause())
    await scene.shelve()
    const objects = world.store.pages().length
    expect(objects).toBeGreaterThan(20)
    expect(await does(queue.retryDead())).toBe(400)
    expect(scene.reads()).toBeLessThan(2 * objects)
    const keyed = (await does(queue.list({ key: 'k' }))).tasks.map(
      ({ input }) => (input as string).split(' ')[1],
    )
    expect(keyed).toEqual(range(10).map(at => String(40 * at)))
  },
)

test('action on shelves - runAllNow reaches the delayed tasks that wait behind their order key', async () => {
  await using scene = await startShelvedScene()
  const { queue, does } = scene
  const inputs = range(200).map(at => `later ${at}`)
  await does(queue.addMany(inputs.map(input => ({ task: 'work', input, orderKey: 'k', delayMs: HOUR_MS }))))
  await scene.shelve()
  expect(await does(queue.stats())).toMatchObject({ waiting: 199, delayed: 1, stored: {} })
  expect(await does(queue.runAllNow({}))).toBe(200)
  await does(queue.drained())
  expect(scene.begun).toEqual(inputs)
})
