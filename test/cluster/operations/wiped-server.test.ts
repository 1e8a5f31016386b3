import { connectCluster } from '@conclave/cluster'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { TaskCluster } from '../support/task-cluster.ts'

test('a server that returns with an empty data folder - the nodes form their cluster again by themselves', async () => {
  await using scene = await TaskCluster.start({ sessionTimeoutMs: 4_000 }, { sessionTimeoutMs: 4_000 })
  await scene.run('echo', [1])
  const { data: id } = await scene.cluster.zk.getData('/conclave/default/values')
  await scene.cluster.close()
  await scene.wipeServer()
  scene.cluster = await connectCluster({ connect: scene.connect })
  const { zk } = scene.cluster
  await eventually(() => zk.exists('/conclave/default/values'), { what: 'the znodes of the cluster' })
  expect((await zk.getData('/conclave/default/values')).data).toEqual(id)
  expect(await scene.run('echo', [2], { attempts: 3 })).toMatchObject([{ value: 2 }])
  expect(await scene.cluster.call('echo', 3)).toBe(3)
})
