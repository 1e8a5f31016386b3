// One HTTP request to one instance, and the rules that say whether it may be sent again.

import {
  Cancellation,
  ConclaveError,
  followWeakly,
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
import { fetchTransport, type Flight, type Transport } from './fetch-transport.ts'
import { hasHeader, isStream, snapshotContent } from './request-options.ts'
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

export interface Sender {
  readonly clock: Clock
  readonly fetch: typeof fetch
  /** Default: `fetchTransport`. */
  readonly transport?: Transport | undefined
  readonly observer?: CallObserver | undefined
}

/** The time limit of a whole call. Its owner calls `expire`. */
export interface Deadline {
  readonly timeoutMs: number
  /** Whether it also ends the bodies of responses that have arrived. */
  readonly coversBodies?: boolean | undefined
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

/** When an attempt stops waiting for its response. The conditions are polled. */
export interface Patience {
  /** Ends an attempt that has certainly not been sent, and therefore counts as no delivery. */
  readonly endsUnsent?: (() => boolean) | undefined
  /** Ends an attempt of a request that is safe to repeat. */
  readonly endsIdempotent?: (() => boolean) | undefined
  /** Ends an attempt of any other request. Its outcome is then unknown. */
  readonly endsOther?: (() => boolean) | undefined
  /** Ends only an attempt that has certainly not been sent. */
  readonly connectTimeoutMs?: number | undefined
}

/** Limits the extra load that retries put on a failing service. Refused connections do not count. */
const MAX_ATTEMPTS = 3

/** See RFC 9110, section 9.2. */
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE'])
const IDEMPOTENT_METHODS = new Set([...SAFE_METHODS, 'PUT', 'DELETE'])

/** A sent request ends only after two checks in a row, because the news of a graceful departure can follow the removal. */
const LOSS_CHECK_INTERVAL_MS = 250

export class ServiceRequest {
  readonly key: string | undefined
  /** A stream can be sent only once. */
  readonly isStream: boolean
  readonly #caller: Cancellation | undefined
  /** Aborts with the caller's signal, or at the deadline. */
  readonly #call: Cancellation
  readonly #coversBodies: boolean
  readonly #isIdempotent: boolean
  readonly #sender: Sender
  readonly #path: string
  readonly #init: RequestInit
  readonly #attemptTimeoutMs: number | undefined
  /** The longest wait for one response. */
  readonly #limitMs: number | undefined
  readonly #inFlight = new Set<Flight>()
  #lastWire: WireWatch | undefined
  /** The finished attempts that count towards the limit. */
  #counted = 0
  /** Whether an instance may have seen an attempt that does not count. */
  #isInDoubt = false
  /** Whether another attempt would only repeat the work and its failure. */
  #isFutile = false

  /** Takes ownership of `options`, which must come from `membersOf`. Throws `UsageError`. */
  constructor(sender: Sender, path: string, options: ServiceRequestInit, deadline?: Deadline) {
    if (typeof path !== 'string' || !path.startsWith('/'))
      throw new UsageError(`the path ${JSON.stringify(path)} must begin with a slash`)
    snapshotContent(options)
    const { key, isIdempotent = isIdempotentByItself(options), attemptTimeoutMs, ...init } = options
    // A redirect could deliver the request a second time.
    if (!isIdempotent) init.redirect ??= 'manual'
    this.key = key
    this.#caller = init.signal ? followWeakly(init.signal) : undefined
    this.#call = new Cancellation(this.#caller)
    this.#coversBodies = deadline?.coversBodies === true
    this.isStream = isStream(init.body)
    this.#isIdempotent = isIdempotent
    this.#sender = sender
    this.#path = path
    this.#init = init
    this.#attemptTimeoutMs = attemptTimeoutMs
    this.#limitMs = deadline?.timeoutMs ?? attemptTimeoutMs
  }

  /** Aborts with the caller's signal, or at the deadline. It is costly to create, so prefer `throwIfAborted`. */
  get signal(): AbortSignal {
    return this.#call.signal
  }

  /** How many attempts an instance may have processed, or may be processing. */
  get deliveries(): number {
    const open = [...this.#inFlight].filter(({ wire }) => wire.hasStarted !== false)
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
    return this.#caller?.isAborted === true && error === this.#caller.reason
  }

  throwIfAborted(): void {
    this.#call.throwIfAborted()
  }

  /** Ends the call at its deadline. */
  expire(error: TimeoutError): void {
    this.#call.abort(error)
    for (const { cancellation } of this.#inFlight) cancellation.abort(error)
  }

  /** Rejects if the caller has given up, or the request is invalid. */
  async send(address: Address, patience: Patience = {}): Promise<Attempt> {
    this.throwIfAborted()
    const { clock, fetch, transport = fetchTransport, observer } = this.#sender
    const [url, startMs] = [urlOf(address, this.#path), clock.nowMs()]
    const wire = new WireWatch(this.#limitMs)
    const cancellation = new Cancellation(this.#coversBodies ? this.#call : this.#caller)
    const flight = { fetch, wire, cancellation }
    this.#lastWire = wire
    this.#inFlight.add(flight)
    observer?.onCall(address)
    const timers = this.#limit(flight, url, patience.connectTimeoutMs)
    const endsSent = this.#isIdempotent && !this.isStream ? patience.endsIdempotent : patience.endsOther
    if (endsSent ?? patience.endsUnsent)
      timers.push(abortOnLoss(clock, flight, patience.endsUnsent, endsSent))
    try {
      const response = await transport(url, this.#init, flight)
      observer?.onResponse(address, response)
      this.#counted++
      return { response, wasSent: true }
    } catch (error) {
      cancellation.detach()
      return this.#onFailure({
        error,
        url,
        init: this.#init,
        wire,
        isAborted: cancellation.isAborted,
        isStream: this.isStream,
        elapsedMs: clock.nowMs() - startMs,
      })
    } finally {
      for (const timer of timers) timer.cancel()
      this.#inFlight.delete(flight)
    }
  }

  /** Starts the time limits of an attempt. */
  #limit({ wire, cancellation }: Flight, url: string, connectTimeoutMs: number | undefined): Timer[] {
    const { clock } = this.#sender
    const timeoutMs = this.#attemptTimeoutMs
    const timers: Timer[] = []
    if (connectTimeoutMs !== undefined)
      timers.push(
        clock.setTimer(connectTimeoutMs, () => {
          if (wire.hasStarted === false)
            cancellation.abort(new TimeoutError(`connecting to ${url}`, connectTimeoutMs))
        }),
      )
    if (timeoutMs !== undefined)
      timers.push(
        clock.setTimer(timeoutMs, () => {
          const outcome = wire.hasStarted === false ? 'not-applied' : 'unknown'
          cancellation.abort(new TimeoutError(`the request to ${url}`, timeoutMs, outcome))
        }),
      )
    return timers
  }

  #onFailure(failure: FailedFetch): Attempt {
    const { error } = failure
    const [fault, delivery] = [faultOf(failure), deliveryOf(failure)]
    if (delivery === 'possible') this.#counted++
    this.#isInDoubt ||= delivery === 'unlikely'
    this.#isFutile ||= fault === 'response' || fault === 'limit'
    if (isCancelled(this.#call)) throw error
    if (fault === 'request') throw invalidRequest(error, this.#counted > 0)
    return { error, fault, wasSent: delivery !== 'none' }
  }

  /** Whether the redirects of the last attempt came without effect. A 303 follows a request that was processed. */
  #wasOnlyForwarded(): boolean {
    const redirects = this.#lastWire?.statuses.slice(0, -1) ?? []
    if (this.#isIdempotent && this.isSafe) return true
    return redirects.length > 0 && redirects.every(status => status === 307 || status === 308)
  }
}

function abortOnLoss(
  clock: Clock,
  { wire, cancellation }: Flight,
  endsUnsent: (() => boolean) | undefined,
  endsSent: (() => boolean) | undefined,
): Timer {
  let wasLost = false
  const check = (): void => {
    const isLostNow = endsSent?.() === true
    if (wire.hasStarted === false && endsUnsent?.() === true)
      cancellation.abort(new Error('the instance was given up before it accepted the connection'))
    else if (wasLost && isLostNow) cancellation.abort(new Error('the instance was lost before it answered'))
    else timer = clock.setTimer(LOSS_CHECK_INTERVAL_MS, check)
    wasLost = isLostNow
  }
  let timer = clock.setTimer(LOSS_CHECK_INTERVAL_MS, check)
  return { cancel: () => timer.cancel() }
}

/** A timeout is no cancellation, because it counts against the instance. */
function isCancelled({ isAborted, reason }: Cancellation): boolean {
  return isAborted && (reason as Error | undefined)?.name !== 'TimeoutError'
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
  return IDEMPOTENT_METHODS.has(methodOf(init)) || hasHeader(init.headers, 'idempotency-key')
}
