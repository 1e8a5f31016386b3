// Without an explicit `concurrency`, a batch waits for the running batch only while its tasks can afford that.

/** A task starts this long before its deadline, because timers fire late in a busy process. */
const START_MARGIN_MS = 1_000
/** The timeout to assume when the worker receives none: for durable calls, and for callers before 0.8.0. */
const ASSUMED_CALL_TIMEOUT_MS = 3_000

/** Returns how long a task can wait for a turn. It must only start before its deadline. */
export function taskPatienceMs(expiresInMs: number): number {
  return Math.max(expiresInMs / 2, expiresInMs - START_MARGIN_MS)
}

/**
 * Returns how long a call can wait for a turn. It keeps nine tenths of its timeout, because it must also finish in time, and
 * earlier batches do not predict how long its own will take.
 */
export function callPatienceMs(timeoutMs: number | undefined): number {
  return (timeoutMs ?? ASSUMED_CALL_TIMEOUT_MS) / 10
}
