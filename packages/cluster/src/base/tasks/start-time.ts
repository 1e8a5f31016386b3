import { types } from 'node:util'
import { nodePlatform } from '@conclave/core'

/** The latest time that a `Date` can have. */
export const MAX_TIME_MS = 8.64e15

/** The false clock of a test often begins in 1970. Its milliseconds then look like the seconds of a real clock. */
const REAL_CLOCK_MS = Date.UTC(2000, 0)
/** A time in another unit is recognized from 2000 to 2100. */
const OUR_AGE_MS = { from: REAL_CLOCK_MS, to: Date.UTC(2100, 0) }

/** Whether the value can be the option `at` of a task. A time in seconds would run at once, and one in microseconds never. */
export function isStartTime(value: unknown): boolean {
  if (types.isDate(value)) return !Number.isNaN(value.getTime())
  if (typeof value !== 'number' || !(value >= 0 && value <= MAX_TIME_MS)) return false
  const hasOtherUnit = [value * 1_000, value / 1_000].some(ms => ms >= OUR_AGE_MS.from && ms < OUR_AGE_MS.to)
  return !hasOtherUnit || nodePlatform.clock.wallMs() < REAL_CLOCK_MS
}

/** Records have no time before 1970. */
export function startMsOf(at: Date | number | undefined): number | undefined {
  return at === undefined ? undefined : Math.max(0, Number(at))
}
