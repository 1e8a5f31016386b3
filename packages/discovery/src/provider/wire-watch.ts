// The `fetch` of Node.js hides how far a failed request came, and it has a time limit that no standard option changes.
// Its `dispatcher` option gives access to both. This dispatcher only observes, and leaves the work to the one that `fetch` would use.

type Callback = (...parameters: unknown[]) => unknown
type Handler = Record<string, Callback | undefined>

interface Dispatcher {
  readonly isMockActive?: boolean | undefined
  dispatch(options: object, handler: Handler): boolean
}

/** Undici waits 300 s for the headers of a response, and between the parts of its body. Its timers are exact to a second. */
const DEFAULT_PAUSE_LIMIT_MS = 300_000
export const UNDICI_LIMIT_MS: number = DEFAULT_PAUSE_LIMIT_MS - 1_000

/** Longer delays overflow the timers of Node.js. */
const MAX_DELAY_MS = 2 ** 31 - 1

/** All copies of undici share their default dispatcher under these names. Version 8 has renamed the callbacks of a handler. */
const PROTOCOLS = {
  current: { key: Symbol.for('undici.globalDispatcher.2'), start: 'onRequestStart', head: 'onResponseStart' },
  legacy: { key: Symbol.for('undici.globalDispatcher.1'), start: 'onConnect', head: 'onHeaders' },
}

/** Observes one attempt, including its redirects. Another transport than `fetch` calls the `on` methods itself. */
export class WireWatch {
  /** The status of each response. */
  readonly statuses: number[] = []
  readonly #limitMs: number | undefined
  #own: Dispatcher | undefined
  #isAttached = false
  #dispatches = 0
  #hasStarted = false
  #isMocked = false

  /** `limitMs` is how long the caller wants to wait for the response. */
  constructor(limitMs: number | undefined) {
    this.#limitMs = limitMs
  }

  /** Whether `fetch` was offered this dispatcher. Another runtime or a wrapper may still ignore it. */
  get isAttached(): boolean {
    return this.#isAttached
  }

  /** Whether a connection was ready for the request, or `undefined` if this dispatcher cannot tell. */
  get hasStarted(): boolean | undefined {
    if (this.#hasStarted) return true
    return this.#dispatches === 0 || this.#isMocked ? undefined : false
  }

  /** Whether each request has got a response. */
  get isAnswered(): boolean {
    return this.#dispatches > 0 && this.statuses.length >= this.#dispatches
  }

  /** `fetch` asks this to choose the form of the body. */
  get isMockActive(): boolean {
    return (this.#own ?? anyGlobalDispatcher())?.isMockActive === true
  }

  /** How long a response body may pause. It outlasts the caller's limit, because with HTTP/2 it also covers the wait for the headers. */
  get pauseLimitMs(): number {
    return this.#exceedsDefault ? Math.ceil(this.#limitMs!) + 2_000 : DEFAULT_PAUSE_LIMIT_MS
  }

  onDispatch(): void {
    this.#dispatches++
  }

  /** A connection is ready for the request. */
  onStart(): void {
    this.#hasStarted = true
  }

  onStatus(status: number): void {
    if (status >= 200) this.statuses.push(status)
  }

  /**
   * Adds this dispatcher to the options. A wrapper of `fetch` may bring a dispatcher of its own, which must win. So a copy
   * of the options omits this one, and a custom `fetch` gets it only if it needs the longer limit.
   */
  attachTo(init: RequestInit, isCustomFetch: boolean): RequestInit {
    const own = init.dispatcher as Dispatcher | undefined
    if (isCustomFetch && !this.#exceedsDefault) return init
    if (typeof (own ?? anyGlobalDispatcher())?.dispatch !== 'function') return init
    this.#own = own
    this.#isAttached = true
    const property = { value: this, enumerable: own !== undefined, writable: true, configurable: true }
    return Object.defineProperty(init, 'dispatcher', property)
  }

  dispatch(options: object, handler: Handler): boolean {
    const { current, legacy } = PROTOCOLS
    const protocol = legacy.start in handler ? legacy : current
    const dispatcher = this.#own ?? globalDispatcher(protocol.key) ?? anyGlobalDispatcher()!
    const observing = derive(handler)
    observing[protocol.start] = (...parameters) => {
      this.onStart()
      return handler[protocol.start]?.apply(observing, parameters)
    }
    observing[protocol.head] = (...parameters) => {
      this.onStatus(parameters[protocol === legacy ? 0 : 1] as number)
      return handler[protocol.head]?.apply(observing, parameters)
    }
    this.#isMocked = this.isMockActive
    this.onDispatch()
    return dispatcher.dispatch(this.#exceedsDefault ? this.#withLongLimits(options) : options, observing)
  }

  /** Shorter limits leave the dispatcher's own settings in force. */
  get #exceedsDefault(): boolean {
    return this.#limitMs !== undefined && this.#limitMs >= UNDICI_LIMIT_MS
  }

  /** 0 means no limit. */
  #withLongLimits(options: object): object {
    const pauseMs = this.pauseLimitMs
    return { ...options, headersTimeout: 0, bodyTimeout: pauseMs > MAX_DELAY_MS ? 0 : pauseMs }
  }
}

/** `fetch` passes a new object literal each time. A copy is much cheaper than making that literal a prototype. */
function derive(handler: Handler): Handler {
  return Object.getPrototypeOf(handler) === Object.prototype
    ? { ...handler }
    : (Object.create(handler) as Handler)
}

/** Returns `undefined` in other runtimes, and in the sandbox of Jest. */
function anyGlobalDispatcher(): Dispatcher | undefined {
  // Node.js loads undici at the first use of one of its classes.
  void Headers.name
  return globalDispatcher(PROTOCOLS.current.key) ?? globalDispatcher(PROTOCOLS.legacy.key)
}

function globalDispatcher(key: symbol): Dispatcher | undefined {
  return (globalThis as Record<symbol, Dispatcher | undefined>)[key]
}
