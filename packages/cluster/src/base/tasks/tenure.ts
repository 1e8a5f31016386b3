// The one rule for how long a worker keeps a task without contact. Leaders and workers both apply it, so the
// worker always aborts an exclusive attempt before the leader moves its task.

/** A deadline is near if it could pass while the leader waits for an absent worker. */
export const NEAR_DEADLINE_MS = 300_000

/** How long a task stays with a worker that its leader cannot reach. */
export type Tenure =
  /** Until another worker can run the task. The two attempts may overlap. */
  | 'link'
  /** Like `link`, but a move could make the task expire. Within the lease, it moves only to an idle slot. */
  | 'deadline'
  /** Until the worker's lease ends. A worker without a lease keeps the task until its session ends. */
  | 'lease'
  /** Until the worker's session ends, because an abort would fail the task. */
  | 'session'

export interface TenureFacts {
  /** The task has an order key or a debounce key. */
  readonly isSerial?: boolean
  /** The task counts towards a concurrency limit. */
  readonly isLimited: boolean
  /** Its queue has a `leaseMs`. */
  readonly hasOwnLease?: boolean
  /** Its attempts and `maxLosses` allow no retry if the worker dies. */
  readonly isLast: boolean
  /** The task may start again after an abort. Only a task with one attempt and no `maxLosses` may not. */
  readonly mayRestart: boolean
  readonly expiresInMs?: number
}

export function tenureOf(facts: TenureFacts): Tenure {
  const {
    isSerial = false,
    isLimited,
    hasOwnLease = false,
    isLast,
    mayRestart,
    expiresInMs = Infinity,
  } = facts
  if (isSerial || isLimited || hasOwnLease || isLast) return mayRestart ? 'lease' : 'session'
  return expiresInMs < NEAR_DEADLINE_MS ? 'deadline' : 'link'
}

/** Whether the attempt must have stopped before its task, its key or its share of a limit goes to another worker. */
export function isExclusive(tenure: Tenure): boolean {
  return tenure === 'lease' || tenure === 'session'
}
