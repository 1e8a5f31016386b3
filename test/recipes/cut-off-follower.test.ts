// @module-tag apache-zookeeper

import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { ZooKeeper, type ConnectOptions } from '@conclave/client'
import { LeaderElection, Lock, ReadWriteLock, Semaphore, type Lease } from '@conclave/recipes'
import { ApacheEnsemble, eventually, leakGuard, ApacheZooKeeper } from '@conclave/testing'
import { afterEach, beforeEach, expect, test } from 'vitest'

const SESSION_TIMEOUT_MS = 6_000

const RIGHTS: Record<string, (zk: ZooKeeper, path: string) => Promise<Lease>> = {
  lock: (zk, path) => new Lock(zk, path).acquire(),
  election: (zk, path) => new LeaderElection(zk, path).campaign(),
  semaphore: (zk, path) => new Semaphore(zk, path, { permits: 1 }).acquire(),
  writer: (zk, path) => new ReadWriteLock(zk, path).write.acquire(),
}

let ensemble: ApacheEnsemble
let leader: ApacheZooKeeper
let follower: ApacheZooKeeper
let assertClean: () => Promise<void>
const clients: ZooKeeper[] = []

async function connect(connectString: string, options: ConnectOptions = {}): Promise<ZooKeeper> {
  const zk = await ZooKeeper.connect(connectString, { sessionTimeoutMs: SESSION_TIMEOUT_MS, ...options })
  clients.push(zk)
  return zk
}

beforeEach(async () => {
  assertClean = leakGuard()
  // A follower that is cut off serves its clients for a minute.
  ensemble = await ApacheEnsemble.start({ proxied: true, tickTimeMs: 500, settings: { syncLimit: 120 } })
  leader = await eventually(() => ensemble.quorumLeader(), { what: 'a leader of the quorum' })
  follower = ensemble.servers.find(server => server !== leader)!
})

afterEach(async () => {
  await Promise.all(clients.splice(0).map(zk => zk.detach()))
  await ensemble.close()
  await assertClean()
})

test('a follower that is cut off - each lease of its clients ends before the next one begins', async () => {
  const plain = await connect(follower.connectString)
  const withThread = await connect(follower.connectString, { maxStallMs: 60_000 })
  const other = await connect(leader.connectString)
  const overlaps: Promise<string[]>[] = []
  for (const [kind, zk] of Object.entries({ plain, withThread })) {
    for (const [right, acquire] of Object.entries(RIGHTS)) {
      const path = `/${kind}-${right}`
      const lease = await acquire(zk, path)
      overlaps.push(acquire(other, path).then(() => (lease.isHeld() ? [path] : [])))
    }
  }

  ensemble.link(follower, leader).hold()

  expect((await Promise.all(overlaps)).flat()).toEqual([])
})

test('a follower that is cut off - a client that knows other servers moves, and keeps its lease', async () => {
  const zk = await connect(follower.connectString)
  const lease = await RIGHTS['lock']!(zk, '/right')
  const hosts = { resolve: () => Promise.resolve([follower.endpoint, leader.endpoint]) }
  const moving = await ZooKeeper.connect(hosts, { sessionTimeoutMs: SESSION_TIMEOUT_MS })
  clients.push(moving)
  const kept = await RIGHTS['lock']!(moving, '/kept')

  ensemble.link(follower, leader).hold()
  await RIGHTS['lock']!(await connect(leader.connectString), '/right')

  expect([lease.isHeld(), kept.isHeld(), moving.endpoint]).toEqual([false, true, leader.endpoint])
})

test('an ensemble from the data of a standalone server - its leader proves nothing without a quorum', async () => {
  await using standalone = await ApacheZooKeeper.start()
  await standalone.stop()
  await Promise.all(ensemble.servers.map(server => server.kill()))
  for (const { dataDir } of ensemble.servers) {
    await rm(join(dataDir, 'version-2'), { recursive: true })
    await cp(join(standalone.dataDir, 'version-2'), join(dataDir, 'version-2'), { recursive: true })
  }
  await Promise.all(ensemble.servers.map(server => server.restart()))
  leader = await eventually(() => ensemble.quorumLeader(), { what: 'a leader of the quorum' })
  const zk = await connect(leader.connectString)
  // So the configuration alone does not show the kind of a server.
  expect((await zk.getConfig()).stat.dataLength).toBe(0)
  const lease = await RIGHTS['lock']!(zk, '/right')

  for (const server of ensemble.servers) if (server !== leader) ensemble.link(server, leader).hold()

  await eventually(() => lease.signal.aborted, { what: 'the end of the lease' })
  expect(lease.signal.reason).toMatchObject({ reason: 'unproven' })
})
