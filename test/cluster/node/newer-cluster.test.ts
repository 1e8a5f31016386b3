import { inMemoryServer } from '@conclave/testing'
import { connectCluster, joinCluster, ZooKeeper } from 'conclave'
import { expect, test } from 'vitest'

test('cluster that a newer version takes over - its nodes leave, and nobody else gets in', async () => {
  await using server = await inMemoryServer()
  const connect = server.connectString
  await using zk = await ZooKeeper.connect(connect)
  await using node = await joinCluster({ connect })
  await zk.setData('/conclave/default', '{"format":99}')
  const refusal = { code: 'NEWER_FORMAT', format: 99 }
  await expect(node.closed).rejects.toMatchObject(refusal)
  await expect(joinCluster({ connect })).rejects.toMatchObject(refusal)
  await expect(connectCluster({ connect })).rejects.toMatchObject(refusal)
})
