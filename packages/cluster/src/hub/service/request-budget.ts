import { Limiter } from '../../storage/store/limiter.ts'
import { OverloadedError } from '../../base/tasks/overloaded-error.ts'

/** Requests up to this size need no budget, because the limit on a tunnel's streams bounds them. */
const SMALL_BYTES = 4 * 1024
/**
 * Up to this size, a request is in the hub's memory before it is admitted. A stream sends this much without
 * asking.
 */
const WINDOW_BYTES = 256 * 1024
/** Each holds one window. */
const MAX_WAITING = 200

/**
 * Bounds the requests in a hub's memory, above all the inputs of calls. A request counts until it is answered. Large requests
 * wait in their applications, and have a budget of their own, so that they hold up no others.
 */
export class RequestBudget {
  readonly #maxBytes: number
  readonly #large: Limiter
  readonly #results: Limiter
  #mediumBytes = 0
  #waiting = 0

  /** Medium requests, large requests and large results each get `maxBytes`. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
    this.#large = new Limiter(maxBytes)
    this.#results = new Limiter(maxBytes)
  }

  /** Resolves when the large result of a call has room, or `signal` has aborted. The result counts until `signal` aborts. */
  async admitResult(bytes: number, signal: AbortSignal): Promise<void> {
    const turn = await this.#results.enter(bytes, signal).catch(() => undefined)
    const end = (): void => turn?.[Symbol.dispose]()
    if (signal.aborted) end()
    else signal.addEventListener('abort', end, { once: true })
  }

  /** Returns `undefined` for a request that does not count. Rejects with `OverloadedError`. Dispose of the result once. */
  admit(bytes: number, signal: AbortSignal): Promise<Disposable> | undefined {
    if (bytes <= SMALL_BYTES) return undefined
    const isLarge = bytes > WINDOW_BYTES
    if (isLarge ? this.#waiting >= MAX_WAITING : this.#mediumBytes + bytes > this.#maxBytes)
      return Promise.reject(new OverloadedError('for its memory, the hub has'))
    if (isLarge) {
      this.#waiting++
      return this.#large.enter(bytes, signal).finally(() => this.#waiting--)
    }
    this.#mediumBytes += bytes
    return Promise.resolve({ [Symbol.dispose]: () => void (this.#mediumBytes -= bytes) })
  }
}
