import { deferred, orAborted } from '@conclave/core'

/** Runs requests in the order of their calls, and limits their weight in flight. By default, each weighs 1. */
export class Limiter {
  readonly #maxWeight: number
  /** Maps the function that starts each waiting request to the request's weight. */
  readonly #waiting = new Map<() => void, number>()
  #weight = 0

  constructor(maxWeight: number) {
    this.#maxWeight = maxWeight
  }

  /** An abort rejects at once, but a running request counts towards the limit until it has ended. */
  async run<T>(signal: AbortSignal, request: () => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    if (!this.#take(1)) await this.#wait(1, signal)
    return orAborted(
      request().finally(() => this.#release(1)),
      signal,
    )
  }

  /** Resolves when `weight` fits. Dispose of the result once, to free the weight. A weight above the limit runs alone. */
  async enter(weight: number, signal: AbortSignal): Promise<Disposable> {
    signal.throwIfAborted()
    if (!this.#take(weight)) await this.#wait(weight, signal)
    return { [Symbol.dispose]: () => this.#release(weight) }
  }

  /** Whether a request of this weight would start at once. */
  hasRoom(weight: number): boolean {
    return this.#waiting.size === 0 && this.#fits(weight)
  }

  #take(weight: number): boolean {
    if (!this.hasRoom(weight)) return false
    this.#weight += weight
    return true
  }

  #wait(weight: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = deferred()
    this.#waiting.set(resolve, weight)
    return orAborted(promise, signal).catch((error: unknown) => {
      this.#release(this.#waiting.delete(resolve) ? 0 : weight)
      throw error
    })
  }

  #fits(weight: number): boolean {
    return this.#weight === 0 || this.#weight + weight <= this.#maxWeight
  }

  #release(weight: number): void {
    this.#weight -= weight
    for (const [start, next] of this.#waiting) {
      if (!this.#fits(next)) return
      this.#waiting.delete(start)
      this.#weight += next
      start()
    }
  }
}
