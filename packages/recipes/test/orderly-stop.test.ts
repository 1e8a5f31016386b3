import { once } from 'node:events'
import type { ZooKeeper } from '@conclave/client'
import { deferred } from '@conclave/core'
import {
  LeaderElection,
  Lock,
  Partitioner,
  ReadWriteLock,
  Schedule,
  Semaphore,
  type Lease,
} from '@conclave/recipes'
import { describe, expect, test } from 'vitest'
import { Simulation } from './support/simulation.ts'

const simulation = new Simulation()

type Work = (held: { signal: AbortSignal; lease: Lease }) => Promise<void>
/** Contends for the right. Returns the stop of the recipe, if it has one. */
type Hold = (zk: ZooKeeper, work: Work, drainTimeoutMs?: number) => (() => Promise<unknown>) | undefined

const withLease = (work: Work) => (lease: Lease) => work({ signal: lease.signal, lease })
const ignoreEnd = (call: Promise<unknown>): undefined => void call.catch(() => {})

const STOPPABLE: Record<string, Hold> = {
  lead: (zk, work, drainTimeoutMs) => {
    const controller = new AbortController()
    const leading = new LeaderElection(zk, '/r').lead(withLease(work), {
      signal: controller.signal,
      drainTimeoutMs,
    })
    ignoreEnd(leading)
    return () => (controller.abort(), leading)
  },
  Schedule: (zk, run, drainTimeoutMs) => {
    const schedule = new Schedule(zk, '/r', {
      times: { next: afterMs => afterMs + 500 },
      run,
      drainTimeoutMs,
    })
    schedule.start()
    return () => schedule.close()
  },
  Partitioner: (zk, work, drainTimeoutMs) => {
    const partitioner = new Partitioner(zk, '/r', { partitions: 1, work, drainTimeoutMs })
    void partitioner.start()
    return () => partitioner.close()
  },
}

const ALL: Record<string, Hold> = {
  ...STOPPABLE,
  withLock: (zk, work) => ignoreEnd(new Lock(zk, '/r').withLock(withLease(work))),
  'write.withLock': (zk, work) => ignoreEnd(new ReadWriteLock(zk, '/r').write.withLock(withLease(work))),
  withPermit: (zk, work) => ignoreEnd(new Semaphore(zk, '/r', { permits: 1 }).withPermit(withLease(work))),
}

/** A holder that returns only when the test lets it, and a successor. */
async function holderAndSuccessor(hold: Hold, drainTimeoutMs?: number) {
  const [zk, other] = [await simulation.connect(), await simulation.connect()]
  const events: string[] = []
  const finish = deferred()
  let hasBegun = false
  const slow: Work = async ({ signal, lease }) => {
    hasBegun = true
    await once(signal, 'abort')
    events.push('told')
    await finish.promise
    await zk.multi([lease.check])
    events.push('finished')
  }
  const stop = hold(zk, slow, drainTimeoutMs)
  while (!hasBegun) await simulation.pass(100)
  hold(other, async ({ signal }) => {
    events.push('next')
    await once(signal, 'abort')
  })
  await simulation.pass(1_000)
  return { zk, stop: stop!, events, finish: finish.resolve }
}

describe.for([
  ...Object.keys(STOPPABLE).map(name => ({ name, by: 'recipe', ownLimitMs: 20_000 })),
  ...Object.keys(ALL).map(name => ({ name, by: 'client', ownLimitMs: undefined })),
])('$name, stopped by the $by', ({ name, by, ownLimitMs }) => {
  test.for([true, false])(
    'the function returns in time: %s - the right lasts until then, or until the limit',
    { tags: ['ci'] },
    async isInTime => {
      const { zk, stop, events, finish } = await holderAndSuccessor(ALL[name]!, ownLimitMs)
      const stopping = by === 'client' ? zk.close() : stop()
      await simulation.pass((ownLimitMs ?? 10_000) - 1)
      expect(events).toEqual(['told'])
      if (isInTime) finish()
      await simulation.pass(isInTime ? 0 : 1)
      await stopping
      await simulation.pass(1_000)
      expect(events).toEqual(isInTime ? ['told', 'finished', 'next'] : ['told', 'next'])
    },
  )
})

test('close - a function that stops can still take a lock, and lead rejects', async () => {
  const zk = await simulation.connect()
  let result: string | undefined
  const leading = new LeaderElection(zk, '/r').lead(async ({ signal }) => {
    void zk.close()
    await once(signal, 'abort')
    result = await new Lock(zk, '/other').withLock(() => 'saved')
  })
  await expect(leading).rejects.toMatchObject({ code: 'LEASE_ENDED', reason: 'closed' })
  expect(result).toBe('saved')
})

test('drainTimeoutMs - must be a duration', async () => {
  const election = new LeaderElection(await simulation.connect(), '/r')
  await expect(election.lead(() => {}, { drainTimeoutMs: -1 })).rejects.toThrow(
    'drainTimeoutMs must be a number',
  )
})

test.for([9, 10, 11, 25])('tryAcquire - %i simultaneous clients share ten permits', async count => {
  const clients = await Promise.all(Array.from({ length: count }, () => simulation.connect()))
  const leases = await Promise.all(clients.map(zk => new Semaphore(zk, '/r', { permits: 10 }).tryAcquire()))
  expect(leases.filter(lease => lease !== null)).toHaveLength(Math.min(count, 10))
})

test('tryAcquire - does not wait for the expiry of a contender that has died in its turn', async () => {
  const zk = await simulation.connect()
  await new Lock(zk, '/r/locks').acquire()
  const trying = new Semaphore(zk, '/r', { permits: 1 }).tryAcquire()
  await simulation.pass(2_000)
  expect(await trying).toBeNull()
})
