import { performance as realPerformance } from 'node:perf_hooks'
import * as timers from 'node:timers'
import type { Clock } from '../clock.ts'

/** `setTimeout` fires at once if the delay is longer. */
const MAX_DELAY_MS = 2 ** 31 - 1

type Timeouts = Pick<typeof globalThis, 'setTimeout' | 'clearTimeout'>

/** A copy, because the fake timers of test runners also replace the exports of the module. */
const real = { ...timers }

/** The clock and timers of Node.js. */
export const nodeClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer: timersOf(globalThis),
}

/** Like `nodeClock`, but the fake timers of a test runner do not affect it. @internal */
export const realClock: Clock = {
  nowMs: () => realPerformance.now(),
  wallMs: () => Math.floor(realPerformance.timeOrigin + realPerformance.now()),
  setTimer: timersOf(real),
}

/** Like `setImmediate`, but it also works beside the fake timers of a test runner. @internal */
export function onNextTurn(callback: () => void): void {
  real.setImmediate(callback)
}

function timersOf(timeouts: Timeouts): Clock['setTimer'] {
  return (delayMs, callback, options) => {
    let handle: NodeJS.Timeout
    const wait = (leftMs: number): void => {
      const isLast = leftMs <= MAX_DELAY_MS
      handle = timeouts.setTimeout(
        isLast ? callback : () => wait(leftMs - MAX_DELAY_MS),
        isLast ? leftMs : MAX_DELAY_MS,
      )
      if (options?.unref === true) handle.unref()
    }
    // Node.js 21 and later warn of a negative delay, which is only a deadline that has passed.
    wait(Math.max(delayMs, 0))
    return { cancel: () => timeouts.clearTimeout(handle) }
  }
}
