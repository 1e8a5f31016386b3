import type { Clock } from '@conclave/core'
import { SkippingClock } from './skipping-clock.ts'

/** The clocks of an ensemble differ a little, and so do two measurements. A smaller difference is no change of the clock. */
const TOLERANCE_MS = 1_000

/**
 * The time of the queues in one term. It begins at the servers' time, but never goes back, so delays keep their length when
 * somebody sets the servers' clock. It is then ahead of that clock by `leadMs`.
 */
export class QueueClock {
  readonly #clock: Clock
  /** What to add to this process's clock. */
  #offsetMs: number
  /** The part of the offset that a test has skipped. For users, the servers' clock has skipped that time too. */
  #skippedMs: number
  #leadMs = 0

  /** `serverOffsetMs` turns the time of `clock` into that of the servers. `lastAtMs` is the time of the last record. */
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

  /** The servers have stamped a write that was sent at `sentAtMs`, by this clock. Returns whether `leadMs` has changed. */
  compare(serverMs: number, sentAtMs: number): boolean {
    const atMs = this.fromServerTime(serverMs)
    const errorMs = Math.min(Math.max(atMs, sentAtMs), this.nowMs()) - atMs
    if (Math.abs(errorMs) < TOLERANCE_MS) return false
    this.#leadMs += Math.round(errorMs)
    return true
  }
}
