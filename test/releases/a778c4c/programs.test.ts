// @module-tag ci

import { runInNewContext } from 'node:vm'
import { inMemoryServer } from '@conclave/testing'
import { connectCluster, joinCluster } from 'conclave'
import { expect, test } from 'vitest'

test('options that 0.3.0 has accepted, and values of another realm - work', async () => {
  await using server = await inMemoryServer()
  const connect = server.connectString
  const bytes = runInNewContext('new Uint8Array([97, 58, 98])')
  const options = { connect, auth: [{ scheme: 'digest', auth: bytes }] }
  await using _node = await joinCluster({
    ...options,
    tasks: new URL('../rolling-tasks.mjs', import.meta.url),
    slots: 1,
  })
  await using cluster = await connectCluster(options)
  await cluster.zk.create('/bytes', bytes)
  expect(String((await cluster.zk.getData('/bytes')).data)).toBe('a:b')
  await cluster.submit('echo', [1], { attempts: null, retentionMs: null })
  await cluster.schedule('s', '0 0 1 1 *', 'echo', 1, { attempts: null })
  const task = await cluster.queue('q').add('sharesOptions', null, { at: new Date(2e9), attempts: 1 })
  expect(await task.result()).toBe('done')
})
