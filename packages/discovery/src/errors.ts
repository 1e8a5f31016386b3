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
