// @module-tag ci

import { expect, test } from 'vitest'
import { MAX_START_ENTRIES, RecentStarts } from '../../src/queues/ledger/catalogue/recent-starts.ts'
import { DEFAULT_SETTINGS } from '../../src/queues/model/queue-settings.ts'
import { OFTEN, startScene } from '../support/queues/scene.ts'

const limit = { max: 3, durationMs: 60_001 }

test.for([
  ['rateLimit', 'the log', {}],
  ['keyRateLimit', 'a fold', OFTEN],
] as const)('a long %s - counts each start once after a takeover from %s', async ([name, , options]) => {
  await using scene = await startScene(3, options)
  const { world, queue, pass, add } = scene
  await pass(queue.configure({ [name]: limit }))
  for (const runMs of [0, 20_000]) await scene.untilBegun(await add({ key: 'k', runMs }))
  await world.advance(10_000)
  await scene.replaceLeader()
  for (let count = 0; count < 4; count++) await add({ key: 'k', runMs: 0 })
  await world.advance(45_000)
  expect(world.history.runs).toHaveLength(3)
  await world.advance(10_000)
  expect(world.history.runs).toHaveLength(5)
})

test('recent starts - forget the oldest key beyond their limit', () => {
  const [starts, settings] = [new RecentStarts(), { ...DEFAULT_SETTINGS, keyRateLimit: limit }]
  for (let key = 0; key <= MAX_START_ENTRIES; key++) starts.add(String(key), 1, settings)
  starts.forgetOld(2, settings)
  expect([starts.of('0'), starts.of('1')]).toEqual([undefined, [[1, 1]]])
})
