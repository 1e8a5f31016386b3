import { getEventListeners } from 'node:events'
import { ThrottledError, ZooKeeper } from '@conclave/client'
import { LeaderElection, LeaseEndedError, Lock, type Lease } from '@conclave/recipes'
import { disturb, seededRandom, SimulatedServer, type SimulatedProcess } from '@conclave/testing'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'

type Recipe = Pick<Lock, 'acquire'>

const RECIPES: Record<string, (zk: ZooKeeper) => Recipe> = {
  election: zk => {
    const election = new LeaderElection(zk, '/election')
    return { acquire: () => election.campaign() }
  },
  lock: zk => new Lock(zk, '/lock'),
}

/** Acquires the right again after each lease, until the client is closed. */
async function acquireForever(
  zk: ZooKeeper,
  recipe: Recipe,
  onGranted: (lease: Lease) => void,
): Promise<void> {
  while (zk.state !== 'closed') {
    const lease = await recipe.acquire()
    onGranted(lease)
    if (!lease.signal.aborted) await new Promise(resolve => lease.signal.addEventListener('abort', resolve))
  }
}

const SEEDS = Array.from({ length: 10 }, (_, seed) => seed)

test.each(Object.keys(RECIPES).flatMap(recipe => SEEDS.map(seed => ({ recipe, seed }))))(
  '$recipe - of processes that are frozen, late or cut off, never two hold it, and in the end one does (seed $seed)',
  { tags: ['ci'] },
  async ({ recipe, seed }) => {
    const simulated = await SimulatedServer.start({ seed })
    const { clock, connectString } = simulated
    const processes: SimulatedProcess[] = []
    const clients: ZooKeeper[] = []
    const campaigns: Promise<void>[] = []
    const leases: Lease[] = []
    const held = (): Lease[] => leases.filter(lease => lease.isHeld())
    for (let i = 0; i < 3; i++) {
      const process = simulated.process()
      const options = { platform: process.platform, sessionTimeoutMs: 4_000 }
      const zk = await ZooKeeper.connect(connectString, options)
      const campaign = acquireForever(zk, RECIPES[recipe]!(zk), lease => {
        expect(held()).toEqual([])
        expect(lease.fencingToken).toBeGreaterThan(leases.at(-1)?.fencingToken ?? 0n)
        leases.push(lease)
      })
      campaign.catch(() => {})
      processes.push(process)
      clients.push(zk)
      campaigns.push(campaign)
    }
    await disturb(simulated, processes, {
      random: seededRandom(seed),
      steps: 40,
      onStep: () => expect(held().length).toBeLessThan(2),
    })
    await clock.advance(30_000)
    expect(held()).toHaveLength(1)
    const closing = Promise.all(clients.map(zk => zk.close()))
    await clock.advance(5_000)
    await closing
    // Each campaign ended with its client, and not by an assertion.
    const reasons = (await Promise.allSettled(campaigns)).map(
      each => 'reason' in each && (each.reason as unknown),
    )
    expect(reasons.filter(reason => reason !== false && !(reason instanceof LeaseEndedError))).toEqual([])
    await simulated.close()
    expect(clock.timers).toBe(0)
  },
)

describe('lease', () => {
  let simulated: SimulatedServer
  let process: SimulatedProcess
  let zk: ZooKeeper
  /** Another process's client. */
  let other: ZooKeeper

  beforeEach(async () => {
    simulated = await SimulatedServer.start()
    process = simulated.process()
    const { connectString } = simulated
    zk = await ZooKeeper.connect(connectString, { platform: process.platform, sessionTimeoutMs: 4_000 })
    other = await ZooKeeper.connect(connectString, { platform: simulated.process().platform })
  })

  afterEach(async () => {
    process.thaw()
    process.heal()
    const closing = Promise.all([zk, other].map(each => each.close()))
    await simulated.clock.advance(5_000)
    await closing
    await simulated.close()
  })

  test('cut off after a long time - it ends a tenth of the session timeout before the session can', async () => {
    const { clock } = simulated
    const lease = await new LeaderElection(zk, '/election').campaign()
    await clock.advance(60_000)
    let endedMs = 0
    lease.signal.addEventListener('abort', () => (endedMs = clock.nowMs()))
    process.hold()
    await clock.advance(10_000)
    expect(endedMs).toBe(zk.sessionDeadlineMs - 400)
    expect(lease.signal.reason).toMatchObject({ reason: 'unproven' })
  })

  test('replaced - it ends when its znode belongs to another session', async () => {
    const lease = await new LeaderElection(zk, '/election').campaign()
    const { path } = lease
    await other.multi([
      { op: 'delete', path },
      { op: 'create', path, mode: 'ephemeral' },
    ])
    await simulated.clock.advance(100)
    expect(lease.signal.reason).toMatchObject({ reason: 'deleted' })
  })

  test('released while cut off - its znode is removed once a server can be reached, within the session', async () => {
    const { clock } = simulated
    const lease = await new LeaderElection(zk, '/election').campaign()
    process.hold()
    let isReleased = false
    const releasing = lease.release().then(() => (isReleased = true))
    process.cut()
    await clock.advance(2_000)
    expect([isReleased, lease.isHeld()]).toEqual([false, false])
    expect(await other.exists(lease.path)).not.toBeNull()
    process.heal()
    await clock.advance(1_000)
    await releasing
    expect(await other.exists(lease.path)).toBeNull()
  })

  test('refused for a while - the campaign does not flood the server, and goes on', async () => {
    const { getChildren } = zk
    let asked = 0
    zk.getChildren = () => {
      asked++
      return Promise.reject(new ThrottledError())
    }
    const campaign = new LeaderElection(zk, '/election').campaign()
    await simulated.clock.advance(0)
    expect(asked).toBe(1)
    zk.getChildren = getChildren
    await simulated.clock.advance(1_000)
    expect((await campaign).isHeld()).toBe(true)
  })

  test('refused for a while - an observer goes on, and sees the leader', async () => {
    const { getData } = other
    let refusals = 0
    other.getData = () => {
      refusals++
      return Promise.reject(new ThrottledError())
    }
    const { path } = await new LeaderElection(zk, '/election').campaign()
    const leaders = new LeaderElection(other, '/election').observe()
    const leader = leaders.next()
    await simulated.clock.advance(0)
    expect(refusals).toBe(1)
    other.getData = getData
    await simulated.clock.advance(1_000)
    expect((await leader).value).toMatchObject({ path })
    await leaders.return?.()
  })

  test('observer - it asks the server only when something has changed', async () => {
    const seen: boolean[] = []
    const observing = (async () => {
      for await (const leader of new LeaderElection(other, '/election').observe()) seen.push(leader !== null)
    })()
    await simulated.clock.advance(0)
    const lease = await new LeaderElection(zk, '/election').campaign()
    await simulated.clock.advance(0)
    await lease.release()
    await simulated.clock.advance(10_000)
    expect(seen).toEqual([false, true, false])
    // Once for each change, and once more where the first candidate was not yet in office.
    expect(other.metrics.operations['getData']!.answered).toBeLessThan(5)
    expect(other.metrics.operations['getChildren']!.answered).toBeLessThan(15)
    await other.close()
    await observing
  })

  test('observer - it misses no leader who came while the last one was looked at', async () => {
    const leaders = new LeaderElection(other, '/election').observe()
    expect((await leaders.next()).value).toBeNull()
    const { fencingToken } = await new LeaderElection(zk, '/election').campaign()
    await simulated.clock.advance(1_000)
    expect((await leaders.next()).value).toMatchObject({ fencingToken })
    await leaders.return?.()
  })

  test('over - it leaves no listener and no timer behind', async () => {
    let listeners = 0
    const on = zk.on.bind(zk)
    zk.on = (name, listener) => {
      const off = on(name, listener)
      listeners++
      return () => {
        listeners--
        off()
      }
    }
    const { clock } = simulated
    const timers = clock.timers
    const { signal } = new AbortController()
    const lease = await new LeaderElection(zk, '/election').campaign({ signal })
    expect(getEventListeners(signal, 'abort')).toEqual([])
    const observing = new LeaderElection(zk, '/election').observe()
    await observing.next()
    expect(listeners).toBeGreaterThan(0)
    await observing.return?.()
    await lease.release()
    expect([listeners, clock.timers]).toEqual([0, timers])
  })
})
