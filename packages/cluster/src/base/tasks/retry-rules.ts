// What the end of an attempt means. Jobs, queues and steps store their tasks differently, and share these rules.

import type { TaskError } from './task-error.ts'
import type { TaskBackoff } from './task-options.ts'

export const DEFAULT_ATTEMPTS = 3
const DEFAULT_MAX_DELAY_MS = 3_600_000
/** Half of the latest time that a `Date` can have. */
const MAX_WAIT_MS = 4.32e15

/** How often a task may lose its worker's lease without using an attempt. A task that kills each worker must fail in the end. */
export const MAX_LAPSES = 5

/** The options that decide about further attempts. */
export interface RetryPolicy {
  readonly attempts: number
  readonly backoff?: TaskBackoff | undefined
}

/** What the earlier attempts at a task have left behind. */
export interface AttemptHistory {
  /** How many attempts count as failed. */
  readonly attempts?: number | undefined
  /** Set once the task was lost with a worker, which it may have killed: how many of these losses did not count. */
  readonly doubts?: number | undefined
  /** The option of a queued task, and how many of its losses have used no attempt. */
  readonly maxLosses?: number | undefined
  readonly losses?: number | undefined
}

/** How a task was lost with its worker. */
export type Loss =
  /** The node had no other task. */
  | 'lostAlone'
  /** Another task may have killed the node. */
  | 'lostAmongOthers'
  /** The attempt may not have begun, or the leader had put a suspect beside it. */
  | 'lostInDoubt'
  /** The task waited for a slot, as far as anybody knows. It loses nothing. */
  | 'lostWaiting'

/** Why an attempt has no result. `final`: a further attempt would be useless. */
export type FailureCause = 'thrown' | 'final' | Loss

/** The task's new history, and the time until its next attempt. */
export interface PlannedRetry {
  readonly attempts: number
  readonly doubts: number | undefined
  /** Present if this loss uses no attempt. */
  readonly losses?: number
  /** A whole number. */
  readonly waitMs: number
}

/**
 * Returns `undefined` if the task has failed for good. `random` returns a number from 0 to 1. With `isLapse`, the task was lost
 * because a lease has ended, which proves no death.
 */
export function planRetry(
  policy: RetryPolicy,
  history: AttemptHistory,
  cause: FailureCause,
  random: () => number,
  isLapse: boolean = false,
): PlannedRetry | undefined {
  const { attempts = 0, doubts, losses = 0 } = history
  const isLost = cause !== 'final' && cause !== 'thrown' && cause !== 'lostWaiting'
  const isExcused = mayBeLost(history) || (isLapse && !hasOneAttempt(policy) && losses < MAX_LAPSES)
  if (isLost && isExcused) return { attempts, doubts, losses: losses + 1, waitMs: 0 }
  if (cause === 'final' || hasOneAttempt(policy)) return undefined
  if (cause === 'lostWaiting') return { attempts, doubts, waitMs: 0 }
  const attempt = attempts + 1
  if (attempt < policy.attempts) {
    return cause === 'thrown'
      ? { attempts: attempt, doubts, waitMs: Math.ceil(backoffMs(policy.backoff, attempt, random())) }
      : { attempts: attempt, doubts: doubts ?? 0, waitMs: 0 }
  }
  // A last attempt does not count if it may not have begun, or if another suspect may have killed the worker.
  const isInDoubt = cause === 'lostInDoubt' || (cause === 'lostAmongOthers' && doubts !== undefined)
  return isInDoubt ? { attempts, doubts: (doubts ?? 0) + 1, waitMs: 0 } : undefined
}

/** Whether the next loss of the task uses no attempt. */
function mayBeLost({ losses = 0, maxLosses = 0 }: AttemptHistory): boolean {
  return losses < maxLosses
}

/** Whether the task may run again if its worker dies during the present attempt. */
export function mayRunAgain(policy: RetryPolicy, history: AttemptHistory | undefined): boolean {
  return (history?.attempts ?? 0) + 1 < policy.attempts || (history !== undefined && mayBeLost(history))
}

export function hasOneAttempt({ attempts }: RetryPolicy): boolean {
  return attempts === 1
}

/** Such a task must not begin again, even if nobody knows whether a lost attempt had begun. */
export function isAtMostOnce(policy: RetryPolicy, history?: AttemptHistory): boolean {
  return hasOneAttempt(policy) && !mayRunAgain(policy, history)
}

/** A suspect may have killed a worker, and has one attempt left. Only a loss without any other task proves its guilt. */
export function isSuspect(policy: RetryPolicy, { attempts = 0, doubts }: AttemptHistory): boolean {
  return doubts !== undefined && attempts + 1 >= policy.attempts
}

export function workerLostError(attempt: number, isLapse: boolean = false): TaskError {
  const message = isLapse
    ? `the worker stayed away beyond its lease in attempt ${attempt} at this task`
    : `the worker process died in attempt ${attempt} at this task, or was cut off or blocked`
  return { name: 'WorkerLostError', message }
}

/** How long a task waits after this many failed attempts. `random` is from 0 to 1. */
export function backoffMs(backoff: TaskBackoff | undefined, attempts: number, random: number): number {
  const { delayMs = 0, maxDelayMs = Math.max(DEFAULT_MAX_DELAY_MS, delayMs) } = backoff ?? {}
  const share = backoff?.jitter === false ? 1 : 0.5 + random / 2
  return Math.min(maxDelayMs, MAX_WAIT_MS, delayMs * 2 ** Math.min(attempts - 1, 30)) * share
}
