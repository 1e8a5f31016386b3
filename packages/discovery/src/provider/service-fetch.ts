import { ServiceUnavailableError } from '../errors.ts'
import { isMalformedResponse, reasonOf } from '../fetch-failure.ts'
import type { ServiceInstance } from '../service-instance.ts'
import type { Fault } from './failure-rules.ts'
import type { Attempt, ServiceRequest } from './service-request.ts'

/** The part of a `ServiceProvider` that chooses instances. */
interface Chooser {
  readonly current: readonly ServiceInstance[]
  reportSuccess(instance: ServiceInstance): void
  reportFailure(instance: ServiceInstance): void
}

export interface RequestContext {
  readonly serviceName: string
  readonly provider: Chooser
  /** Like `ServiceProvider.pick`, but returns the provider's own record, which must not reach the program. */
  readonly pick: (key: string | undefined, except: ReadonlySet<string>) => ServiceInstance | undefined
  /** Whether the provider has dropped the instance, although it has announced no departure. */
  readonly isLost: (instance: ServiceInstance) => boolean
  /** The listed instances, whatever their tags and status. */
  readonly known: () => readonly ServiceInstance[]
  /** Whether the instance has announced its departure, or the provider does not follow the departures. */
  readonly mayHaveDeparted: (instance: ServiceInstance) => boolean
  /** Whether any instance is ready, even if the provider's tags exclude it. */
  readonly hasReadyInstance: () => boolean
  /** See `FailureMemory.holdTrial`. */
  readonly holdTrial: (instance: ServiceInstance) => (() => void) | undefined
  /** Like `reportFailure`, for an attempt without a response. */
  readonly reportUnresponsive: (instance: ServiceInstance, error: unknown) => void
  readonly reportUnreachable: (instance: ServiceInstance) => void
  /**
   * The returned function tells whether a probe or another request has found the instance unreachable meanwhile. Without a hub, nothing else
   * shows that an open connection leads to a dead machine.
   */
  readonly watchUnreachable: (instance: ServiceInstance) => () => boolean
  /** Whether the witness of this machine cannot connect to the instance. */
  readonly isBlocked?: ((instance: ServiceInstance) => boolean) | undefined
}

/** One instance's part of `Service.fetchAll`: a response with any status, or the reason why there is none. */
export type InstanceResponse = { readonly instance: ServiceInstance } & (
  | { readonly response: Response; readonly error?: undefined }
  | { readonly response?: undefined; readonly error: ServiceUnavailableError }
)

/** Bad Gateway, Service Unavailable and Gateway Timeout: another instance may do better. */
const FAILURE_STATUSES = new Set([502, 503, 504])

/** How long a trial, or a call to a blocked instance, waits for its connection instead of the 10 s of Node.js. It allows for one lost SYN. */
const TRIAL_CONNECT_TIMEOUT_MS = 1_500

/** Sends a request to an instance. After a failure, retries on other instances as long as a retry is safe. */
export async function fetchFromService(context: RequestContext, request: ServiceRequest): Promise<Response> {
  const { serviceName, provider, pick, isLost, holdTrial, reportUnresponsive, watchUnreachable } = context
  const tried = new Set<string>()
  // Other libraries announce no departure, so a lost instance may still answer. Without an alternative, the request waits.
  const hasAlternative = (): boolean => request.mayRepeat && provider.current.some(({ id }) => !tried.has(id))
  let attempt: Attempt | undefined
  request.throwIfAborted()
  do {
    const instance = pick(request.key, tried)
    if (instance === undefined) break
    tried.add(instance.id)
    attempt?.response?.body?.cancel().catch(() => {})
    const isUnreachable = watchUnreachable(instance)
    const isBlocked = (): boolean => context.isBlocked?.(instance) === true
    const isGone = (): boolean => isLost(instance) || isUnreachable()
    const endTrial = holdTrial(instance)
    const isDoubtful = endTrial !== undefined || isBlocked()
    const connectTimeoutMs = isDoubtful && hasAlternative() ? TRIAL_CONNECT_TIMEOUT_MS : undefined
    try {
      attempt = await request.send(instance, {
        endsUnsent: () => isGone() && hasAlternative(),
        endsIdempotent: () => (isGone() || isBlocked()) && hasAlternative(),
        connectTimeoutMs,
      })
    } finally {
      endTrial?.()
    }
    const { response, fault } = attempt
    if (response !== undefined && !FAILURE_STATUSES.has(response.status)) {
      provider.reportSuccess(instance)
      return response
    }
    if (response !== undefined) provider.reportFailure(instance)
    else if (fault !== 'response') reportUnresponsive(instance, attempt.error)
    request.throwIfAborted()
  } while (request.mayRepeat)
  if (attempt === undefined) throw new ServiceUnavailableError(`no instance of ${serviceName} is up`)
  if (attempt.response !== undefined) return attempt.response
  throw failureOf(serviceName, attempt, request.deliveries > 0)
}

/** Sends a request once to each instance. */
export function fetchFromAll(
  { serviceName, isLost, isBlocked, reportUnresponsive }: RequestContext,
  request: ServiceRequest,
  instances: readonly ServiceInstance[],
): Promise<InstanceResponse[]> {
  return Promise.all(
    instances.map(async (instance): Promise<InstanceResponse> => {
      const connectTimeoutMs = isBlocked?.(instance) ? TRIAL_CONNECT_TIMEOUT_MS : undefined
      const attempt = await request.send(instance, {
        endsIdempotent: () => isLost(instance),
        connectTimeoutMs,
      })
      if (attempt.response !== undefined) return { instance, response: attempt.response }
      if (attempt.fault !== 'response') reportUnresponsive(instance, attempt.error)
      const what = `the instance ${instance.id} of ${serviceName}`
      return { instance, error: failureOf(what, attempt, attempt.wasSent) }
    }),
  )
}

interface Failure {
  readonly error: unknown
  readonly fault: Fault
}

/** `wasSent` covers all attempts of the call. */
export function failureOf(what: string, failure: Failure, wasSent: boolean): ServiceUnavailableError {
  return new ServiceUnavailableError(describeFailure(what, failure), {
    outcome: wasSent ? 'unknown' : 'not-applied',
    cause: failure.error,
  })
}

export function describeFailure(what: string, { error, fault }: Failure): string {
  const reason = reasonOf(error)
  if (fault === 'address') return `fetch refuses to call ${what}: ${reason}`
  if (fault === 'response') return `${what} has answered, but fetch rejects the response: ${reason}`
  if (fault === 'limit')
    return `${what} has not answered within the time limit of fetch: raise attemptTimeoutMs, or the headersTimeout of a custom fetch`
  if (isMalformedResponse(error)) return `${what} has answered with malformed HTTP: ${reason}`
  return `${what} cannot be reached: ${reason}`
}
