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

test.for(['rateLimit', 'keyRateLimit'])(
  'a long %s - allows the next start after a takeover, while a task of the last period still runs',
  async name => {
    await using scene = await startScene(0)
    const { world, queue, pass, add } = scene
    world.addNode(1, { only: 'leads' })
    world.addNode(2, { only: 'works' })
    await pass(queue.configure({ [name]: { ...limit, max: 1 } }))
    await scene.untilBegun(await add({ key: 'k', runMs: 600_000 }))
    const next = await add({ key: 'k', runMs: 0 })
    await world.advance(limit.durationMs - 2_000)
    world.kill(world.leader!)
    await world.advance(4_000)
    expect(scene.runsOf(next)).toHaveLength(0)
    world.addNode(1, { only: 'leads' })
    await world.advance(5_000)
    expect(scene.runsOf(next)).toHaveLength(1)
  },
)

test('recent starts - forget the oldest key beyond their limit', () => {
  const [starts, settings] = [new RecentStarts(), { ...DEFAULT_SETTINGS, keyRateLimit: limit }]
  for (let key = 0; key <= MAX_START_ENTRIES; key++) starts.add(String(key), 1, settings)
  starts.forgetOld(2, settings)
  expect([starts.of('0'), starts.of('1')]).toEqual([undefined, [[1, 1]]])
})
