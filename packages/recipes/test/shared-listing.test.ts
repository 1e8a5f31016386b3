import type { ZooKeeper } from '@conclave/client'
import { DoubleBarrier, LeaderElection, Lock, ReadWriteLock, Semaphore, TtlLocks } from '@conclave/recipes'
import { expect, test } from 'vitest'
import { listShared } from '../src/shared-listing.ts'
import { Simulation } from './support/simulation.ts'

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

test(
  'Lock - waiters that share lists enter alone and in their order, with one list per turn',
  CI,
  async () => {
    const zk = await simulation.connect()
    await zk.ensurePath('/right')
    const lists = countLists(zk)
    const turns: string[] = []
    const enter = (index: number) =>
      new Lock(zk, '/right').withLock(async () => {
        turns.push(`in ${index}`)
        await zk.exists('/')
        turns.push(`out ${index}`)
      })
    await Promise.all(many(50, enter))
    expect(turns).toEqual(many(50, index => [`in ${index}`, `out ${index}`]).flat())
    expect(lists()).toBeLessThanOrEqual(50 + FEW)
  },
)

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
