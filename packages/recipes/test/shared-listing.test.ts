import { listShared, type ZooKeeper } from '@conclave/client'
import { DoubleBarrier, LeaderElection, Lock, ReadWriteLock, Semaphore, TtlLocks } from '@conclave/recipes'
import { expect, test } from 'vitest'
import { inOrder } from '../src/queue/contenders.ts'
import { noting, Simulation } from './support/simulation.ts'

const simulation = new Simulation()
const CI = { tags: ['ci'] }
const WAITERS = 300
/** Without sharing, each waiter reads at least one list. */
const FEW = 10

/** Counts this client's lists of a folder. The watch on a predecessor lists an ephemeral znode, and does not count. */
function countLists(zk: ZooKeeper): () => number {
  const getChildren = zk.getChildren.bind(zk)
  let count = 0
  zk.getChildren = (path, options) => {
    if (!/(?:\d{10}|\/holder)$/.test(path)) count++
    return getChildren(path, options)
  }
  return () => count
}

/** Each `settle` lets only a limited number of round trips pass. */
async function settle(): Promise<void> {
  for (let round = 0; round < 5; round++) await simulation.settle()
}

const many = <T>(count: number, call: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => call(index))

type Wait = (zk: ZooKeeper, signal?: AbortSignal, index?: number) => Promise<unknown>

const WAITS: Record<string, Wait> = {
  Lock: (zk, signal) => new Lock(zk, '/right').acquire({ signal }),
  ReadWriteLock: (zk, signal, index = 0) =>
    new ReadWriteLock(zk, '/right')[index % 7 === 0 ? 'write' : 'read'].acquire({ signal }),
  Semaphore: (zk, signal) => new Semaphore(zk, '/right', { permits: 1 }).acquire({ signal }),
  LeaderElection: (zk, signal) => new LeaderElection(zk, '/right').campaign({ signal }),
  "LeaderElection with watch: 'all'": (zk, signal) =>
    new LeaderElection(zk, '/right', { watch: 'all' }).campaign({ signal }),
  TtlLocks: (zk, signal, index = -1) =>
    new TtlLocks(zk, '/right').acquire('a', { owner: `o${index}`, ttlMs: 60_000, signal }),
}

test.for([
  ['Lock', 2_000],
  ...Object.keys(WAITS)
    .slice(1)
    .map(name => [name, WAITERS]),
] as [string, number][])(
  '%s - %d waiters of one connection come and give up together, with a few lists',
  CI,
  async ([name, count]) => {
    const [zk, holder] = [await simulation.connect(), await simulation.connect()]
    await WAITS[name]!(holder)
    const lists = countLists(zk)
    const stops = many(count, () => new AbortController())
    const fates = Promise.all(
      stops.map(({ signal }, i) => WAITS[name]!(zk, signal, i).catch(error => error.code)),
    )
    await settle()
    const folder = { Semaphore: '/right/locks', TtlLocks: '/right/a.ttl-lock' }[name] ?? '/right'
    expect((await holder.exists(folder))!.numChildren).toBeGreaterThanOrEqual(count)
    for (const stop of stops) stop.abort()
    await settle()
    expect(new Set(await fates)).toEqual(new Set(['ABORTED']))
    expect((await holder.exists(folder))!.numChildren).toBeLessThanOrEqual(1)
    // A waiter of `TtlLocks` needs several steps, and reads a list in each.
    expect(lists()).toBeLessThanOrEqual(name === 'TtlLocks' ? 3 * FEW : FEW)
  },
)

test.for([1, 3])(
  'Lock - the waiters of %d connections enter alone and in their order, with a few lists',
  CI,
  async count => {
    const clients = await Promise.all(many(count, () => simulation.connect()))
    await clients[0]!.ensurePath('/right')
    const lists = clients.map(countLists)
    const turns: string[] = []
    const enter = (index: number, zk = clients[index % count]!) =>
      new Lock(zk, '/right').withLock(async ({ path }) => {
        const place = Number(path.slice(-10))
        turns.push(`in ${place}`)
        await zk.exists('/')
        turns.push(`out ${place}`)
      })
    await Promise.all(many(WAITERS, index => enter(index)))
    expect(turns).toEqual(many(WAITERS, index => [`in ${index}`, `out ${index}`]).flat())
    for (const each of lists) expect(each()).toBeLessThanOrEqual(FEW)
  },
)

/** Starts a long line of waiters, which keep the lock once they have it. */
async function longLine() {
  const zk = await simulation.connect()
  const entered: number[] = []
  const stops = many(40, () => new AbortController())
  const leases = stops.map(({ signal }, index) =>
    noting(entered, index, new Lock(zk, '/right').acquire({ signal })),
  )
  await settle()
  return { zk, entered, stops, leases }
}

test('long line - waiters that give up admit nobody while the holder remains', async () => {
  const holder = await new Lock(await simulation.connect(), '/right').acquire()
  const { entered, stops } = await longLine()
  for (const index of [2, 1, 0, 3]) {
    stops[index]!.abort()
    await settle()
  }
  expect(entered).toEqual([])
  await holder.release()
  await settle()
  expect(entered).toEqual([4])
})

test('long line - a waiter whose znode was deleted queues again', async () => {
  const other = await simulation.connect()
  const holder = await new Lock(other, '/right').acquire()
  const { entered, leases } = await longLine()
  await (await holder.release().then(() => leases[0]!)).release()
  const current = await leases[1]!
  const { children } = await other.getChildren('/right')
  await other.delete(`/right/${inOrder(children)[1]}`)
  await current.release()
  await settle()
  expect(entered).toEqual([0, 1, 3])
  expect((await other.exists('/right'))!.numChildren).toBe(38)
})

test('long line - waiters of an expired session queue again behind a later contender', async () => {
  const other = await simulation.connect()
  const holder = await new Lock(other, '/right').acquire()
  const { zk, entered } = await longLine()
  const later = new Lock(other, '/right').acquire()
  await settle()
  simulation.expire(zk)
  await simulation.pass(3_000)
  await holder.release()
  await later
  await settle()
  expect(entered).toEqual([])
  await (await later).release()
  await settle()
  expect(entered).toHaveLength(1)
})

test('long line - a writer that downgrades still holds up the waiters of a Lock at its path', async () => {
  const writer = await new ReadWriteLock(await simulation.connect(), '/right').write.acquire()
  const { entered, stops } = await longLine()
  stops[0]!.abort()
  await settle()
  const reader = await writer.downgrade()
  await settle()
  expect(entered).toEqual([])
  await reader.release()
  await settle()
  expect(entered).toEqual([1])
})

test('ReadWriteLock - the readers behind a writer enter with a few lists', CI, async () => {
  const zk = await simulation.connect()
  const lock = new ReadWriteLock(zk, '/right')
  const writer = await lock.write.acquire()
  const lists = countLists(zk)
  const readers = Promise.all(many(WAITERS, () => lock.read.acquire()))
  await settle()
  await writer.release()
  await readers
  expect(lists()).toBeLessThanOrEqual(FEW)
})

test('DoubleBarrier - the members of one connection enter and leave with a few lists', CI, async () => {
  const zk = await simulation.connect()
  const lists = countLists(zk)
  const members = many(WAITERS, () => new DoubleBarrier(zk, '/barrier', WAITERS))
  await Promise.all(members.map(member => member.enter()))
  await Promise.all(members.map(member => member.leave()))
  expect(lists()).toBeLessThanOrEqual(2 * FEW)
  expect((await zk.getChildren('/barrier')).children).toEqual([])
})

test('Lock - waiters whose creates lose their replies find their znodes with a few lists', CI, async () => {
  const [holder, zk] = [await simulation.connect(), await simulation.connect()]
  const first = await new Lock(holder, '/right').acquire()
  const lists = countLists(zk)
  simulation.cutAfter(1_000)
  const turns = Promise.all(many(WAITERS, () => new Lock(zk, '/right').withLock(() => {})))
  await simulation.pass(3_000)
  await settle()
  expect(zk.metrics.connections).toBe(2)
  expect((await holder.exists('/right'))!.numChildren).toBe(WAITERS + 1)
  expect(lists()).toBeLessThanOrEqual(FEW)
  await first.release()
  await turns
})

test('shared list - a call never joins a list that is already on its way', async () => {
  const zk = await simulation.connect()
  await zk.create('/folder')
  const lists = countLists(zk)
  const first = listShared(zk, '/folder')
  void zk.create('/folder/own')
  const listings = await Promise.all([first, listShared(zk, '/folder'), listShared(zk, '/folder')])
  expect([listings.map(({ children }) => children), lists()]).toEqual([[[], ['own'], ['own']], 2])
})

test('shared list - a failure reaches only the callers of that request', async () => {
  const zk = await simulation.connect()
  const first = listShared(zk, '/folder').catch(error => error.code)
  void zk.create('/folder')
  expect(await Promise.all([first, listShared(zk, '/folder')])).toMatchObject(['NO_NODE', { children: [] }])
})

test('shared list - an abort ends only its own wait and watch, and the last abort leaves no watcher', async () => {
  const zk = await simulation.connect()
  await zk.create('/folder')
  // With a persistent watch at a path, the client itself knows its one-shot watches there.
  await using _ = await zk.watch('/folder')
  const woken: string[] = []
  const list = (name: string, { signal }: AbortController) =>
    listShared(zk, '/folder', { watch: () => void woken.push(name), signal }).then(() => 'listed', String)
  const [early, late] = [new AbortController(), new AbortController()]
  const fates = Promise.all([list('a', early), list('b', early), list('c', late), list('d', late)])
  early.abort('enough')
  expect(await fates).toEqual(['enough', 'enough', 'listed', 'listed'])
  await zk.create('/folder/new')
  await settle()
  expect(woken).toEqual(['c', 'd'])
  await list('e', late)
  late.abort()
  await expect(zk.checkWatches('/folder', 'children')).rejects.toMatchObject({ code: 'NO_WATCHER' })
})
