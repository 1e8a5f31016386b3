import { ZooKeeper } from '@conclave/client'
import { TreeCache } from '@conclave/recipes'
import { SimulatedServer } from '@conclave/testing'
import { expect, test } from 'vitest'

test('tree cache - a set of children follows the changes, so a slow loop meets no removed name', async () => {
  await using simulated = await SimulatedServer.start()
  await using zk = await ZooKeeper.connect(simulated.connectString, {
    platform: simulated.process().platform,
  })
  for (const name of ['a', 'b']) await zk.ensurePath(`/t/${name}`)
  await using cache = new TreeCache(zk, '/t')
  await cache.start()
  const names = cache.childrenOf('/t')
  await Promise.all([zk.delete('/t/b'), zk.create('/t/c')])
  await simulated.clock.advance(100)
  expect([...names]).toEqual(['a', 'c'])
})
