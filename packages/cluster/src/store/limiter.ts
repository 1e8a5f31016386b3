import { deferred, orAborted } from '@conclave/core'

/** Runs a limited number of requests at a time, in the order of their calls. */
export class Limiter {
  readonly #waiting = new Set<() => void>()
  #free: number

  constructor(maxInFlight: number) {
    this.#free = maxInFlight
  }

  /** An aborted request keeps its turn until it has really ended. */
  async run<T>(signal: AbortSignal, request: () => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    if (this.#free > 0) this.#free--
    else {
      const { promise, resolve } = deferred()
      this.#waiting.add(resolve)
      await orAborted(promise, signal).catch((error: unknown) => {
        if (!this.#waiting.delete(resolve)) this.#passTurn()
        throw error
      })
    }
    return orAborted(request().finally(this.#passTurn), signal)
  }

  readonly #passTurn = (): void => {
    const [next] = this.#waiting
    if (next === undefined) return void this.#free++
    this.#waiting.delete(next)
    next()
  }
}
