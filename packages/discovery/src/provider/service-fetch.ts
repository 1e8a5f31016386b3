import { ServiceUnavailableError } from '../errors.ts'
import { reasonOf } from '../fetch-failure.ts'
import type { ServiceInstance } from '../service-instance.ts'
import type { ServiceRequest } from './service-request.ts'

/** The part of a `ServiceProvider` that chooses instances. */
interface Chooser {
  readonly current: readonly ServiceInstance[]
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
  /** Whether the provider has dropped the instance, although it has announced no departure. */
  readonly isLost: (instance: ServiceInstance) => boolean
}

/** One instance's part of `Service.fetchAll`: a response with any status, or the reason why there is none. */
export type InstanceResponse = { readonly instance: ServiceInstance } & (
  | { readonly response: Response; readonly error?: undefined }
  | { readonly response?: undefined; readonly error: ServiceUnavailableError }
)

/** Bad Gateway, Service Unavailable and Gateway Timeout: another instance may do better. */
const FAILURE_STATUSES = new Set([502, 503, 504])

/** Sends a request to an instance. After a failure, retries on other instances as long as a retry is safe. */
export async function fetchFromService(
  { serviceName, provider, isLost }: RequestContext,
  request: ServiceRequest,
): Promise<Response> {
  const tried = new Set<string>()
  // Other libraries announce no departure, so a lost instance may still answer. Without an alternative, the request waits.
  const hasAlternative = (): boolean => request.mayRepeat && provider.current.some(({ id }) => !tried.has(id))
  let response: Response | undefined
  let cause: unknown
  do {
    const instance = provider.pick({ key: request.key, except: tried })
    if (instance === undefined) break
    tried.add(instance.id)
    await response?.body?.cancel()
    const attempt = await request.send(instance, () => isLost(instance) && hasAlternative())
    response = attempt.response
    cause = attempt.error
    if (response !== undefined && !FAILURE_STATUSES.has(response.status)) {
      provider.reportSuccess(instance)
      return response
    }
    provider.reportFailure(instance)
    request.signal?.throwIfAborted()
  } while (request.mayRepeat)
  if (response !== undefined) return response
  if (tried.size === 0) throw new ServiceUnavailableError(`no instance of ${serviceName} is up`)
  throw unreachable(serviceName, cause, request.deliveries > 0)
}

/** Sends a request once to each instance. */
export function fetchFromAll(
  { serviceName, provider, isLost }: RequestContext,
  request: ServiceRequest,
): Promise<InstanceResponse[]> {
  return Promise.all(
    provider.current.map(async (instance): Promise<InstanceResponse> => {
      const { response, error, wasSent } = await request.send(instance, () => isLost(instance))
      if (response !== undefined) return { instance, response }
      provider.reportFailure(instance)
      return { instance, error: unreachable(`the instance ${instance.id} of ${serviceName}`, error, wasSent) }
    }),
  )
}

export function unreachable(what: string, cause: unknown, wasSent: boolean): ServiceUnavailableError {
  return new ServiceUnavailableError(`${what} cannot be reached: ${reasonOf(cause)}`, {
    outcome: wasSent ? 'unknown' : 'not-applied',
    cause,
  })
}
