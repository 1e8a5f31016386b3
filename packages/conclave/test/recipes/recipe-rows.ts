import type { ZooKeeper } from '@conclave/client'
import {
  Barrier,
  Config,
  ConfigWatch,
  Counter,
  DoubleBarrier,
  GroupMembership,
  LeaderElection,
  listConfigs,
  Lock,
  lockAll,
  lockGraph,
  NodeCache,
  Partitioner,
  PersistentNode,
  readSchedule,
  ReadWriteLock,
  Schedule,
  Semaphore,
  SharedValue,
  Topic,
  TreeCache,
  TtlLocks,
} from '@conclave/recipes'
import { cron } from '@conclave/host/connect/cron'
import { cronCoordinator } from '../../src/adapters/cron-once/cron-coordinator.ts'
import { oncePerCluster } from '../../src/adapters/cron-once/once-per-cluster.ts'
import { lifecycleRows, rowsOf, started, type Row } from './row.ts'

const TICK_MS = 10_000

/** The call is one tick of a timer. The next tick follows, because it ends the wait for a server. */
const tickRow = (create: (zk: ZooKeeper) => () => Promise<boolean>): Row =>
  rowsOf(zk => ({ tick: create(zk), clock: zk.platform.clock }))(
    ({ tick, clock }) => (clock.setTimer(TICK_MS, () => void tick()), tick()),
    { limits: 'none', others: 'false', skips: true },
  )

const client = rowsOf(zk => zk)
const barrier = rowsOf(zk => new Barrier(zk, '/r'))
const config = rowsOf(zk => new Config<number>(zk, 'seeded'))
const topic = rowsOf(zk => new Topic(zk, 'r'))
const counter = rowsOf(zk => new Counter(zk, '/r'))
const election = rowsOf(zk => new LeaderElection(zk, '/seeded'))
const freeElection = rowsOf(zk => new LeaderElection(zk, '/r'))
const lock = rowsOf(zk => new Lock(zk, '/r'))
const readWrite = rowsOf(zk => new ReadWriteLock(zk, '/r'))
const semaphore = rowsOf(zk => new Semaphore(zk, '/r', { permits: 10 }))
const value = rowsOf(zk => new SharedValue(zk, '/r'))

const NAMES = ['a', 'b']
const TERMS = { owner: 'ada', ttlMs: 60_000 }
const ttlLocks = rowsOf(zk => new TtlLocks(zk, '/r'))
const heldTtlLocks = rowsOf(async zk => {
  const locks = new TtlLocks(zk, '/r')
  await locks.acquire(NAMES, TERMS)
  return locks
})

const release = (lease: { release(): Promise<void> }): void => void lease.release()

async function first(values: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of values) return
}

export const RECIPE_ROWS: Record<string, Row> = {
  'Barrier.set': barrier((it, limits) => it.set(limits)),
  'Barrier.remove': barrier((it, limits) => it.remove(limits)),
  'Barrier.isSet': barrier(async (it, limits) => !(await it.isSet(limits))),
  'Barrier.wait': barrier((it, limits) => it.wait(limits)),
  'Config.get': config((it, limits) => it.get(limits)),
  'Config.set': config((it, limits) => it.set(7, limits)),
  'Config.update': config((it, limits) => it.update(old => old! + 1, limits)),
  'Config.rollback': config((it, limits) => it.rollback(undefined, limits)),
  'Config.delete': config((it, limits) => it.delete(limits)),
  'Config.history': config((it, limits) => it.history(limits)),
  'Config.watch': config((it, limits) => it.watch(limits)),
  ...lifecycleRows('ConfigWatch', zk => {
    const watch = new ConfigWatch(zk, '/config/seeded', async stored => stored)
    return { start: (limits = {}) => watch.start(limits), close: () => watch.close() }
  }),
  'Counter.get': counter((it, limits) => it.get(limits)),
  'Counter.add': counter((it, limits) => it.add(1, limits)),
  'Counter.set': counter((it, limits) => it.set(1, limits)),
  'Counter.compareAndSet': counter((it, limits) => it.compareAndSet(0, 1, limits), { others: 'false' }),
  'DoubleBarrier.enter': rowsOf(zk => new DoubleBarrier(zk, '/r', 1))((it, limits) => it.enter(limits), {
    others: 'USAGE',
  }),
  'DoubleBarrier.leave': rowsOf(async zk => {
    const entered = new DoubleBarrier(zk, '/r', 1)
    await entered.enter()
    return entered
  })((it, limits) => it.leave(limits), { others: 'USAGE' }),
  ...lifecycleRows('GroupMembership', zk => new GroupMembership(zk, '/r', { id: 'a' })),
  'GroupMembership.setData': rowsOf((zk, own) => started(own(new GroupMembership(zk, '/r', { id: 'a' }))))(
    (it, limits) => it.setData('x', limits),
    { atClose: 'ok' },
  ),
  'LeaderElection.campaign': freeElection((it, limits) => it.campaign(limits).then(release)),
  'LeaderElection.lead': freeElection(
    (it, { signal }) => {
      const done = new AbortController()
      return it.lead(() => done.abort(), { signal: AbortSignal.any([done.signal, signal ?? done.signal]) })
    },
    { limits: 'signal' },
  ),
  'LeaderElection.expel': election((it, limits) => it.expel('/seeded/dead', limits)),
  'LeaderElection.current': election((it, limits) => it.current(limits)),
  'LeaderElection.observe': election((it, limits) => first(it.observe(limits)), { limits: 'signal' }),
  'LeaderElection.observeNext': election((it, limits) => first(it.observeNext(1, limits)), {
    limits: 'signal',
  }),
  'LeaderElection.observeCandidates': election((it, limits) => first(it.observeCandidates(limits)), {
    limits: 'signal',
  }),
  'Lease.handOver': rowsOf(async zk => {
    const it = new LeaderElection(zk, '/r')
    const leadership = await it.campaign()
    it.campaign().then(release, () => {})
    for await (const [next] of it.observeNext(1)) if (next !== undefined) return { leadership, next }
    throw new Error('no candidate has entered')
  })(({ leadership, next }, limits) => leadership.handOver(next.path, limits), {
    others: 'LEASE_ENDED',
    afterExpiry: 'NO_NODE',
  }),
  'Lease.release': rowsOf(zk => new Lock(zk, '/r').acquire())(it => it.release(), { limits: 'none' }),
  'Lease.downgrade': rowsOf(zk => new ReadWriteLock(zk, '/r').write.acquire())(
    it => it.downgrade().then(release),
    { limits: 'none', others: 'LEASE_ENDED', afterExpiry: 'LEASE_ENDED' },
  ),
  'LeaseGroup.release': rowsOf(zk => lockAll([new Lock(zk, '/r')]))(it => it.release(), { limits: 'none' }),
  'Lock.acquire': lock((it, limits) => it.acquire(limits).then(release)),
  'Lock.tryAcquire': lock((it, limits) => it.tryAcquire(limits), { others: 'null' }),
  'Lock.withLock': lock((it, limits) => it.withLock(() => {}, limits)),
  ...lifecycleRows('NodeCache', zk => new NodeCache(zk, '/seeded')),
  ...lifecycleRows('Partitioner', zk => new Partitioner(zk, '/r', { partitions: 2, work: () => {} })),
  ...lifecycleRows('PersistentNode', zk => new PersistentNode(zk, '/r/a')),
  'PersistentNode.setData': rowsOf((zk, own) => started(own(new PersistentNode(zk, '/r/a'))))(
    (it, limits) => it.setData('x', limits),
    { atClose: 'ok' },
  ),
  'ReadLock.acquire': readWrite(({ read }, limits) => read.acquire(limits)),
  'ReadLock.tryAcquire': readWrite(({ read }, limits) => read.tryAcquire(limits)),
  'ReadLock.withLock': readWrite(({ read }, limits) => read.withLock(() => {}, limits)),
  'WriteLock.acquire': readWrite(({ write }, limits) => write.acquire(limits).then(release)),
  'WriteLock.tryAcquire': readWrite(({ write }, limits) => write.tryAcquire(limits), { others: 'null' }),
  'WriteLock.withLock': readWrite(({ write }, limits) => write.withLock(() => {}, limits)),
  ...lifecycleRows('Schedule', zk => new Schedule(zk, '/r', { times: cron('0 3 * * *'), run: () => {} }), {
    limits: 'none',
  }),
  'Semaphore.acquire': semaphore((it, limits) => it.acquire(limits)),
  'Semaphore.tryAcquire': semaphore((it, limits) => it.tryAcquire(limits)),
  'Semaphore.withPermit': semaphore((it, limits) => it.withPermit(() => {}, limits)),
  'Semaphore.permits': semaphore((it, limits) => it.permits(limits)),
  'Semaphore.setPermits': semaphore((it, limits) => it.setPermits(3, limits)),
  'SharedValue.get': value((it, limits) => it.get(limits)),
  'SharedValue.set': value((it, limits) => it.set('x', limits)),
  'SharedValue.update': value((it, limits) => it.update(() => 'x', limits)),
  'SharedValue.compareAndSet': value((it, limits) => it.compareAndSet({ version: undefined }, 'x', limits), {
    others: 'false',
  }),
  'SharedValue.observe': value((it, limits) => first(it.observe(limits)), { limits: 'signal' }),
  'Topic.publish': topic((it, limits) => it.publish(1, limits)),
  'Topic.subscribe': topic((it, limits) => it.subscribe(() => {}, { ...limits, onMissed() {} })),
  ...lifecycleRows('TreeCache', zk => new TreeCache(zk, '/seeded')),
  'TtlLocks.acquire': ttlLocks((it, limits) => it.acquire(NAMES, { ...TERMS, ...limits })),
  'TtlLocks.tryAcquire': ttlLocks(
    (it, limits) => it.tryAcquire(NAMES, { ...TERMS, reentrant: false, ...limits }),
    { others: 'null' },
  ),
  'TtlLocks.withLock': ttlLocks((it, limits) => it.withLock(NAMES, () => {}, { ...TERMS, ...limits })),
  'TtlLocks.extend': heldTtlLocks((it, limits) => it.extend(NAMES, { ...TERMS, ...limits })),
  'TtlLocks.release': heldTtlLocks((it, limits) => it.release(NAMES, { owner: 'ada', ...limits }), {
    others: 'false',
  }),
  'TtlLocks.releaseAll': heldTtlLocks(
    async (it, limits) => (await it.releaseAll({ owner: 'ada', ...limits })) > 0,
    { others: 'false' },
  ),
  listConfigs: client((zk, limits) => listConfigs(zk, limits)),
  lockAll: client((zk, limits) =>
    lockAll([new Lock(zk, '/r/a'), new Lock(zk, '/r/b')], limits).then(release),
  ),
  lockGraph: client((zk, limits) => lockGraph(zk, '/seeded', limits)),
  oncePerCluster: tickRow(zk => {
    const once = oncePerCluster(zk, 'r', TICK_MS, () => true)
    return async () => (await once()) === true
  }),
  cronCoordinator: tickRow(zk => {
    const coordinator = cronCoordinator(zk)
    return async () => {
      const key = `r:${new Date(zk.platform.clock.wallMs()).toISOString()}`
      // node-cron skips a tick whose coordinator rejects.
      const runs = await coordinator.shouldRun(key).catch(() => false)
      if (runs) coordinator.onComplete(key)
      return runs
    }
  }),
  readSchedule: client(async (zk, limits) => (await readSchedule(zk, '/r', limits)) === null),
}

/** These never talk to a server. */
export const LOCAL_TO_RECIPES: readonly string[] = [
  ...[
    'ConfigWatch',
    'GroupMembership',
    'NodeCache',
    'Partitioner',
    'PersistentNode',
    'Schedule',
    'TreeCache',
  ].map(name => `${name}.on`),
  ...['takeOver', 'read', 'write'].map(name => `FencedFolder.${name}`),
  'Lease.isHeld',
  'LeaseGroup.isHeld',
  'TreeCache.childrenOf',
  'cron',
]
