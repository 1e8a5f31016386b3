import { expect, test } from 'vitest'
import { useScenes, web } from './scene.ts'

const open = useScenes()

test('scale - an unnamed service that starts under a range runs its own number of copies', async () => {
  const { agent: start, cluster, untilUp } = await open()
  await cluster.scale({ min: 1, max: 8 })
  const agent = await start(['node', '-e', web("'ok'")], { nodes: 2 })
  await untilUp(2)
  agent.scale(3)
  expect(agent.size).toBe(3)
  await untilUp(3)
  // The minimum still applies.
  agent.scale(0)
  await untilUp(1)
})
