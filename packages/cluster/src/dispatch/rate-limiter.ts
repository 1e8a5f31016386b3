import type { RateLimit } from '../tasks/task-options.ts'
import { Fifo } from './fifo.ts'

/** A new leader does not wait for a longer period than this. It can then exceed the limit once. */
const MAX_INHERITED_PERIOD_MS = 60_000

/** Allows at most `max` starts in any period of `durationMs`. Its memory grows only with the starts of one period. */
export class RateLimiter {
  limit: RateLimit
  /** The start times in the current window. */
  readonly #starts = new Fifo<number>()
  #exhaustedUntilMs = -Infinity

  constructor(limit: RateLimit) {
    this.limit = limit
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

  start(nowMs: number): void {
    this.#starts.push(nowMs)
  }

  /** An earlier leader may have started tasks until this time. Nobody knows how many, so a short period counts as used up. */
  inherit(atMs: number): void {
    const { durationMs } = this.limit
    if (durationMs <= MAX_INHERITED_PERIOD_MS) this.#exhaustedUntilMs = atMs + durationMs
  }
}
