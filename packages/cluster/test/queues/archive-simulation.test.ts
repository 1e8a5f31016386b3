// @module-tag ci

import { expect, test } from 'vitest'
import { seeds } from '../../../../test/support/seeds.ts'
import { resultOwnerOf } from '../../src/storage/values/queued-owner.ts'
import {
  killArchivistAtStep,
  simulateArchive,
  startArchiveWorld,
} from '../support/queues/archive-scenarios.ts'
import { replaceNode } from '../support/queues/faults.ts'
import type { QueueWorld } from '../support/queues/queue-world.ts'
import { FOLD_AGE_MS, unfinished } from '../support/queues/scenarios.ts'
import type { Order } from '../support/queues/simulated-producer.ts'

test.for([40, 81])('archive - keeps all outcomes if the leader dies at step %d', async step => {
  expect(await killArchivistAtStep(step)).toBe(true)
})

test.for(seeds(1))('archive - keeps all outcomes while the store fails and answers late, seed %d', seed =>
  simulateArchive(seed),
)

/** Returns the ids of tasks whose outcomes are in the store, under a leader that has read none of them. */
async function storeOutcomes(world: QueueWorld, order: Order = {}): Promise<string[]> {
  const adds = []
  for (let round = 0; round < 4; round++) {
    adds.push(world.producers[0]!.add(order))
    await world.until(() => unfinished(world))
    await world.advance(2 * FOLD_AGE_MS)
  }
  replaceNode(world, world.leader!)
  await world.passing(world.producers[0]!.queue().stats())
  return adds.map(({ task }) => task!.id)
}

test('archive - a store that is down fails the calls that need it, and no others', async () => {
  await using world = await startArchiveWorld()
  const [id] = await storeOutcomes(world)
  const [producer, { leader }] = [world.producers[0]!, world]
  const [queue, task] = [producer.queue(), producer.task(id!)]
  world.store.fail = true
  const calls = Promise.allSettled([task.result(), task.info(), queue.list({ state: 'succeeded' })])
  const startMs = world.simulated.clock.nowMs()
  const add = producer.add()
  await world.until(() => add.result === undefined && 'a new task does not end')
  expect(world.simulated.clock.nowMs() - startMs).toBeLessThan(1_000)
  const reason = {
    code: 'STORE_UNAVAILABLE',
    retryable: true,
    message: expect.stringContaining('the store is down'),
  }
  expect(await world.passing(calls)).toMatchObject([{ reason }, { reason }, { reason }])
  world.store.fail = false
  await world.advance(30_000)
  expect(await world.passing(task.info())).toMatchObject({ state: 'succeeded' })
  expect(world.leader).toBe(leader)
})

test('archive - a count that would read too much fails, and the term goes on', async () => {
  await using world = await startArchiveWorld()
  await storeOutcomes(world, { key: 'k' })
  const [queue, { leader }] = [world.producers[0]!.queue(), world]
  await expect(world.passing(queue.count({ state: 'succeeded', key: 'k' }))).rejects.toMatchObject({
    code: 'USAGE',
  })
  expect(await world.passing(queue.count({ state: 'succeeded' }))).toBe(4)
  expect(world.leader).toBe(leader)
})

test('archive - large values stay as long as their outcomes, and asking again needs no store', async () => {
  await using world = await startArchiveWorld()
  const { connection } = world.producers[0]!
  await world.passing(world.producers[0]!.queue().configure({ retentionMs: 60_000 }))
  const owners = (await storeOutcomes(world)).map(resultOwnerOf)
  const unused = () => world.passing(connection.unusedOwners(owners))
  world.store.fail = true
  await expect(unused()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
  world.store.fail = false
  await world.advance(10_000)
  expect(await unused()).toEqual([])
  world.store.requests.length = 0
  expect([await unused(), world.store.requests]).toEqual([[], []])
  await world.advance(60_000)
  expect(await unused()).toEqual(owners)
})
