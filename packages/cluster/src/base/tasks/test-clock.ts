import type { Clock, Timer } from '@conclave/core'

/** A test cluster's clock, as producers and workers see it. */
export interface TestClock extends Clock {
  /** How far the queues are ahead of this clock. */
  readonly skippedMs: number
  /** Like `setTimer`, for a wait of started tasks. Each skip ends the wait, so check the time in `onWake`. */
  holdTasks(taskIds: readonly string[], delayMs: number, onWake: () => void): Timer
}

export function isTestClock(clock: Clock): clock is TestClock {
  return 'holdTasks' in clock
}

export function skippedMsOf(clock: Clock): number {
  return isTestClock(clock) ? clock.skippedMs : 0
}
