// When a worker must abort an attempt, because a leader may soon give its task to another worker.

import { decodeQueuedInput } from '../../base/tasks/queued-input.ts'
import { isExclusive, tenureOf } from '../../base/tasks/tenure.ts'
import { mayBeginAgain } from '../interruptions.ts'
import type { Attempt } from '../run-events.ts'

/** What is left of a worker's lease. */
export interface LeaseLeft {
  readonly leaseLeftMs: number
  /** The queues that have their own lease. */
  readonly queues: readonly (readonly [queue: string, leftMs: number])[]
  /** A grace covers the tasks of the leaders up to this token. A hub assigns nothing after it has recorded them. */
  readonly graceToken: bigint
}

export interface StopTerms extends LeaseLeft {
  /** Until the worker is cut off. */
  readonly sessionLeftMs: number
}

export const NO_GRACE = -1n
export const NO_LEASE: LeaseLeft = { leaseLeftMs: Infinity, queues: [], graceToken: NO_GRACE }

/** For how long the attempt may go on. `isLimited`: its backlog has a limit of concurrency. */
export function timeLeftFor(
  attempt: Pick<Attempt, 'spec' | 'number' | 'input'>,
  isLimited: boolean,
  { sessionLeftMs, leaseLeftMs, queues, graceToken }: StopTerms,
): number {
  const { queue, leaderToken, attempts } = attempt.spec
  const ownLeftMs = queues.find(([name]) => name === queue)?.[1]
  const extras = queue === undefined ? undefined : decodeQueuedInput(attempt.input).extras
  const mayRestart = mayBeginAgain(attempt)
  // The only attempt in a job never moves, and an abort would fail it, so it stops only for a limit.
  const isLast =
    queue === undefined
      ? attempt.number > 1 && attempt.number === attempts
      : extras?.isLast === true || !mayRestart
  const isSerial = (extras?.orderKey ?? extras?.debounceKey) !== undefined
  const tenure = tenureOf({ isSerial, isLimited, hasOwnLease: ownLeftMs !== undefined, isLast, mayRestart })
  if (!isExclusive(tenure)) return Infinity
  // The leader has recorded the tasks of a grace and those that run at most once, so they stay until the seat ends.
  if (leaderToken <= graceToken || tenure === 'session') return sessionLeftMs
  return Math.min(sessionLeftMs, ownLeftMs ?? leaseLeftMs)
}

/** The first time after `ageMs` at which an attempt may have to stop. */
export function nextEndOf({ sessionLeftMs, leaseLeftMs, queues }: StopTerms, ageMs: number): number {
  const ends = [sessionLeftMs, leaseLeftMs, ...queues.map(([, leftMs]) => leftMs)]
  return Math.min(...ends.filter(endMs => endMs > ageMs))
}
