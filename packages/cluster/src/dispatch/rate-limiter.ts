import type { RateLimit } from '../base/tasks/task-options.ts'
import { Fifo } from './fifo.ts'

/**
 * A new leader waits for one whole period if the period is at most this long. That is cheaper than recording
 * each start.
 */
const MAX_INHERITED_PERIOD_MS = 60_000

/** This many tasks have started at this time, or earlier. */
export type PastStarts = readonly [atMs: number, count: number]

/** Whether a new leader needs the past starts for this limit. */
export function isLongLimit(limit: RateLimit | undefined): limit is RateLimit {
  return limit !== undefined && limit.durationMs > MAX_INHERITED_PERIOD_MS
}

/** Allows at most `max` starts in any period of `durationMs`. Its memory grows only with the starts of one period. */
export class RateLimiter {
  limit: RateLimit
  /** The start times in the current window. */
  readonly #starts = new Fifo<number>()
  #exhaustedUntilMs = -Infinity

  /** `past` is in the order of time. */
  constructor(limit: RateLimit, past: readonly PastStarts[] = []) {
    this.limit = limit
    if (!isLongLimit(limit)) return
    let surplus = past.reduce((sum, [, count]) => sum + count, -limit.max)
    for (const [atMs, count] of past) {
      for (let left = count - Math.max(0, surplus); left > 0; left--) this.#starts.push(atMs)
      surplus -= count
    }
  }

  /** How many more tasks may start now. `held` tasks are with workers, and may start at any moment. */
  availableAt(nowMs: number, held = 0): number {
    while ((this.#starts.first ?? Infinity) + this.limit.durationMs <= nowMs) this.#starts.shift()
    return nowMs < this.#exhaustedUntilMs ? 0 : Math.max(0, this.limit.max - this.#starts.length - held)
  }

  /** When the next task may start, if none may start now. It is `Infinity` while held tasks use up the limit. */
  nextAtMs(held = 0): number {
    if (this.#starts.length + held < this.limit.max) return this.#exhaustedUntilMs
    return Math.max(this.#exhaustedUntilMs, (this.#starts.first ?? Infinity) + this.limit.durationMs)
  }

  /** Counts a start. With `isPast`, the constructor's `past` already contains it. */
  start(nowMs: number, isPast = false): void {
    if (!isPast || !isLongLimit(this.limit)) this.#starts.push(nowMs)
  }

  /** An earlier leader may have started tasks until this time. Nobody knows how many, so a short period counts as used up. */
  inherit(atMs: number): void {
    const { durationMs } = this.limit
    if (durationMs <= MAX_INHERITED_PERIOD_MS) this.#exhaustedUntilMs = atMs + durationMs
  }
}
