import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { mixedCluster } from '../../releases/mixed-cluster.ts'
import { TODAY } from '../../support/stage.ts'

test('25 inputs of 4 MB on a single host - are accepted, and status counts those with one copy', async () => {
  await using scene = await mixedCluster()
  await scene.join(TODAY, 'only')
  const queue = scene.cluster.queue('q')
  const input = randomBytes(3_000_000).toString('base64')
  const tasks = []
  while (tasks.length < 25) tasks.push(await queue.add('echo', input, { delayMs: 86_400_000 }))
  expect((await scene.run('status')).text).toMatch(/only one copy.*\n {2}on \S+: 3 inputs of queued tasks\n/)
  await tasks[24].runNow()
  expect((await tasks[24].result()) === input).toBe(true)
})
