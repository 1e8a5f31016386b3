import { ConclaveError, type Outcome } from '@conclave/core'

/** No instance of a service could answer a request. */
export class ServiceUnavailableError extends ConclaveError {
  override readonly name = 'ServiceUnavailableError'

  constructor(message: string, details: { readonly outcome?: Outcome; readonly cause?: unknown } = {}) {
    super(message, { ...details, code: 'SERVICE_UNAVAILABLE', retryable: true })
  }
}

/** A `DurableRegistry` has no room for another instance, or for a larger one. */
export class RegistryFullError extends ConclaveError {
  override readonly name = 'RegistryFullError'

  constructor(message: string) {
    super(message, { code: 'REGISTRY_FULL', retryable: true })
  }
}

/** Marks a 503 response whose request was not processed, so that `fetchLeader` may repeat even a POST. */
export const NOT_LEADER_HEADER = 'conclave-not-leader'

/**
 * `Service.asLeader` has not called its function, because this process does not lead. Answer the request with `statusCode` and
 * `headers`. The default error handlers of Fastify, Express, Koa and Hono do that. NestJS needs an exception filter.
 */
export class NotLeaderError extends ConclaveError {
  override readonly name = 'NotLeaderError'
  /** The HTTP status of the response. */
  readonly statusCode = 503
  /** The same as `statusCode`. NestJS reads both. */
  readonly status = 503
  /** Marks the error as expected, so that Koa does not log it. */
  readonly expose = true
  /** Tells `fetchLeader` that the request was not processed. */
  readonly headers: Readonly<Record<string, string>>

  constructor(serviceName: string, sender: string = 'true') {
    super(`this process is not the leader of ${serviceName}`, { code: 'NOT_LEADER', retryable: true })
    this.headers = { [NOT_LEADER_HEADER]: sender }
  }

  /** Returns the response for this error. Hono's default error handler calls it. */
  getResponse(): Response {
    return new Response(this.message, { status: this.statusCode, headers: this.headers })
  }
}

/** Returns a copy of the same class, because other calls may share the error. */
export function amended(
  error: ConclaveError,
  changes: { readonly message?: string; readonly outcome?: Outcome },
): ConclaveError {
  const copy = Object.setPrototypeOf(new Error(), Object.getPrototypeOf(error) as object) as ConclaveError
  Object.defineProperties(copy, Object.getOwnPropertyDescriptors(error))
  const stack = error.stack?.replace(error.message, () => changes.message ?? error.message)
  return Object.defineProperty(Object.assign(copy, changes), 'stack', { value: stack, writable: true })
}
