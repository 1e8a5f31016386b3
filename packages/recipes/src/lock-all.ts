import { checkOptions, UsageError } from '@conclave/core'
import type { Lease } from './lease.ts'
import { releaseBriefly } from './queue/contender.ts'
import type { QueuedRight } from './queue/queued-right.ts'
import { WAIT_OPTIONS, type WaitOptions } from './wait.ts'

/** Leases of several locks that belong together. */
export interface LeaseGroup extends AsyncDisposable {
  /** One lease for each lock, in the order of the arguments. */
  readonly leases: readonly Lease[]
  /** Aborts when the first of the leases ends. */
  readonly signal: AbortSignal
  /** Whether all leases are valid now. */
  isHeld(): boolean
  /** Releases all leases. */
  release(): Promise<void>
}

/**
 * Acquires several locks, or none. Everybody who uses this function acquires the locks in the order of their paths, so callers
 * never wait for each other in a circle. A single `acquire` while holding another lock can still cause a deadlock.
 *
 * Rejects like `Lock.acquire`, also if one of the leases ends while this waits for the next lock. It releases the others then.
 * `timeoutMs` limits the wait for each lock.
 */
export async function lockAll(
  locks: readonly Pick<QueuedRight, 'path' | 'acquire'>[],
  options: WaitOptions = {},
): Promise<LeaseGroup> {
  checkOptions('lockAll', options, WAIT_OPTIONS)
  const paths = new Set(locks.map(({ path }) => path))
  if (paths.size < locks.length) throw new UsageError('each lock must have a path of its own')
  const acquired = new Map<string, Lease>()
  const release = async (): Promise<void> => {
    await Promise.all([...acquired.values()].map(lease => lease.release()))
  }
  const isHeld = (): boolean => [...acquired.values()].every(lease => lease.isHeld())
  try {
    for (const lock of locks.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
      acquired.set(lock.path, await lock.acquire(options))
      const ended = [...acquired.values()].find(lease => !lease.isHeld())
      if (ended !== undefined) throw ended.signal.reason
    }
  } catch (error) {
    await Promise.all([...acquired.values()].map(releaseBriefly))
    throw error
  }
  const leases = locks.map(({ path }) => acquired.get(path)!)
  const signal = AbortSignal.any(leases.map(lease => lease.signal))
  return { leases, signal, isHeld, release, [Symbol.asyncDispose]: release }
}
