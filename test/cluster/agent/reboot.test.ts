import { expect, test } from 'vitest'
import { printed } from '../../support/stage.ts'
import { useScenes } from './scene.ts'

const open = useScenes()

test("reboot - a restart succeeds while the dead agent's session still lasts", async () => {
  const { conclave, agent, cluster, untilUp } = await open()
  const dead = conclave('up --name web -n 1 -- sleep 600')
  await printed(dead, 'Ctrl-C ends it')
  await agent(['sleep', '600'], { name: 'web' })
  const old = await untilUp(2)
  await dead.kill()
  const warnings: string[] = []
  await cluster.restart({ name: 'web', trialMs: 0, onWarning: warning => warnings.push(warning) })
  expect(warnings).toEqual([expect.stringContaining('a newer agent has replaced')])
  await untilUp(1, old)
})

test('reboot - a restart fails if no agent has replaced the dead agent', async () => {
  const { conclave, cluster } = await open()
  const dead = conclave('up --name web -n 1 -- sleep 600')
  await printed(dead, 'Ctrl-C ends it')
  await dead.kill()
  await expect(cluster.restart({ name: 'web' })).rejects.toThrow('the agent has gone')
})
