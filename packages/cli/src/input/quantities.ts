import { availableParallelism } from 'node:os'
import type { RateLimit } from '@conclave/cluster'
import {
  MAX_TIMER_MS,
  parseDuration,
  parseList,
  parseRate,
  parseSize,
  parseTime,
  parseWholeNumber,
} from '@conclave/core'
import { InvalidArgumentError } from 'commander'

// The parsers of `core` for commander, with the bounds and the messages of the command line.

/** Reads a whole number of at least `min` and at most `max`. */
export function wholeNumber(min: number, max: number = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return text => {
    const value = parseWholeNumber(text)
    if (value !== undefined && value >= min && value <= max) return value
    const upTo = max === Number.MAX_SAFE_INTEGER ? 'up' : `to ${max}`
    throw new InvalidArgumentError(`It must be a whole number from ${min} ${upTo}.`)
  }
}

/** Reads a number from 1, or `max` for one per CPU core. */
export function countOrCores(text: string): number {
  const value = text.trim().toLowerCase() === 'max' ? availableParallelism() : parseWholeNumber(text)
  if (value !== undefined && value >= 1) return value
  throw new InvalidArgumentError("It must be a whole number from 1 up, or 'max' for one per CPU core.")
}

/** Reads a duration of any length, and returns milliseconds. A number without a unit means seconds. */
export function longDuration(text: string, bareUnit: 'ms' | 's' = 's'): number {
  const valueMs = parseDuration(text, bareUnit)
  if (valueMs !== undefined) return valueMs
  throw new InvalidArgumentError('It must be a duration such as 500ms, 30s, 5m, 1h30m or 7d.')
}

/** Reads a duration that a timer can wait. */
export function duration(text: string): number {
  const valueMs = longDuration(text)
  if (valueMs <= MAX_TIMER_MS) return valueMs
  throw new InvalidArgumentError('It must be at most 24 days.')
}

/** Reads a duration that a timer can wait, and that cannot be 0. */
export function positiveDuration(text: string): number {
  return positive(duration(text))
}

export function positive(valueMs: number): number {
  if (valueMs > 0) return valueMs
  throw new InvalidArgumentError('It must be longer than 0.')
}

/** Reads a size above 0, and returns bytes. */
export function size(text: string): number {
  const bytes = parseSize(text)
  if (bytes !== undefined && bytes > 0) return bytes
  throw new InvalidArgumentError('It must be a size above 0, such as 500, 64kB or 1.5GB.')
}

/** Reads a size, and returns whole megabytes. A number without a unit means megabytes. */
export function megabytes(text: string): number {
  const bytes = parseSize(text, 'mb')
  if (bytes !== undefined && bytes >= 2 ** 20) return Math.ceil(bytes / 2 ** 20)
  throw new InvalidArgumentError('It must be a size from 1 MB, such as 512, 512MB or 2GB.')
}

/** Reads `10/s` or `100/5min`. */
export function rate(text: string): RateLimit {
  const { count = 0, periodMs = 0 } = parseRate(text) ?? {}
  if (count >= 1 && count <= 1_000_000) return { max: count, durationMs: periodMs }
  throw new InvalidArgumentError(
    "It must be a number of tasks up to 1,000,000 and a period, such as '10/s' or '100/5min'.",
  )
}

/** Reads an ISO 8601 time, and returns milliseconds since 1970. Without a zone, it is the local time. */
export function time(text: string): number {
  const atMs = parseTime(text, 'local')
  if (atMs !== undefined) return atMs
  throw new InvalidArgumentError('It must be a time such as 2030-01-31T09:00 or 2030-01-31T09:00:00Z.')
}

/** Reads a list with commas, for an option that may be repeated. */
export function list(text: string, earlier: readonly string[] = []): readonly string[] {
  return [...new Set([...earlier, ...parseList(text)])]
}

/** Reads a duration of any length that cannot be 0. */
export function expiry(text: string): number {
  return positive(longDuration(text))
}
