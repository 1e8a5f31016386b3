// @module-tag ci

import { deferred } from '@conclave/core'
import { eventually } from '@conclave/testing'
import { connectCluster } from 'conclave'
import { testCluster } from 'conclave/testing'
import { expect, test } from 'vitest'

const DAY_MS = 86_400_000
const WAIT = { timeoutMs: 120_000 }
const onMissed = () => {}

test('test cluster - settle follows a chain of messages and tasks on every connection', async () => {
  await using local = await testCluster()
  await using own = await connectCluster({ connect: local.connect })
  const [queue, seen] = [local.cluster.queue('chain'), []]
  await queue.work({ relay: n => void local.cluster.topic('news').publish(n + 1) })
  const handle = async n => {
    if (n < 10) await own.queue('chain').add('relay', n)
    seen.push(n)
  }
  await own.topic('news').subscribe(handle, { onMissed })
  void local.cluster.topic('news').publish(1)
  await local.settle(WAIT)
  expect(seen).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
})

test('test cluster - settle waits for a reconnection, and for onMissed', async () => {
  await using local = await testCluster()
  const [topic, seen] = [local.cluster.topic('news'), []]
  const subscription = await topic.subscribe(n => seen.push(n), {
    onMissed: ({ reason }) => local.cluster.zk.sync().then(() => seen.push(reason)),
  })
  local.server.dropConnections()
  await topic.publish(1)
  await local.settle(WAIT)
  expect([seen, subscription.isLive]).toEqual([[1], true])
  await local.cluster.zk.setData('/topics/news/log', '[]')
  await local.settle(WAIT)
  expect(seen).toEqual([1, 'reset'])
})

test("test cluster - settle names a stuck subscriber, and ignores closed ones and another cluster's", async () => {
  await using local = await testCluster()
  await using other = await testCluster()
  const subscription = await local.cluster.topic('news').subscribe(() => deferred().promise, { onMissed })
  await local.cluster.topic('news').publish(1)
  await eventually(
    () => expect(local.settle({ timeoutMs: 200 })).rejects.toThrow("a subscriber of the topic 'news'"),
    WAIT,
  )
  await other.settle(WAIT)
  await subscription.close()
  await local.settle(WAIT)
})

test.each(['adds', 'awaits'])(
  'test cluster - skipAll runs a delayed task that a handler %s',
  async kind => {
    await using local = await testCluster({ logger: { log() {} } })
    const [queue, seen] = [local.cluster.queue('later'), []]
    await queue.work({ remind: n => void seen.push(n) })
    const handle = async n => {
      const task = await queue.add('remind', n, { delayMs: DAY_MS })
      if (kind === 'awaits') await task.result()
    }
    await local.cluster.topic('news').subscribe(handle, { onMissed })
    await local.cluster.topic('news').publish(1)
    await local.skipAll(WAIT)
    expect(seen).toEqual([1])
  },
  180_000,
)
