import { deferred, orAborted, type Clock, type Timer } from '@conclave/core'

const ROUND_INTERVAL_MS = 100

/**
 * Paces the requests that a full hub has refused. With a backoff for each request, thousands of them would upload their inputs
 * again and again. So they leave in rounds, whose size halves after a refusal and doubles otherwise.
 */
export class ResendQueue {
  readonly #clock: Clock
  readonly #waiting = new Set<() => void>()
  #timer: Timer | undefined
  #roundSize = 1
  #wasRefused = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call this after each refusal. Resolves when the request may be sent again. */
  async wait(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = deferred()
    this.#wasRefused = true
    this.#waiting.add(resolve)
    this.#planRound()
    try {
      await orAborted(promise, signal)
    } finally {
      this.#waiting.delete(resolve)
      if (this.#waiting.size === 0) {
        this.#timer?.cancel()
        this.#timer = undefined
      }
    }
  }

  #planRound(): void {
    this.#timer ??= this.#clock.setTimer(ROUND_INTERVAL_MS, () => this.#releaseRound())
  }

  #releaseRound(): void {
    const size = this.#wasRefused ? Math.ceil(this.#roundSize / 2) : this.#roundSize * 2
    this.#roundSize = Math.min(size, this.#waiting.size)
    this.#wasRefused = false
    for (const release of [...this.#waiting].slice(0, size)) release()
    this.#timer = undefined
    this.#planRound()
  }
}
