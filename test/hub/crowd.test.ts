// @module-tag full

import { fileURLToPath } from 'node:url'
import { eventually, TestProcess } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { expect, test } from 'vitest'
import { startHubProcess } from '../../bench/support/hub-process.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Enough for the hub to defer their seats. */
const WORKERS = 120

test('hub - a crowd of workers keeps its keyed tasks through a crash', async () => {
  await using hub = await startHubProcess([], ROOT)
  await using cluster = await connectCluster({ connect: hub.connectString })
  const crowd = new TestProcess(process.execPath, [
    `${ROOT}bench/hub/crowd.mjs`,
    ROOT,
    hub.connectString,
    `${WORKERS}`,
  ])
  await using _ = { [Symbol.asyncDispose]: async () => void (await crowd.kill()) }
  const said = word => crowd.line(line => line === word || undefined)
  const queue = cluster.queue('crowd')
  const tasks = Array.from({ length: WORKERS }, (_, i) => ({ task: 'hold', input: null, orderKey: `${i}` }))
  // The benchmark measures the race against the default lease. This test must not depend on the machine's speed.
  await Promise.all([said('ready'), queue.configure({ leaseMs: 180_000 })])
  await Promise.all([said('holding'), queue.addMany(tasks)])
  await Promise.all([said('linked'), hub.restart()])
  await eventually(async () => (await queue.stats()).running === WORKERS)
  expect(crowd.stdout).not.toContain('aborted')
})
