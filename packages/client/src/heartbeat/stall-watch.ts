import type { Clock, Timer } from '@conclave/core'
import { SharedTime } from './shared-time.ts'

/** The maximum time between two beats. */
const MAX_BEAT_MS = 1_000

/** The number of beats within the allowed stall. It limits the error of the measurement. */
const BEATS_PER_STALL = 8

/** Shares the time of the event loop's last beat with another thread. Reports stalls that last too long. */
export class StallWatch {
  /** The last beat of the event loop. */
  readonly beat = new SharedTime()
  readonly #clock: Clock
  readonly #maxStallMs: number
  readonly #onStalled: (stalledMs: number) => void
  #beatMs: number
  /** The beat before the last reported stall. */
  #reportedBeatMs: number | undefined
  #timer: Timer | undefined

  constructor(clock: Clock, maxStallMs: number, onStalled: (stalledMs: number) => void) {
    this.#clock = clock
    this.#maxStallMs = maxStallMs
    this.#onStalled = onStalled
    this.#beatMs = clock.nowMs()
  }

  start(): void {
    this.#beatMs = this.#clock.nowMs()
    this.beat.set()
    this.#arm()
  }

  /** After this time, the event loop has been blocked for too long. */
  get vouchedUntilMs(): number {
    return this.#beatMs + this.#maxStallMs
  }

  #arm(): void {
    const delayMs = Math.min(MAX_BEAT_MS, this.#maxStallMs / BEATS_PER_STALL)
    this.#timer = this.#clock.setTimer(delayMs, () => this.#onBeat(), { unref: true })
  }

  #onBeat(): void {
    this.#arm()
    const nowMs = this.#clock.nowMs()
    // Report the stall before the new beat, or other code could rely on the beat.
    this.#reportStall(nowMs)
    this.#beatMs = nowMs
    this.beat.set()
  }

  #reportStall(nowMs: number): void {
    if (nowMs <= this.vouchedUntilMs || this.#reportedBeatMs === this.#beatMs) return
    this.#reportedBeatMs = this.#beatMs
    this.#onStalled(nowMs - this.#beatMs)
  }

  stop(): void {
    this.#timer?.cancel()
    // After a stall, the session can end before the overdue timer fires.
    this.#reportStall(this.#clock.nowMs())
  }
}
