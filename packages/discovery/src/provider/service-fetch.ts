import { types } from 'node:util'
import { formatEndpoint, TimeoutError, UsageError, type Clock } from '@conclave/core'
import { ServiceUnavailableError } from '../errors.ts'
import { isFailureToConnect, reasonOf } from '../fetch-failure.ts'
import type { ServiceInstance } from '../service-instance.ts'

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

/** The part of a `ServiceProvider` that chooses instances. */
interface Chooser {
  pick(options: {
    readonly key: string | undefined
    readonly except: ReadonlySet<string>
  }): ServiceInstance | undefined
  reportSuccess(instance: ServiceInstance): void
  reportFailure(instance: ServiceInstance): void
}

export interface RequestContext {
  readonly serviceName: string
  readonly provider: Chooser
  readonly clock: Clock
  readonly fetch: typeof fetch
}

/** Limits the extra load that retries put on a failing service. Refused connections do not count. */
const MAX_ATTEMPTS = 3

/** See RFC 9110, section 9.2.2. */
const IDEMPOTENT_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE'])

/** Bad Gateway, Service Unavailable and Gateway Timeout: another instance may do better. */
const FAILURE_STATUSES = new Set([502, 503, 504])

/** Sends a request to an instance. After a failure, retries on other instances as long as a retry is safe. */
export async function fetchFromService(
  context: RequestContext,
  path: string,
  init: ServiceRequestInit,
): Promise<Response> {
  const { serviceName, provider } = context
  if (!path.startsWith('/')) throw new UsageError(`the path ${JSON.stringify(path)} must begin with a slash`)
  const { key, isIdempotent = isIdempotentByItself(init), attemptTimeoutMs, ...request } = init
  // After a redirect, a refused connection no longer proves that nothing was done.
  if (!isIdempotent) request.redirect ??= 'manual'
  const tried = new Set<string>()
  let attempts = 0
  let response: Response | undefined
  let cause: unknown
  for (;;) {
    const instance = provider.pick({ key, except: tried })
    if (instance === undefined) break
    tried.add(instance.id)
    await response?.body?.cancel()
    response = undefined
    let wasSent = true
    try {
      response = await attempt(context, urlOf(instance, path), request, attemptTimeoutMs)
      if (!FAILURE_STATUSES.has(response.status)) {
        provider.reportSuccess(instance)
        return response
      }
    } catch (error) {
      if (isEndedByCaller(error, request.signal)) throw error
      cause = error
      wasSent = !isFailureToConnect(error) || request.redirect === 'follow'
    }
    provider.reportFailure(instance)
    // Do not retry if the caller has aborted.
    request.signal?.throwIfAborted()
    if (wasSent) attempts++
    const mayRepeat = !isStream(request.body) && (isIdempotent || !wasSent)
    if (!mayRepeat || attempts === MAX_ATTEMPTS) break
  }
  if (response !== undefined) return response
  if (tried.size === 0) throw new ServiceUnavailableError(`no instance of ${serviceName} is up`)
  throw new ServiceUnavailableError(`${serviceName} cannot be reached: ${reasonOf(cause)}`, {
    outcome: attempts === 0 ? 'not-applied' : 'unknown',
    cause,
  })
}

/** Whether the instance is not to blame: the caller has given up, or the request is invalid. */
function isEndedByCaller(error: unknown, signal: AbortSignal | null | undefined): boolean {
  if (signal?.aborted === true) return (signal.reason as Error | undefined)?.name !== 'TimeoutError'
  return types.isNativeError(error) && error.name === 'TypeError' && error.cause === undefined
}

async function attempt(
  { clock, fetch }: RequestContext,
  url: string,
  request: RequestInit,
  timeoutMs: number | undefined,
): Promise<Response> {
  if (timeoutMs === undefined) return fetch(url, request)
  const late = new AbortController()
  const timer = clock.setTimer(timeoutMs, () =>
    late.abort(new TimeoutError(`the request to ${url}`, timeoutMs)),
  )
  const signal = AbortSignal.any([late.signal, request.signal ?? late.signal])
  try {
    return await fetch(url, { ...request, signal })
  } finally {
    timer.cancel()
  }
}

function urlOf({ address, port, sslPort }: ServiceInstance, path: string): string {
  const [scheme, usedPort] = sslPort === null ? ['http', port ?? 80] : ['https', sslPort]
  return `${scheme}://${formatEndpoint({ host: address, port: usedPort })}${path}`
}

function isIdempotentByItself({ method = 'GET', headers }: RequestInit): boolean {
  return IDEMPOTENT_METHODS.has(method.toUpperCase()) || new Headers(headers).has('idempotency-key')
}

/** A stream can be sent only once. */
function isStream(body: unknown): boolean {
  return typeof body === 'object' && body !== null && Symbol.asyncIterator in body
}
