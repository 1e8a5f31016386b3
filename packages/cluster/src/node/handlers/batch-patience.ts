// Without an explicit `concurrency`, a batch waits for the running batch only while its tasks can afford that.

/** A task starts this long before its deadline, because timers fire late in a busy process. */
const START_MARGIN_MS = 1_000
/** Stands in for the timeout of a caller before 0.8.0, which does not send it. */
const ASSUMED_CALL_TIMEOUT_MS = 3_000

/** Returns how long a task can wait for a turn. It must only start before its deadline. */
export function taskPatienceMs(expiresInMs: number): number {
  return Math.max(expiresInMs / 2, expiresInMs - START_MARGIN_MS)
}

/**
 * Returns how long a call can wait for a turn. It must finish before its timeout, so it keeps twice the time of the longest
 * batch in reserve. Until a batch has finished, it keeps nine tenths of its timeout.
 */
export function callPatienceMs(timeoutMs: number | undefined, longestBatchMs: number | undefined): number {
  const leftMs = timeoutMs ?? ASSUMED_CALL_TIMEOUT_MS
  return Math.max(leftMs / 10, leftMs - 2 * (longestBatchMs ?? Infinity))
}
