import type { Clock } from '@conclave/core'

/** How long a result is cached. */
const FRESH_MS = 1_000

/** Shares an expensive result between all requests within a second. */
export class Shared<Result> {
  readonly #clock: Clock
  readonly #read: () => Promise<Result>
  #result: Promise<Result> | undefined
  #untilMs = -Infinity

  constructor(clock: Clock, read: () => Promise<Result>) {
    this.#clock = clock
    this.#read = read
  }

  get(): Promise<Result> {
    if (this.#result !== undefined && this.#clock.nowMs() < this.#untilMs) return this.#result
    // Concurrent requests share the read in flight.
    this.#untilMs = Infinity
    const result = this.#read()
    const onEnd = (): void => void (this.#untilMs = this.#clock.nowMs() + FRESH_MS)
    result.then(onEnd, () => (this.#untilMs = -Infinity))
    this.#result = result
    return result
  }
}
