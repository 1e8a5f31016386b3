// @module-tag apache-zookeeper

import { ZooKeeper } from '@conclave/client'
import { ApacheEnsemble, eventually, leakGuard } from '@conclave/testing'
import { expect, test } from 'vitest'

test('read levels - only session reads can return old data from a lagging follower', async () => {
  const assertClean = leakGuard()
  // The follower may lag for a minute. Otherwise it would stop serving clients.
  const settings = { syncLimit: 120, maxSessionTimeout: 60_000 }
  const ensemble = await ApacheEnsemble.start({ proxied: true, tickTimeMs: 500, settings })
  const leader = await eventually(() => ensemble.quorumLeader(), { what: 'a leader of the quorum' })
  const follower = ensemble.servers.find(server => server !== leader)!
  const connect = ({ connectString }: { readonly connectString: string }): Promise<ZooKeeper> =>
    ZooKeeper.connect(connectString, { sessionTimeoutMs: 60_000 })
  const writer = await connect(leader)
  // Each read needs its own session, because a session gets its replies in order.
  const readers = [await connect(follower), await connect(follower), await connect(follower)] as const
  await writer.create('/a', 'old')
  await Promise.all(readers.map(zk => zk.sync()))

  const link = ensemble.link(follower, leader)
  link.hold('toClient')
  await writer.setData('/a', 'new')
  const asked = link.passedBytes('toServer')
  const dataOf = async (zk: ZooKeeper, level: 'session' | 'fresh' | 'linearizable'): Promise<string> =>
    String((await zk.getData('/a', { level })).data)
  const fresh = dataOf(readers[1], 'fresh')
  const linearizable = dataOf(readers[2], 'linearizable')
  await eventually(() => link.passedBytes('toServer') > asked, { what: 'the question to the leader' })
  expect(await dataOf(readers[0], 'session')).toBe('old')
  link.heal()
  expect(await Promise.all([fresh, linearizable])).toEqual(['new', 'new'])

  await Promise.all([writer, ...readers].map(zk => zk.close()))
  await ensemble.close()
  await assertClean()
})
