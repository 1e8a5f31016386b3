import { nodeClock, nodeDisk, type Disk } from '@conclave/core'
import { setData } from '@conclave/protocol'
import { RawSession } from '@conclave/testing'
import { expect, test } from 'vitest'
import { startServer } from '../support/embedded.ts'

test('inline sync - serves a lone write, but no new session', async () => {
  let threadSyncs = 0
  const open: Disk['open'] = async (path, mode) => {
    const file = await nodeDisk.open(path, mode)
    const sync = file.sync.bind(file)
    if (path.endsWith('tmp.log')) file.sync = () => (threadSyncs++, sync())
    return file
  }
  // With this clock, every disk is fast enough for an inline sync.
  const clock = { ...nodeClock, nowMs: () => 1 }
  await using running = await startServer({ platform: { clock, disk: { ...nodeDisk, open } } })
  await using first = await RawSession.connect(running.server.endpoint)
  threadSyncs = 0
  await first.call(setData, { path: '/', data: null, version: -1 })
  expect(threadSyncs).toBe(0)
  await using _second = await RawSession.connect(running.server.endpoint)
  expect(threadSyncs).toBe(1)
})
