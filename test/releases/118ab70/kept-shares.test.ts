// @module-tag release-0-9-0

import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { builtRelease } from '../../../scripts/releases.mjs'
import { mixedCluster, TODAY } from '../mixed-cluster.ts'

async function storedTextOf({ zk }): Promise<string> {
  let text = ''
  for await (const { path } of zk.walk('/conclave/default/queues')) text += (await zk.getData(path)).data
  return text
}

test('leader of 0.9.0 - goes on with a queue in which a cancelled task keeps its key and its share', async () => {
  await using scene = await mixedCluster()
  const { cluster } = scene
  const leader = await scene.join(TODAY, 'new', '--queue', 'other=1')
  const worker = await scene.join(TODAY, 'worker')
  const queue = cluster.queue('q')
  await queue.configure({ concurrency: 1 })
  const cancelled = await queue.add('whereAfter', 600_000, { orderKey: 'k' })
  await eventually(async () => (await cancelled.info()).state === 'running')
  const waiting = [await queue.add('echo', 'same', { orderKey: 'k' }), await queue.add('echo', 'other')]
  worker.signal('SIGSTOP')
  await cancelled.cancel()
  await Promise.all([leader.kill(), worker.kill()])
  expect(await storedTextOf(cluster)).toContain('"share":{"queue":"q"')

  const old = await scene.join(await builtRelease('118ab70'), 'old')
  const results = Promise.all(waiting.map(task => task.result()))
  expect(await Promise.race([results, old.ended.then(() => old.stderr)])).toEqual(['same', 'other'])
  expect(await cancelled.info()).toMatchObject({ state: 'cancelled' })
})
