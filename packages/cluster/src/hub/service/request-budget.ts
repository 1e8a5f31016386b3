import { Limiter } from '../../storage/store/limiter.ts'
import { budgetRefusal } from '../protocol/budget-refusal.ts'

/** Requests up to this size need no budget, because the limit on a tunnel's streams bounds them. */
const SMALL_BYTES = 4 * 1024
/**
 * Up to this size, a request is in the hub's memory before it is admitted. A stream sends this much without
 * asking.
 */
const WINDOW_BYTES = 256 * 1024
/** Each waiting request holds at most one window. Further requests are refused, and their applications send them again. */
const MAX_WAITING = 200

/**
 * Bounds the requests in a hub's memory, above all the inputs of calls. A request counts until it is answered. Large requests
 * wait in their applications, and have a budget of their own, so that they hold up no others.
 */
export class RequestBudget {
  readonly #medium: Limiter
  readonly #large: Limiter
  readonly #results: Limiter
  #waiting = 0

  /** Medium requests, large requests and large results each get `maxBytes`. */
  constructor(maxBytes: number) {
    this.#medium = new Limiter(maxBytes)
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

  /** Returns `undefined` for a request that does not count. Rejects with `budgetRefusal`. Dispose of the result once. */
  admit(bytes: number, asker: { readonly signal: AbortSignal }): Promise<Disposable> | undefined {
    if (bytes <= SMALL_BYTES) return undefined
    // The signal may be created only now.
    const { signal } = asker
    const limiter = bytes > WINDOW_BYTES ? this.#large : this.#medium
    if (limiter.hasRoom(bytes)) return limiter.enter(bytes, signal)
    if (this.#waiting >= MAX_WAITING) return Promise.reject(budgetRefusal())
    this.#waiting++
    return limiter.enter(bytes, signal).finally(() => this.#waiting--)
  }
}
