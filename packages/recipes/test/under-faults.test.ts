// @module-tag ci

import type { ZooKeeper } from '@conclave/client'
import { LeaderElection, Lock, Semaphore, type Lease } from '@conclave/recipes'
import { runWithFaults, type FaultRunBehaviour } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { seeds } from '../../../test/support/seeds.ts'
import { broadcasting } from './support/broadcasting.ts'
import { caching, NODE, TREE } from './support/caching.ts'
import { configChanges } from './support/config-changes.ts'
import { COUNTER, counting, SHARED_VALUE } from './support/counting.ts'
import { FLAWS } from './support/flaws.ts'
import { competition } from './support/grants.ts'
import { campaignWithPriority, handOverSometimes } from './support/hand-overs.ts'
import { lockingAll } from './support/locking-all.ts'
import { lockingWithTtl } from './support/locking-with-ttl.ts'
import { meeting } from './support/meeting.ts'
import { membership } from './support/membership.ts'
import { partitioning } from './support/partitioning.ts'
import { readingAndWriting } from './support/reading-and-writing.ts'
import { scheduling } from './support/scheduling.ts'
import { stayingRegistered } from './support/staying-registered.ts'
import { electing } from './support/wake-ups.ts'
import { waitingAtBarrier } from './support/waiting-at-barrier.ts'
import { writingWithFence } from './support/writing-with-fence.ts'

const SEEDS = seeds(3)

const campaign = (zk: ZooKeeper, path: string, signal: AbortSignal): Promise<Lease> =>
  new LeaderElection(zk, path).campaign({ signal })

/** The contender shares its lists with two earlier waiters of its connection. */
function acquireAmongOthers(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<Lease> {
  const lock = new Lock(zk, path)
  for (const _ of [1, 2]) lock.withLock(() => {}, { signal }).catch(() => {})
  return lock.acquire({ signal })
}

const RECIPES: Readonly<Record<string, () => FaultRunBehaviour>> = {
  LeaderElection: electing,
  'LeaderElection (priorities, hand-overs)': () =>
    competition({ acquire: campaignWithPriority, end: handOverSometimes, isOrdered: false }),
  Lock: () => competition({ acquire: (zk, path, signal) => new Lock(zk, path).acquire({ signal }) }),
  'Lock (several waiters per connection)': () => competition({ acquire: acquireAmongOthers }),
  ReadWriteLock: readingAndWriting,
  Semaphore: () =>
    competition({
      acquire: (zk, path, signal) => new Semaphore(zk, path, { permits: 2 }).acquire({ signal }),
      maxHolders: 2,
    }),
  Barrier: waitingAtBarrier,
  Config: configChanges,
  Counter: () => counting(COUNTER),
  DoubleBarrier: meeting,
  FencedFolder: writingWithFence,
  GroupMembership: membership,
  lockAll: lockingAll,
  NodeCache: () => caching(NODE),
  Partitioner: partitioning,
  PersistentNode: stayingRegistered,
  Schedule: scheduling,
  SharedValue: () => counting(SHARED_VALUE),
  Topic: broadcasting,
  TreeCache: () => caching(TREE),
  TtlLocks: lockingWithTtl,
}

test.each(Object.entries(RECIPES))(
  '%s with a fault at any message - its invariants hold, and all participants recover',
  async (_, behaviour) => {
    for (const seed of SEEDS) await runWithFaults(seed, behaviour())
  },
  3_600_000,
)

/** The recipes that give leases, or that a stale server could mislead. */
const EXCLUSIVE = Object.entries(RECIPES).filter(([name]) =>
  /Election|Lock|lockAll|Semaphore|Partitioner|Schedule|FencedFolder|Topic/.test(name),
)

test.each(EXCLUSIVE)(
  '%s on followers that are cut off - its invariants hold, and all participants recover',
  async (_, behaviour) => {
    for (const seed of SEEDS) {
      await runWithFaults(seed, behaviour(), { ensemble: true })
    }
  },
  3_600_000,
)

test('Schedule - starts no run after a reply that is older than its lease', async () => {
  await runWithFaults(841_152, RECIPES['Schedule']!(), { ensemble: true })
})

describe('the runs with faults', () => {
  test.each(Object.entries(FLAWS))('find a recipe that %s', { tags: ['full'] }, async (_, flaw) => {
    const acquire: typeof campaign = (zk, path, signal) => {
      if (!Object.hasOwn(zk, 'isFlawed')) flaw.add(Object.assign(zk, { isFlawed: true }))
      return campaign(zk, path, signal)
    }
    const findOne = async (): Promise<void> => {
      for (let seed = flaw.seed; seed < 200; seed++) await runWithFaults(seed, competition({ acquire }), flaw)
    }
    await expect(findOne()).rejects.toThrow(flaw.ensemble ? /at the same time \(seed \d+/ : /seed \d+/)
  })
})
