// @module-tag ci

import { expect, test } from 'vitest'
import { startScene } from '../support/queues/scene.ts'

/** Resolves to `false` if the leader has fewer such moments. Each write has two: before the request, and before the reply. */
async function killLeaderAt(moment: number): Promise<boolean> {
  await using scene = await startScene(0)
  const { world, queue, pass } = scene
  // Together they need two commits.
  for (let count = 0; count < 3; count++)
    await scene.add({ delayMs: 3_600_000, padding: 'x'.repeat(140_000) })
  world.onWrite = leader => {
    if (--moment !== 0) return 'pass'
    world.kill(leader)
    world.addNode()
    return 'cut'
  }
  world.addNode()
  expect(await pass(queue.stats())).toMatchObject({ added: 3, delayed: 3 })
  await world.advance(100)
  expect((await pass(world.zk.getChildren(world.layout.queues.inbox))).children).toEqual([])
  return moment <= 0
}

test('inbox - loses and repeats no add, at whichever write its reader dies', async () => {
  let moment = 1
  while (await killLeaderAt(moment)) moment++
  expect(moment).toBeGreaterThan(8)
})
