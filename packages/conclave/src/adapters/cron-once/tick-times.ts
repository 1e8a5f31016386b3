// Each replica's timer fires by its own clock. So the scheduled time that the same clock shows names a tick on all replicas,
// however much their clocks differ.

import { inspect } from 'node:util'
import { UsageError } from '@conclave/core'
import type { ScheduleTimes } from '@conclave/recipes'
import { cron } from '@conclave/host/connect/cron'

/** When a timer fires: a cron expression, the result of `cron` for another time zone, or an interval in milliseconds. */
export type TimerTimes = string | ScheduleTimes | number

/** A timer may fire early by a tenth of its period, up to this limit, because the wall clock drifts while it waits. */
const MAX_EARLY_MS = 60_000
/** The 29th of February comes at least this often. */
const MAX_PERIOD_MS = 8 * 366 * 86_400_000

/** The presets of the package `cron`, which `@nestjs/schedule` uses. */
const PRESETS: Readonly<Record<string, string>> = {
  '@secondly': '* * * * * *',
  '@minutely': '* * * * *',
  '@weekdays': '0 0 * * 1-5',
  '@weekends': '0 0 * * 0,6',
}
const FIELD_MAXIMA = [59, 59, 23, 31, 12, 7]

/** Returns the function that names the tick of a timer that fires now. Throws `UsageError`. */
export function tickFinder(given: TimerTimes): (nowMs: number) => number {
  if (typeof given === 'number' && given >= 1 && given < Infinity) return nowMs => nowMs - (nowMs % given)
  const times = typeof given === 'string' ? timerCron(given) : given
  if (typeof times === 'object' && typeof times?.next === 'function') return nowMs => tickAt(times, nowMs)
  throw new UsageError(
    `the times of a job must be a cron expression, the result of cron(), or milliseconds from 1, not ${inspect(given)}`,
  )
}

/** Like `cron`, but also reads the presets of other schedulers, and steps such as `0/5`. */
export function timerCron(expression: string, timeZone?: string): ScheduleTimes {
  const fields = (PRESETS[expression.toLowerCase()] ?? expression).trim().split(/\s+/)
  const maxima = FIELD_MAXIMA.slice(-fields.length)
  const ranges = fields.map((field, i) => field.replaceAll(/(?<=^|,)(\w+)\//g, `$1-${maxima[i]}/`))
  return cron(ranges.join(' '), { timeZone })
}

function tickAt(times: ScheduleTimes, nowMs: number): number {
  const [lastMs, nextMs] = [lastTime(times, nowMs), times.next(nowMs)]
  if (lastMs === undefined || nextMs === undefined) return lastMs ?? nextMs ?? 0
  return nextMs - nowMs <= Math.min(MAX_EARLY_MS, (nextMs - lastMs) / 10) ? nextMs : lastMs
}

function lastTime(times: ScheduleTimes, nowMs: number): number | undefined {
  let lastMs: number | undefined
  for (let spanMs = 1_000; lastMs === undefined && spanMs < 2 * MAX_PERIOD_MS; spanMs *= 2)
    for (let at = times.next(nowMs - spanMs); at !== undefined && at <= nowMs; at = times.next(at))
      lastMs = at
  return lastMs
}
