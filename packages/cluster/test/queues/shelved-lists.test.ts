// @module-tag ci

import { expect, test } from 'vitest'
import { LOAN_MS } from '../../src/queues/ledger/fold.ts'
import { MAX_READS } from '../../src/queues/admin/search/merge.ts'
import { MAX_AGGREGATED_BYTES } from '../../src/queues/admin/search/shelf-aggregate.ts'
import { orderFingerprint } from '../../src/queues/ledger/catalogue/fingerprints.ts'
import { QueueEntry } from '../../src/queues/ledger/catalogue/catalogue.ts'
import { encodeKeyFilter, mayContain } from '../../src/queues/ledger/shelves/key-filter.ts'
import type { TaskFilter } from '../../src/queues/model/task-filter.ts'
import { queuesOf } from '../../src/queues/client/queues.ts'
import { HOUR_MS, range, startShelvedScene, type ShelvedScene } from '../support/queues/shelved-scene.ts'

const inputsOf = (pages: Awaited<ReturnType<ShelvedScene['pages']>>) =>
  pages.flatMap(({ tasks }) => tasks.map(({ input }) => input))

test('shelved tasks - get the same answers as before they have left the ledger', async () => {
  await using scene = await startShelvedScene()
  const { queue, does, producer } = scene
  await scene.fill()
  const times = (await does(queue.list({ limit: 1_000 }))).tasks.map(each => each.endedAtMs ?? each.addedAtMs)
  const filters: TaskFilter[] = [
    {},
    ...(['waiting', 'delayed', 'dead', 'running'] as const).map(state => ({ state })),
    ...['k3', 'o1', 'own-99', 'nobody'].map(key => ({ key })),
    { task: 'flow' },
    { since: times[40], until: times[200] },
    { error: 'ORDER 1' },
    { errorPattern: 'Error: refused for order #' },
    { errorPattern: 'Error: reason b for order #', key: 'k1' },
    { state: 'delayed', key: 'k2', task: 'work' },
  ]
  const ask = async () => {
    // The demand also depends on what the present leader has run lately.
    const {
      oldestWaitingMs,
      bytes: _,
      demand: _demand,
      stored: __,
      tasks,
      ...stats
    } = await does(queue.stats())
    const answers: unknown[] = [
      stats,
      tasks.map(({ task, waiting, delayed, dead }) => [task, waiting, delayed, dead]),
    ]
    expect(scene.world.simulated.clock.wallMs() - oldestWaitingMs).toBeCloseTo(times[180]!, -3)
    for (const filter of filters) {
      answers.push(await does(queue.count(filter)), await does(queue.failureGroups(filter)))
      answers.push(
        await scene.pages({ ...filter, limit: 47 }),
        await scene.pages({ ...filter, order: 'newest' }),
      )
    }
    for (const key of ['k3', 'o1', 'own-99', 'ended-7'])
      answers.push(await does(queuesOf(producer.connection).findByKey(key, { limit: 20 })))
    return [...answers, await does(queue.backlogByKey({ limit: 100 }))]
  }
  const before = await ask()
  expect(before[0]).toMatchObject({ waiting: 150, delayed: 90, dead: 90, rememberedKeys: 60 })
  await scene.shelve()
  const { stored } = await does(queue.stats())
  expect(stored).toMatchObject({
    tasks: expect.toSatisfy(count => count > 250),
    objects: scene.world.store.pages().length,
  })
  expect(await ask()).toEqual(before)
  await scene.takeOver()
  expect(await ask()).toEqual(before)
  expect((await does(queue.stats())).stored).toEqual(stored)
})

test.for(['oldest', 'newest'] as const)(
  'shelved tasks - appear once in a list while they move: %s first',
  { tags: ['full'] },
  async order => {
    await using scene = await startShelvedScene()
    const { world, queue, does } = scene
    await scene.fill()
    const expected = inputsOf(await scene.pages({ order, limit: 1_000 }))
    await scene.shelve()
    world.store.delayMs = () => 1 + (world.store.requests.length % 7)
    const stir = (): void => {
      const { shelving } = scene.machine()
      const shelves = scene.shelves()
      for (const shelf of shelves.filter((_, at) => (at + world.store.requests.length) % 3 === 0))
        shelving.bring(shelf, () => {})
    }
    const written = world.store.pages().join()
    expect(inputsOf(await scene.pages({ order, limit: 23 }, stir))).toEqual(expected)
    for (const _ of range(5)) {
      stir()
      expect(await does(queue.count({ since: 1 }))).toBe(330)
    }
    expect(world.store.pages().join()).not.toBe(written)
  },
)

test(
  'shelved tasks - cost a dashboard few reads at first, and none when it polls',
  { tags: ['full'] },
  async () => {
    await using scene = await startShelvedScene()
    const { queue, does, producer } = scene
    await scene.shelve()
    await does(queue.addMany(range(600).map(at => ({ task: 'work', input: `bad ${3 * at}`, attempts: 1 }))))
    await does(queue.drained())
    await does(queue.pause())
    await does(queue.addMany(range(1_000).map(at => ({ task: 'work', input: at, orderKey: `o${at % 4}` }))))
    await does(
      queue.addMany(range(300).map(at => ({ task: 'work', input: at, key: `k${at}`, delayMs: HOUR_MS }))),
    )
    await scene.takeOver()
    await scene.settle()
    expect(scene.world.store.pages().length).toBeGreaterThan(2 * MAX_READS)
    const readsOf = async (ask: () => Promise<unknown>): Promise<number[]> => {
      const counts: number[] = []
      for (const _ of range(2)) {
        const before = scene.reads()
        await does(ask())
        counts.push(scene.reads() - before)
      }
      return counts
    }
    const few = [expect.toSatisfy(count => count <= 4), 0]
    expect(await readsOf(() => Promise.all([queue.stats(), queue.count({ state: 'dead' })]))).toEqual([0, 0])
    expect(await readsOf(() => queue.count({ errorPattern: 'Error: refused for order #' }))).toEqual([0, 0])
    expect(await readsOf(() => queue.cancelAll({}, { dryRun: true }))).toEqual([0, 0])
    for (const state of [undefined, 'waiting', 'delayed', 'dead'] as const)
      for (const order of ['oldest', 'newest'] as const)
        expect(await readsOf(() => queue.list({ state, order, limit: 5 }))).toEqual(few)
    expect(await readsOf(() => queue.failureGroups())).toEqual(few)
    expect(await readsOf(() => queuesOf(producer.connection).findByKey('k150'))).toEqual([1, 0])
    // This needs more reads than one request may make.
    const rare = { error: 'order 1500' }
    expect((await does(queue.list(rare))).tasks).toMatchObject([{ input: 'bad 1500' }])
    expect(await does(queue.count({ error: 'order 15' }))).toBe(39)
    await scene.world.advance(250_000)
    expect(await readsOf(() => queue.list(rare))).toEqual([1, 0])
    expect(await readsOf(() => queue.count({ error: 'order 15' }))).toEqual([0, 0])
  },
)

test('shelved tasks - of too many small keys are estimated, without a read', async () => {
  const shelfBytes = 1024 * 1024
  const shelves = { ledgerBytes: 2 * shelfBytes, frontBytes: shelfBytes, shelfBytes, soonMs: 60_000 }
  await using scene = await startShelvedScene({ shelves })
  const { queue, does } = scene
  await scene.shelve()
  await does(queue.pause())
  const input = 'x'.repeat(32 * 1024)
  const add = async (rounds: number): Promise<void> => {
    for (const _ of range(rounds))
      await does(queue.addMany(range(32).map(at => ({ task: 'work', input, orderKey: `o${at % 16}` }))))
    await scene.settle()
  }
  await add(MAX_AGGREGATED_BYTES / shelfBytes - 2)
  expect(await does(queue.backlogByKey({ limit: 1 }))).toEqual([
    { key: 'o0', waiting: 60, delayed: 0, running: 0, oldestAddedAtMs: expect.any(Number) },
  ])
  await add(10)
  const before = scene.reads()
  const keys = await does(queue.backlogByKey({ limit: 16 }))
  expect(keys).toHaveLength(16)
  for (const key of keys) expect(key).toMatchObject({ waiting: expect.closeTo(80, -1), isEstimate: true })
  expect(scene.reads()).toBe(before)
})

test('shelved tasks - in a store that is down fail only the requests that need them', async () => {
  await using scene = await startShelvedScene()
  const { world, queue, does } = scene
  await scene.fill()
  await scene.shelve()
  world.store.fail = true
  for (const ask of [
    () => queue.list(),
    () => queue.count({ error: 'x' }),
    () => queue.retryDead(),
    () => queue.cancelAll({}),
  ])
    await expect(does<unknown>(ask())).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringContaining('the store is down'),
    })
  expect(await does(queue.stats())).toMatchObject({ waiting: 150, delayed: 90 })
  expect(await does(queue.count({ task: 'flow', state: 'waiting' }))).toBe(25)
  world.store.fail = false
  await world.advance(60_000)
  await does(queue.discardDead())
  expect(inputsOf(await scene.pages({}))).toHaveLength(240)
})

test.for(['lose', 'damage'] as const)(
  'shelved tasks - stay visible beside an object that is lost: %s',
  async harm => {
    await using scene = await startShelvedScene()
    const { world, queue, does } = scene
    await scene.fill()
    await scene.shelve()
    const shelf = scene.shelves().find(({ summary }) => summary.state === 'delayed')!
    world.store[harm](shelf.summary.object)
    expect(inputsOf(await scene.pages({}))).toHaveLength(330 - shelf.summary.count)
    expect(scene.machine().shelving.problemOf(shelf)).toBeDefined()
    expect(await does(queue.remove())).toBe(330 - shelf.summary.count)
    await world.advance(2 * LOAN_MS)
    await scene.settle()
    expect(world.store.pages()).toEqual([])
  },
)

test('shelved tasks - count towards a maxBytes that the queue has set, and not towards the default', async () => {
  await using scene = await startShelvedScene()
  const { queue, does } = scene
  await scene.fill()
  const { bytes } = await does(queue.stats())
  await scene.shelve()
  expect((await does(queue.stats())).bytes).toBeLessThan(bytes / 2)
  await does(queue.configure({ maxBytes: bytes }))
  expect((await does(queue.stats())).bytes).toBeGreaterThanOrEqual(bytes)
  await expect(does(scene.producer.queue('q', 100).add('work', 'one more'))).rejects.toThrow(
    /its tasks, dead letters and own ids and dedup keys of ended tasks \(60, .* have reached its maxBytes/,
  )
})

test('shelved tasks - are in the outlook of a test cluster', async () => {
  await using scene = await startShelvedScene()
  const { world, queue, does } = scene
  const outlook = () => scene.machine().outlook(new Map())
  await does(queue.addMany(range(200).map(at => ({ task: 'work', input: `later ${at}`, delayMs: HOUR_MS }))))
  await scene.shelve()
  expect(await does(queue.stats())).toMatchObject({ stored: { tasks: 200 } })
  expect(outlook()).toMatchObject({ isBusy: false, dueInMs: expect.closeTo(HOUR_MS, -5) })
  world.store.delayMs = 1_000
  await scene.skip(HOUR_MS)
  expect(outlook().isBusy).toBe(true)
  expect(await does(queue.stats())).toMatchObject({ waiting: 200, delayed: 0 })
  await does(queue.drained())
  expect(scene.begun).toHaveLength(200)
})

test('key filter - has all its keys, and few others', () => {
  const printOf = (at: number) => orderFingerprint(new QueueEntry('q'), `customer-${at}`)
  for (const count of [1, 10, 1_000]) {
    const filter = encodeKeyFilter(range(count).map(printOf))
    const found = range(count + 10_000).filter(at => mayContain(filter, printOf(at)))
    expect(found.slice(0, count)).toEqual(range(count))
    expect(found.length - count).toBeLessThan(15)
  }
})
