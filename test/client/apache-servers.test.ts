// @module-tag apache-zookeeper

import { rm } from 'node:fs/promises'
import { ZooKeeper, type StateChange } from '@conclave/client'
import { Lock, PersistentNode, TreeCache } from '@conclave/recipes'
import { EmbeddedServer } from '@conclave/server'
import { ApacheEnsemble, ApacheZooKeeper, eventually, TemporaryFolder } from '@conclave/testing'
import { expect, test } from 'vitest'

test('sequence numbers that stick - one holder at a time, and the numbers begin again', async () => {
  await using folder = new TemporaryFolder()
  // Only the embedded server can preset the counter. The next creation puts it into the log.
  const embedded = await EmbeddedServer.start({ dataDir: folder.path, port: 0 })
  const preparing = await ZooKeeper.connect(embedded.connectString)
  await preparing.create('/right')
  embedded.presetSequence('/right', 2 ** 31 - 3)
  await preparing.create('/right/n-', null, { mode: 'ephemeralSequential' })
  await preparing.close()
  await embedded.close()

  await using server = await ApacheZooKeeper.start({ dataDir: folder.path })
  await using zk = await ZooKeeper.connect(server.connectString)
  const holding = new Set<string>()
  const paths: string[] = []
  const work = async ({ path }: { path: string }): Promise<void> => {
    paths.push(path)
    expect([...holding.add(path)]).toEqual([path])
    await zk.sync()
    holding.delete(path)
  }
  const contend = async (): Promise<void> => {
    for (let i = 0; i < 5; i++) await new Lock(zk, '/right').withLock(work)
  }
  await Promise.all(Array.from({ length: 6 }, contend))

  expect(paths[0]).toMatch(/-2147483646$/)
  expect(paths.slice(1)).toEqual(Array.from({ length: 29 }, () => expect.stringMatching(/lock-0{7}\d{3}$/)))
})

test('an empty data folder - the client names the cause, and its recipes go on', async () => {
  await using server = await ApacheZooKeeper.start({ tickTimeMs: 500 })
  await using zk = await ZooKeeper.connect(server.connectString, { sessionTimeoutMs: 2_000 })
  const changes: StateChange[] = []
  zk.on('state', change => void changes.push(change))
  await zk.create('/app')
  for (let i = 0; i < 50; i++) await zk.create(`/app/old-${i}`)
  await using node = new PersistentNode(zk, '/app/here')
  await using cache = new TreeCache(zk, '/app')
  await Promise.all([node.start(), cache.start()])

  await server.kill()
  await rm(server.dataDir, { recursive: true })
  await server.restart()

  const lost = await eventually(() => changes.find(({ state }) => state === 'lost'), { what: 'the loss' })
  expect(lost).toMatchObject({ cause: { message: expect.stringContaining('empty or an older data folder') } })
  await eventually(async () => (await zk.exists('/app/here')) !== null, { what: 'the new znode' })
  await eventually(
    () => [...cache.childrenOf('/app')].map(child => child.split('/').at(-1)).join() === 'here',
    {
      what: 'the new tree in the cache',
    },
  )
})

test('beyond maxClientCnxns - the error names this limit', async () => {
  await using server = await ApacheZooKeeper.start({ settings: { maxClientCnxns: 1 } })
  await using _only = await ZooKeeper.connect(server.connectString)
  await expect(ZooKeeper.connect(server.connectString, { establishTimeoutMs: 2_000 })).rejects.toThrow(
    /accepts this client: .* maxClientCnxns/,
  )
})

test('a blocked event loop on a follower - the heartbeat thread goes on with the proof', async () => {
  // Each proof is a write, so a disk that other tests stall for seconds would rightly end the lease.
  await using ensemble = await ApacheEnsemble.start({ tickTimeMs: 500, settings: { forceSync: 'no' } })
  const leader = await eventually(() => ensemble.quorumLeader(), { what: 'a leader of the quorum' })
  const follower = ensemble.servers.find(server => server !== leader)!
  await using zk = await ZooKeeper.connect(follower.connectString, {
    sessionTimeoutMs: 6_000,
    maxStallMs: 60_000,
  })
  const lease = await new Lock(zk, '/right').acquire()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 9_000)
  expect(lease.isHeld(), String(lease.signal.reason)).toBe(true)
  expect(await zk.exists(lease.path)).not.toBeNull()
})
