import { join } from 'node:path'
import { ApacheZooKeeper, eventually, temporaryFolder } from '@conclave/testing'
import { connectCluster, Lock, ZooKeeper } from 'conclave'
import { expect, test } from 'vitest'
import { compileCurator, startCurator } from '../../bench/recipes/peers.ts'
import { TaskCluster } from '../cluster/support/task-cluster.ts'

test(
  'tokens of locks - rise across a restore to Apache, where Curator shares the lock, and across a restart',
  { tags: ['apache-zookeeper', 'curator-and-kazoo'] },
  async () => {
    await using folder = temporaryFolder()
    const tokens: bigint[] = []
    const take = async (zk: ZooKeeper): Promise<AsyncDisposable> => {
      const lease = await new Lock(zk, '/lock').acquire()
      tokens.push(lease.fencingToken)
      return lease
    }
    await using source = await TaskCluster.start()
    await source.cluster.queue('q').pause()
    await source.cluster.backup(source.path('backup'))
    for (let round = 0; round < 30; round++) await (await take(source.cluster.zk))[Symbol.asyncDispose]()

    await using apache = await ApacheZooKeeper.start()
    await compileCurator(join(import.meta.dirname, 'peers', 'CuratorTokens.java'), folder.path)
    {
      await using cluster = await connectCluster({ connect: apache.connectString, sessionTimeoutMs: 40_000 })
      const { zk } = cluster
      expect(await cluster.restore(source.path('backup'))).toMatchObject({ lockTokens: 'raised' })
      const held = await take(zk)
      const curator = startCurator('CuratorTokens', folder.path, [apache.connectString])
      const printed = curator.line(line => /^token (\d+)$/.exec(line)?.[1])
      await eventually(async () => (await zk.exists('/lock'))?.numChildren === 2, { what: 'Curator in line' })
      await held[Symbol.asyncDispose]()
      tokens.push(BigInt(await printed))
      await curator.ended
      await using _after = await take(zk)
    }
    await apache.restart()
    await using zk = await ZooKeeper.connect(apache.connectString)
    await using _last = await take(zk)

    expect(tokens.filter((token, at) => at > 0 && token <= tokens[at - 1]!)).toEqual([])
    expect(tokens.slice(30).map(token => token > 2n ** 53n)).toEqual([true, true, true, true])
  },
)
