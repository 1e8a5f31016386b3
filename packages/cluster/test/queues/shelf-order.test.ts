// @module-tag ci

import { describe, expect, test } from 'vitest'
import type { QueueChanges } from '../../src/queues/model/queue-settings.ts'
import { startScene } from '../support/queues/scene.ts'
import type { Order } from '../support/queues/simulated-producer.ts'

/** The proportions of the real limits. A shelf has about three tasks. */
const SHELVES = { ledgerBytes: 12_800, frontBytes: 1_600, shelfBytes: 400, soonMs: 60_000 }
const upTo = (count: number): number[] => [...new Array<number>(count).keys()]

/** Starts a leader without a worker, and waits until it has moved a part of the tasks to the store. */
async function withBacklog(orders: Order[], settings: QueueChanges = {}) {
  const scene = await startScene(0, {
    foldLimits: { commits: 20, bytes: 1e6, ageMs: 600_000, shelves: SHELVES },
  })
  const { world, producer } = scene
  world.addNode(1, { only: 'leads' })
  await world.openStore()
  await world.passing(producer.queue().configure({ retentionMs: 3_600_000, ...settings }))
  const add = (more: Order[]) => more.map(order => producer.add({ runMs: 0, ...order }))
  const adds = add(orders)
  await world.advance(10_000)
  expect(world.auditor.ledger.shelves.size).toBeGreaterThan(10)
  return Object.assign(scene, {
    addMore: add,
    runLastNow: () => world.passing(adds.at(-1)!.task!.runNow()),
    /** Resolves to the numbers of the tasks, in the order of their starts. */
    async drain(slots = 1): Promise<number[]> {
      // Without a delay, a livelock would stop the virtual time.
      world.store.delayMs = 20
      world.addNode(slots, { only: 'works' })
      await scene.untilOver(...world.history.adds)
      return world.history.runs.map(({ serial }) => serial)
    },
  })
}

describe('the order beside shelves', () => {
  const plain = upTo(300).map(() => ({}))

  test('a debounced task under a limit per key takes its turn beside the backlog of another name', async () => {
    const debounced = { task: 'other', debounceKey: 'k', delayMs: 10 }
    await using scene = await withBacklog([...plain, debounced], { keyConcurrency: 1 })
    expect(await scene.drain()).toEqual([0, 300, ...upTo(300).slice(1)])
  })

  test.for(['work', 'other'])('runNow puts a task of the name %s before the backlog', async task => {
    await using scene = await withBacklog([...plain, { task, delayMs: 50_000 }])
    await scene.runLastNow()
    expect(await scene.drain()).toEqual([300, ...upTo(300)])
  })

  test('a task stays first after runNow while further tasks move to the store', async () => {
    await using scene = await withBacklog([...plain, { delayMs: 50_000 }])
    await scene.runLastNow()
    await scene.world.advance(15_000)
    scene.addMore(plain)
    await scene.world.advance(10_000)
    expect(await scene.drain()).toEqual([300, ...upTo(601).filter(at => at !== 300)])
  })

  test('a backlog of tasks after runNow returns to the store, except for those that start first', async () => {
    const delayed = upTo(300).map(() => ({ delayMs: 3_000_000 }))
    await using scene = await withBacklog([...plain, ...delayed])
    for (const { task } of scene.world.history.adds.slice(300)) await scene.world.passing(task!.runNow())
    await scene.world.advance(15_000)
    scene.addMore(plain)
    await scene.world.advance(10_000)
    // The last adds may stay until the next plan. Each of the two fronts has fewer than 15 tasks.
    const { stored } = await scene.world.passing(scene.queue.stats())
    expect(stored!.tasks).toBeGreaterThan(570)
    const order = await scene.drain()
    expect(order.slice(0, 5)).toEqual([599, 598, 597, 596, 595])
    expect(order.toSorted((a, b) => a - b)).toEqual(upTo(900))
  })

  test('runNow puts a task first in a key that twelve kinds have only on shelves', async () => {
    const keyed = upTo(480).map(at => ({ timeoutMs: 9_000 + (at % 12), key: `k${Math.floor(at / 12)}` }))
    await using scene = await withBacklog([...keyed, { task: 'other', key: 'k33', delayMs: 50_000 }])
    await scene.runLastNow()
    const ofKey = (await scene.drain()).filter(at => at === 480 || keyed[at]!.key === 'k33')
    expect(ofKey).toEqual([480, ...upTo(12).map(at => 12 * 33 + at)])
  })

  test.for([1, 3])('a key keeps its order across names under a rate limit, with slots: %i', async slots => {
    const orders = upTo(300).map(at => ({
      key: 'k',
      task: ['work', 'other', 'report'][((at * at) % 11) % 3]!,
    }))
    await using scene = await withBacklog(orders, { keyRateLimit: { max: 20, durationMs: 200 } })
    expect(await scene.drain(slots)).toEqual(upTo(300))
  })
})
