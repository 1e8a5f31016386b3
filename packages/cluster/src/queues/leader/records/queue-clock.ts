import type { Clock } from '@conclave/core'
import { SkippingClock } from './skipping-clock.ts'

/** Servers' clocks and measurements vary a little. Only a larger difference means that a clock was set. */
const TOLERANCE_MS = 1_000

/**
 * The time of the queues in one term. It begins at the servers' time, but never goes back, so delays keep
 * their length when somebody sets the servers' clock. It is then ahead of that clock by `leadMs`.
 */
export class QueueClock {
  readonly #clock: Clock
  /** What to add to this process's clock. */
  #offsetMs: number
  /** The part of the offset that a test has skipped. Users see the servers' clock skip it too. */
  #skippedMs: number
  #leadMs = 0

  /** `serverOffsetMs` converts `clock` to the servers' time. `lastAtMs` is the last record's time. */
  constructor(clock: Clock, serverOffsetMs: number, lastAtMs: number) {
    this.#clock = clock
    this.#skippedMs = clock instanceof SkippingClock ? clock.skippedMs : 0
    this.#offsetMs = Math.max(serverOffsetMs + this.#skippedMs, lastAtMs - clock.nowMs())
    const leadMs = this.#offsetMs - this.#skippedMs - serverOffsetMs
    if (leadMs >= TOLERANCE_MS) this.#leadMs = Math.round(leadMs)
  }

  get leadMs(): number {
    return this.#leadMs
  }

  nowMs(): number {
    return this.#clock.nowMs() + this.#offsetMs
  }

  /** Converts the time of a znode. */
  fromServerTime(serverMs: number): number {
    return serverMs + this.#skippedMs + this.#leadMs
  }

  skip(ms: number): void {
    this.#skippedMs += ms
    this.#offsetMs += ms
  }

  /** Compares the servers' time of a write with the time of its send. Returns whether `leadMs` changed. */
  compare(serverMs: number, sentAtMs: number): boolean {
    const atMs = this.fromServerTime(serverMs)
    const errorMs = Math.min(Math.max(atMs, sentAtMs), this.nowMs()) - atMs
    if (Math.abs(errorMs) < TOLERANCE_MS) return false
    this.#leadMs += Math.round(errorMs)
    return true
  }
}
