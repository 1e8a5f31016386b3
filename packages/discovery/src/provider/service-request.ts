// One HTTP request to one instance, and the rules that say whether it may be sent again.

import {
  ConclaveError,
  formatEndpoint,
  TimeoutError,
  UsageError,
  type Clock,
  type Endpoint,
  type Timer,
} from '@conclave/core'
import { amended } from '../errors.ts'
import { causeOf, reasonOf } from '../fetch-failure.ts'
import type { ServiceInstance } from '../service-instance.ts'
import { deliveryOf, faultOf, isRefusedOptions, type FailedFetch, type Fault } from './failure-rules.ts'
import { isStream, snapshotOf } from './request-options.ts'
import { followWeakly } from './weak-follower.ts'
import { WireWatch } from './wire-watch.ts'

/** The options of `fetch`, and how to choose an instance and when to try another. */
export interface ServiceRequestInit extends RequestInit {
  /** The routing key for `consistentHash`. */
  readonly key?: string | undefined
  /**
   * Whether the service may get the request twice. Default: `true` for GET, HEAD, OPTIONS, PUT and
   * DELETE, and for requests with the header `Idempotency-Key`.
   */
  readonly isIdempotent?: boolean | undefined
  /**
   * How long one instance may take until its response begins, in milliseconds. Default: a service's `timeoutMs`. A
   * `ServiceProvider` has only the limit of Node.js, which ends the call after 300 s.
   */
  readonly attemptTimeoutMs?: number | undefined
}

export type Address = Pick<ServiceInstance, 'address' | 'port' | 'sslPort'>

/** Learns of each attempt, and of each response. */
export interface CallObserver {
  onCall(address: Address): void
  onResponse(address: Address, response: Response): void
}

export interface Transport {
  readonly clock: Clock
  readonly fetch: typeof fetch
  readonly observer?: CallObserver | undefined
}

/** Ends all attempts of one call. */
export interface Deadline {
  readonly signal: AbortSignal
  readonly timeoutMs: number
}

/** `wasSent`: the instance may have processed the request. */
export type Attempt =
  | {
      readonly response: Response
      readonly wasSent: true
      readonly error?: undefined
      readonly fault?: undefined
    }
  | {
      readonly response?: undefined
      readonly wasSent: boolean
      readonly error: unknown
      readonly fault: Fault
    }

/** Limits the extra load that retries put on a failing service. Refused connections do not count. */
const MAX_ATTEMPTS = 3

/** See RFC 9110, section 9.2. */
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE'])
const IDEMPOTENT_METHODS = new Set([...SAFE_METHODS, 'PUT', 'DELETE'])

/** An instance must be lost at two checks in a row, because the news of a graceful departure can follow the removal. */
const LOSS_CHECK_INTERVAL_MS = 250

/** All links from the caller's signal are weak, and a response body must still obey that signal. */
const signalsOfBodies = new WeakMap<object, unknown>()

export class ServiceRequest {
  readonly key: string | undefined
  /** Aborts with the caller's signal, or at the deadline. */
  readonly signal: AbortSignal | undefined
  /** A stream can be sent only once. */
  readonly isStream: boolean
  readonly #caller: AbortController | undefined
  readonly #isIdempotent: boolean
  readonly #transport: Transport
  readonly #path: string
  readonly #init: RequestInit
  readonly #attemptTimeoutMs: number | undefined
  /** The longest wait for one response. */
  readonly #limitMs: number | undefined
  readonly #inFlight = new Set<WireWatch>()
  #lastWire: WireWatch | undefined
  /** The finished attempts that count towards the limit. */
  #counted = 0
  /** Whether an instance may have seen an attempt that does not count. */
  #isInDoubt = false
  /** Whether another attempt would only repeat the work and its failure. */
  #isFutile = false

  /** Throws `UsageError`. */
  constructor(transport: Transport, path: string, given: ServiceRequestInit, deadline?: Deadline) {
    if (typeof path !== 'string' || !path.startsWith('/'))
      throw new UsageError(`the path ${JSON.stringify(path)} must begin with a slash`)
    const options = snapshotOf(given)
    const { key, isIdempotent = isIdempotentByItself(options), attemptTimeoutMs, ...init } = options
    // A redirect could deliver the request a second time.
    if (!isIdempotent) init.redirect ??= 'manual'
    this.key = key
    this.#caller = init.signal ? followWeakly(init.signal) : undefined
    this.signal =
      deadline === undefined ? this.#caller?.signal : either(deadline.signal, this.#caller?.signal)
    this.isStream = isStream(init.body)
    this.#isIdempotent = isIdempotent
    this.#transport = transport
    this.#path = path
    this.#init = init
    this.#attemptTimeoutMs = attemptTimeoutMs
    this.#limitMs = deadline?.timeoutMs ?? attemptTimeoutMs
  }

  /** How many attempts an instance may have processed, or may be processing. */
  get deliveries(): number {
    const open = [...this.#inFlight].filter(wire => wire.hasStarted !== false)
    return Math.max(this.#counted + open.length, this.#isInDoubt ? 1 : 0)
  }

  /** Whether its method only reads. */
  get isSafe(): boolean {
    return SAFE_METHODS.has(methodOf(this.#init))
  }

  /** Whether a further attempt is safe, and within the limit. */
  get mayRepeat(): boolean {
    return !this.isStream && !this.#isFutile && this.#counted < (this.#isIdempotent ? MAX_ATTEMPTS : 1)
  }

  /**
   * The response to the last attempt says that the instance did not process it. Returns whether the request may be repeated.
   * After a redirect, that response speaks only for the last hop.
   */
  onDeclined(response: Response): boolean {
    this.#isInDoubt ||= response.redirected
    if (!response.redirected || this.#wasOnlyForwarded()) this.#counted--
    return this.mayRepeat
  }

  /** Corrects the `outcome` of an error that knows nothing of earlier attempts. The caller's abort reason stays as it is. */
  withOutcome(error: unknown): unknown {
    const isWrong = error instanceof ConclaveError && error.outcome === 'not-applied' && this.deliveries > 0
    return isWrong && !this.isAbortReason(error) ? amended(error, { outcome: 'unknown' }) : error
  }

  isAbortReason(error: unknown): boolean {
    return this.#caller?.signal.aborted === true && error === this.#caller.signal.reason
  }

  /**
   * Rejects if the caller has given up, or the request is invalid. A request that is safe to repeat stops waiting for its
   * response once `isLost` holds. `connectTimeoutMs` ends only an attempt that has certainly not been sent.
   */
  async send(address: Address, isLost: () => boolean, connectTimeoutMs?: number): Promise<Attempt> {
    this.signal?.throwIfAborted()
    const { clock, observer } = this.#transport
    const [url, startMs] = [urlOf(address, this.#path), clock.nowMs()]
    const wire = new WireWatch(this.#limitMs)
    const giveUp = new AbortController()
    this.#lastWire = wire
    this.#inFlight.add(wire)
    observer?.onCall(address)
    const connecting =
      connectTimeoutMs === undefined
        ? undefined
        : clock.setTimer(connectTimeoutMs, () => {
            if (wire.hasStarted === false)
              giveUp.abort(new TimeoutError(`connecting to ${url}`, connectTimeoutMs))
          })
    try {
      const response = await this.#fetch(url, wire, giveUp, isLost)
      observer?.onResponse(address, response)
      this.#counted++
      return { response, wasSent: true }
    } catch (error) {
      const isAborted = giveUp.signal.aborted || this.signal?.aborted === true
      const elapsedMs = clock.nowMs() - startMs
      return this.#onFailure({
        error,
        url,
        init: this.#init,
        wire,
        isAborted,
        isStream: this.isStream,
        elapsedMs,
      })
    } finally {
      connecting?.cancel()
      this.#inFlight.delete(wire)
    }
  }

  #onFailure(failure: FailedFetch): Attempt {
    const { error } = failure
    const [fault, delivery] = [faultOf(failure), deliveryOf(failure)]
    if (delivery === 'possible') this.#counted++
    this.#isInDoubt ||= delivery === 'unlikely'
    this.#isFutile ||= fault === 'response' || fault === 'limit'
    if (isCancelled(this.signal)) throw error
    if (fault === 'request') throw invalidRequest(error, this.#counted > 0)
    return { error, fault, wasSent: delivery !== 'none' }
  }

  /** Whether the redirects of the last attempt came without effect. A 303 follows a request that was processed. */
  #wasOnlyForwarded(): boolean {
    const redirects = this.#lastWire?.statuses.slice(0, -1) ?? []
    if (this.#isIdempotent && this.isSafe) return true
    return redirects.length > 0 && redirects.every(status => status === 307 || status === 308)
  }

  async #fetch(
    url: string,
    wire: WireWatch,
    giveUp: AbortController,
    isLost: () => boolean,
  ): Promise<Response> {
    const { clock, fetch } = this.#transport
    const timeoutMs = this.#attemptTimeoutMs
    let timeout: Timer | undefined
    let check: Timer | undefined
    const checkSoon = (wasLost: boolean): void => {
      check = clock.setTimer(LOSS_CHECK_INTERVAL_MS, () => {
        const isLostNow = isLost()
        if (wasLost && isLostNow) giveUp.abort(new Error('the instance was lost before it answered'))
        else checkSoon(isLostNow)
      })
    }
    if (this.#isIdempotent && !this.isStream) checkSoon(false)
    if (timeoutMs !== undefined)
      timeout = clock.setTimer(timeoutMs, () => {
        const outcome = wire.hasStarted === false ? 'not-applied' : 'unknown'
        giveUp.abort(new TimeoutError(`the request to ${url}`, timeoutMs, outcome))
      })
    try {
      const signal = either(giveUp.signal, this.signal)
      const response = await fetch(url, wire.attachTo({ ...this.#init, signal }, fetch !== globalThis.fetch))
      signalsOfBodies.set(holderOf(response), [signal, this.signal, this.#caller])
      return response
    } finally {
      timeout?.cancel()
      check?.cancel()
    }
  }
}

/** A body can outlive its response. A custom `fetch` may return any kind of body. */
function holderOf(response: Response): object {
  return (typeof response.body === 'object' && response.body) || response
}

function either(own: AbortSignal, other: AbortSignal | undefined): AbortSignal {
  return other === undefined ? own : AbortSignal.any([own, other])
}

/** A timeout is no cancellation, because it counts against the instance. */
function isCancelled(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true && (signal.reason as Error | undefined)?.name !== 'TimeoutError'
}

/** `fetch` reports some invalid requests only as "fetch failed". The class and the cause stay those of its error. */
function invalidRequest(error: unknown, wasSent: boolean): unknown {
  if (isRefusedOptions(error)) return error
  const invalid = new TypeError(`fetch cannot send the request: ${reasonOf(error)}`, {
    cause: causeOf(error),
  })
  return Object.assign(invalid, { outcome: wasSent ? 'unknown' : 'not-applied' })
}

export function endpointOf({ address, port, sslPort }: Address): Endpoint {
  return { host: address, port: sslPort ?? port ?? 80 }
}

function urlOf(address: Address, path: string): string {
  return `${address.sslPort === null ? 'http' : 'https'}://${formatEndpoint(endpointOf(address))}${path}`
}

function methodOf({ method = 'GET' }: RequestInit): string {
  return method.toUpperCase()
}

function isIdempotentByItself(init: RequestInit): boolean {
  return IDEMPOTENT_METHODS.has(methodOf(init)) || new Headers(init.headers).has('idempotency-key')
}
