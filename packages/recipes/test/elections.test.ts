import { hostname } from 'node:os'
import { ZooKeeper } from '@conclave/client'
import {
  ApplicationElection,
  findElections,
  LeaderElection,
  locksAndElections,
  readElection,
} from '@conclave/recipes'
import { eventually, inMemoryServer } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { candidateName, processOf, successorAmong } from '../src/election-rule.ts'

async function connect() {
  const server = await inMemoryServer()
  onTestFinished(() => server.close())
  const zk = await ZooKeeper.connect(server.connectString)
  onTestFinished(() => zk.close())
  return zk
}

test('elections - a host name cannot pass for a priority', () => {
  const process = { host: 'web-named-latch-p9', pid: 7 }
  const [plain, preferred] = [0, 1].map(priority => `_c_1-${candidateName(priority, process)}0000000001`)
  expect([plain!, preferred!].map(processOf)).toEqual([process, process])
  expect(successorAmong([plain!, preferred!])).toBe(preferred)
})

test('elections - show who leads and who is next, also after a hand-over', async () => {
  const zk = await connect()
  const own = { id: `${hostname()}:${process.pid}`, pid: process.pid }
  const first = await new LeaderElection(zk, '/e', { data: 'first' }).campaign()
  new LeaderElection(zk, '/e', { data: Buffer.from([0, 255]) }).campaign().catch(() => {})
  void new ApplicationElection(zk, '/e', { data: 'mine', priority: 1 }).campaign().catch(() => {})
  await eventually(async () => (await readElection(zk, '/e'))?.candidates === 3)
  const state = await readElection(zk, '/e')
  expect(state).toMatchObject({ leader: { id: 'first' }, next: own, sinceMs: (await zk.exists('/e'))!.mtime })
  expect(await first.handOver(state!.next!.path)).toBe(true)
  await eventually(async () =>
    expect(await readElection(zk, '/e')).toMatchObject({
      leader: own,
      next: { id: BigInt.asUintN(64, zk.sessionId!).toString(16) },
    }),
  )
})

test("elections - Curator's first participant leads", async () => {
  const zk = await connect()
  await zk.create('/java')
  await zk.createProtected('/java/latch-', 'jvm-1', { mode: 'ephemeralSequential' })
  expect((await locksAndElections(zk, '/')).elections).toMatchObject([
    { path: '/java', leader: { id: 'jvm-1' }, sinceMs: null, next: null },
  ])
})

test.for([
  [5_000, 1_100],
  [5_001, 50],
  [10_000, 50],
])(
  'elections - beside %i locks, a search takes at most %i reads',
  { tags: ['ci'] },
  async ([locks, maxReads]) => {
    const zk = await connect()
    await zk.create('/locks')
    await Promise.all(Array.from({ length: locks! }, (_, i) => zk.create(`/locks/${i}`)))
    const wanted = ['/elections/a', '/elections/a/b', '/shop/eu/leader']
    for (const path of [...wanted, '/conclave/default/election', '/services.lists/web'])
      await new LeaderElection(zk, path).campaign()
    const reads = () => Object.values(zk.metrics.operations).reduce((sum, { answered }) => sum + answered, 0)
    const before = reads()
    expect(await findElections(zk)).toEqual({ paths: wanted, hasMore: false })
    expect(reads() - before).toBeLessThan(maxReads!)
  },
)

test.for([100, 101])('elections - a search returns 100 of %i', { tags: ['ci'] }, async count => {
  const zk = await connect()
  await Promise.all(
    Array.from({ length: count }, (_, i) => new LeaderElection(zk, `/elections/${i}`).campaign()),
  )
  expect(await findElections(zk)).toMatchObject({ paths: { length: 100 }, hasMore: count > 100 })
})
