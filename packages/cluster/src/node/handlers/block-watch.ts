import type { Clock, Timer } from '@conclave/core'

const TICK_MS = 250
/** A thread without tasks delays none, and each ping wakes two threads. */
const IDLE_TICK_MS = 10_000
/** A thread counts as blocked after it has missed this many ticks. */
const MISSED_TICKS = 2

export interface BlockWatchOptions {
  readonly clock: Clock
  /** Resolves when the watched thread has answered. */
  readonly ping: () => Promise<unknown>
  /** Whether the thread has tasks. Call `wake` when it gets some. */
  readonly isBusy: () => boolean
  /** Called at each tick while the thread is blocked, and with 0 when it answers again. */
  readonly onBlocked: (forMs: number) => void
}

/** Notices that another thread's event loop does not turn. It counts ticks, so a suspension of the whole process does not count. */
export class BlockWatch {
  readonly #options: BlockWatchOptions
  #timer: Timer | undefined
  /** Absent while no ping is open. */
  #missed: number | undefined
  #isResting = false

  constructor(options: BlockWatchOptions) {
    this.#options = options
    this.#tick()
  }

  wake(): void {
    if (this.#isResting) this.#tickIn(TICK_MS)
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#isResting = false
  }

  #tickIn(delayMs: number): void {
    this.#timer?.cancel()
    this.#isResting = delayMs > TICK_MS
    this.#timer = this.#options.clock.setTimer(delayMs, () => this.#tick(), { unref: true })
  }

  #tick(): void {
    const { ping, onBlocked } = this.#options
    this.#tickIn(TICK_MS)
    if (this.#missed === undefined) {
      this.#missed = 0
      ping().then(
        () => this.#onAnswer(),
        () => this.close(),
      )
    } else if (++this.#missed >= MISSED_TICKS) onBlocked(this.#missed * TICK_MS)
  }

  #onAnswer(): void {
    const wasBlocked = this.#missed! >= MISSED_TICKS
    this.#missed = undefined
    if (wasBlocked) this.#options.onBlocked(0)
    else if (this.#timer !== undefined && !this.#options.isBusy()) this.#tickIn(IDLE_TICK_MS)
  }
}
