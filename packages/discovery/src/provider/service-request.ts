// One HTTP request to one instance, and the rules that say whether it may be sent again.

import { types } from 'node:util'
import {
  formatEndpoint,
  TimeoutError,
  UsageError,
  type Clock,
  type Endpoint,
  type Timer,
} from '@conclave/core'
import { isFailureToConnect } from '../fetch-failure.ts'
import type { ServiceInstance } from '../service-instance.ts'
import { followWeakly } from './weak-follower.ts'

/** The options of `fetch`, and how to choose an instance and when to try another. */
export interface ServiceRequestInit extends RequestInit {
  /** The routing key for `consistentHash`. */
  readonly key?: string | undefined
  /**
   * Whether the service may get the request twice. Default: `true` for GET, HEAD, OPTIONS, TRACE, PUT and
   * DELETE, and for requests with the header `Idempotency-Key`.
   */
  readonly isIdempotent?: boolean | undefined
  /** How long one instance may take until its response begins, in milliseconds. Default: no limit. */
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

/** `wasSent`: the instance may have processed the request. */
export type Attempt =
  | { readonly response: Response; readonly wasSent: true; readonly error?: undefined }
  | { readonly response?: undefined; readonly wasSent: boolean; readonly error: unknown }

/** Limits the extra load that retries put on a failing service. Refused connections do not count. */
const MAX_ATTEMPTS = 3

/** See RFC 9110, section 9.2.2. */
const IDEMPOTENT_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE'])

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
  #deliveries = 0

  /** Throws `UsageError`. */
  constructor(transport: Transport, path: string, given: ServiceRequestInit, deadline?: AbortSignal) {
    if (typeof path !== 'string' || !path.startsWith('/'))
      throw new UsageError(`the path ${JSON.stringify(path)} must begin with a slash`)
    const { key, isIdempotent = isIdempotentByItself(given), attemptTimeoutMs, ...init } = given
    // After a redirect, a refused connection no longer proves that nothing was done.
    if (!isIdempotent) init.redirect ??= 'manual'
    this.key = key
    this.#caller = init.signal ? followWeakly(init.signal) : undefined
    this.signal = deadline === undefined ? this.#caller?.signal : either(deadline, this.#caller?.signal)
    this.isStream = typeof init.body === 'object' && init.body !== null && Symbol.asyncIterator in init.body
    this.#isIdempotent = isIdempotent
    this.#transport = transport
    this.#path = path
    this.#init = init
    this.#attemptTimeoutMs = attemptTimeoutMs
  }

  /** How many attempts an instance may have processed. */
  get deliveries(): number {
    return this.#deliveries
  }

  /** Whether a further attempt is safe, and within the limit. */
  get mayRepeat(): boolean {
    return !this.isStream && this.#deliveries < (this.#isIdempotent ? MAX_ATTEMPTS : 1)
  }

  /** The instance has answered that it did not process the last attempt. */
  onDeclined(): void {
    this.#deliveries--
  }

  /**
   * Rejects only if the instance is not to blame. A request that is safe to repeat stops waiting for its response once
   * `isLost` holds.
   */
  async send(address: Address, isLost: () => boolean): Promise<Attempt> {
    this.#deliveries++
    this.#transport.observer?.onCall(address)
    try {
      const response = await this.#fetch(urlOf(address, this.#path), isLost)
      this.#transport.observer?.onResponse(address, response)
      return { response, wasSent: true }
    } catch (error) {
      if (isEndedByCaller(error, this.signal)) throw error
      const wasSent = !isFailureToConnect(error) || this.#init.redirect === 'follow'
      if (!wasSent) this.#deliveries--
      return { error, wasSent }
    }
  }

  async #fetch(url: string, isLost: () => boolean): Promise<Response> {
    const { clock, fetch } = this.#transport
    const timeoutMs = this.#attemptTimeoutMs
    const giveUp = new AbortController()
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
      timeout = clock.setTimer(timeoutMs, () =>
        giveUp.abort(new TimeoutError(`the request to ${url}`, timeoutMs)),
      )
    try {
      const signal = either(giveUp.signal, this.signal)
      const response = await fetch(url, { ...this.#init, signal })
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

/** Whether the caller has given up, or the request is invalid. */
function isEndedByCaller(error: unknown, signal: AbortSignal | undefined): boolean {
  if (signal?.aborted === true) return (signal.reason as Error | undefined)?.name !== 'TimeoutError'
  return types.isNativeError(error) && error.name === 'TypeError' && error.cause === undefined
}

export function endpointOf({ address, port, sslPort }: Address): Endpoint {
  return { host: address, port: sslPort ?? port ?? 80 }
}

function urlOf(address: Address, path: string): string {
  return `${address.sslPort === null ? 'http' : 'https'}://${formatEndpoint(endpointOf(address))}${path}`
}

function isIdempotentByItself({ method = 'GET', headers }: RequestInit): boolean {
  return IDEMPOTENT_METHODS.has(method.toUpperCase()) || new Headers(headers).has('idempotency-key')
}
