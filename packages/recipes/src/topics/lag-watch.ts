// Measures how long a subscriber's oldest unhandled message has waited. It never compares this process's clock with the server's.
// Two bounds date a batch instead: the poll's first batch was stored before the notification, and its last batch before the poll.

import type { Clock, Timer } from '@conclave/core'
import type { LagReport } from './topic-format.ts'

interface LagWatchOptions {
  readonly limitMs: number
  readonly reportDelayMs: () => number
  /** Runs when the subscriber starts to lag, gets stuck, or has caught up. */
  readonly onChange: (report: LagReport | undefined) => void
  /** Shows the report to operators. Must not reject. */
  readonly publish: (report: LagReport | undefined) => Promise<void>
}

interface Poll {
  readonly startMs: number
  readonly notifiedAtMs: number | undefined
  firstAgeMs?: number
}

export class LagWatch {
  readonly #clock: Clock
  readonly #options: LagWatchOptions
  /** When the server has announced a batch that no poll covers yet. */
  #notifiedAtMs: number | undefined
  #poll: Poll | undefined
  /** When the poll's oldest unhandled batch was stored, on this process's clock. */
  #storedAtMs: number | undefined
  #calledAtMs: number | undefined
  #report: LagReport | undefined
  #timer: Timer | undefined
  #isPublishing = false
  #isClosed = false

  constructor(clock: Clock, options: LagWatchOptions) {
    this.#clock = clock
    this.#options = options
  }

  onNotified(): void {
    this.#notifiedAtMs ??= this.#clock.nowMs()
    this.#schedule()
  }

  onPoll(): void {
    this.#poll = { startMs: this.#clock.nowMs(), notifiedAtMs: this.#notifiedAtMs }
    this.#storedAtMs = this.#notifiedAtMs
    this.#notifiedAtMs = undefined
  }

  onBatch(ageMs: number): void {
    const poll = this.#poll!
    poll.firstAgeMs ??= ageMs
    const afterFirstMs = poll.firstAgeMs - ageMs
    this.#storedAtMs = Math.min(poll.startMs - ageMs, (poll.notifiedAtMs ?? Infinity) + afterFirstMs)
    this.#check()
  }

  onPolled(): void {
    this.#storedAtMs = undefined
    this.#check()
  }

  /** A failed poll is reported as an interruption, and not as lag. */
  onInterrupted(): void {
    this.#notifiedAtMs = undefined
    this.onPolled()
  }

  onCall(): void {
    this.#calledAtMs = this.#clock.nowMs()
    this.#schedule()
  }

  onReturn(): void {
    this.#calledAtMs = undefined
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** `Infinity` while nothing waits. */
  get #waitingSinceMs(): number {
    return Math.min(
      this.#storedAtMs ?? Infinity,
      this.#notifiedAtMs ?? Infinity,
      this.#calledAtMs ?? Infinity,
    )
  }

  #check(): void {
    if (this.#isClosed) return
    const [nowMs, { limitMs, onChange }, last] = [this.#clock.nowMs(), this.#options, this.#report]
    const lagMs = nowMs - this.#waitingSinceMs
    const isStuck = nowMs - (this.#calledAtMs ?? nowMs) >= limitMs
    // Recovery needs half of the limit, so that a lag near the limit does not flap.
    const isLagging = lagMs >= (last === undefined ? limitMs : limitMs / 2)
    this.#report = isLagging ? { lagMs: Math.ceil(lagMs), isStuck } : undefined
    if (this.#report?.isStuck !== last?.isStuck) {
      onChange(this.#report)
      if (last === undefined || !isLagging) void this.#publish()
    }
    this.#schedule()
  }

  /** One timer serves many messages, because it is not cancelled when the subscriber becomes idle. */
  #schedule(): void {
    if (this.#timer !== undefined || this.#isClosed) return
    const { limitMs, reportDelayMs } = this.#options
    const dueInMs = this.#waitingSinceMs + limitMs - this.#clock.nowMs()
    if (dueInMs === Infinity && this.#report === undefined) return
    const onTimer = (): void => {
      this.#timer = undefined
      this.#check()
      if (this.#report !== undefined) void this.#publish()
    }
    // A later batch may turn out to be older, so the timer never waits for the whole limit.
    const delayMs = Math.min(this.#report === undefined ? Math.max(dueInMs, 1) : Infinity, reportDelayMs())
    this.#timer = this.#clock.setTimer(delayMs, onTimer, { unref: true })
  }

  /** Keeps one write in flight, and never leaves a report behind after the recovery. */
  async #publish(): Promise<void> {
    if (this.#isPublishing) return
    this.#isPublishing = true
    const report = this.#report
    await this.#options.publish(report)
    this.#isPublishing = false
    if (report !== undefined && this.#report === undefined) await this.#publish()
  }
}
