// @module-tag ci

import { fileURLToPath } from 'node:url'
import { deferred } from '@conclave/core'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { startHubProcess } from '../../bench/support/hub-process.ts'

const KILLS = 2
const ADDS_PER_KILL = 100

test('hub - kill -9 during lone adds loses no task, and repeats none', async () => {
  await using hub = await startHubProcess([], fileURLToPath(new URL('../..', import.meta.url)))
  await using cluster = await connectCluster({ connect: hub.connectString })
  const queue = cluster.queue('q')
  let added = 0
  for (let kill = 0; kill < KILLS; kill++) {
    const [busy, restarted] = [deferred(), new AbortController()]
    const producing = (async () => {
      for (let count = 1; !restarted.signal.aborted; count++) {
        await queue.add('run', added++, { orderKey: 'k' })
        if (count === ADDS_PER_KILL) busy.resolve()
      }
    })()
    await Promise.race([busy.promise, producing])
    await hub.restart()
    restarted.abort()
    await producing
  }
  const runs: unknown[] = []
  await queue.work(n => void runs.push(n))
  await queue.drained()
  expect(runs).toEqual(Array.from({ length: added }, (_, n) => n))
})
