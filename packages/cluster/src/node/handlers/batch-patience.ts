// Without an explicit `concurrency`, a batch waits for the running batch only while its tasks can afford that.

/** A task starts this long before its deadline, because timers fire late in a busy process. */
const START_MARGIN_MS = 1_000
/** The least time that a call keeps for its own batch, unless its timeout is shorter. */
const CALL_RESERVE_MS = 15_000

/** Returns how long a task can wait for a turn. It must only start before its deadline. */
export function taskPatienceMs(expiresInMs: number): number {
  return Math.max(expiresInMs / 2, expiresInMs - START_MARGIN_MS)
}

/**
 * Returns how long a call can wait for a turn. It must also finish in time, so it keeps at least half of its timeout: its
 * own batch may take as long as the running batch. A call with an unknown timeout never forces an overlap.
 */
export function callPatienceMs(timeoutMs: number = Infinity): number {
  return Math.max(timeoutMs / 4, Math.min(timeoutMs / 2, timeoutMs - CALL_RESERVE_MS))
}
