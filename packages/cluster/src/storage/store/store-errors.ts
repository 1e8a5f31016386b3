import { codeOf, ConclaveError, messageOf } from '@conclave/core'

/** The place answers, but is not the cluster's store. */
export function storeNotFound(location: string, cause?: unknown): ConclaveError {
  const message = `${location} is missing or empty on this host, so it is not the cluster's store`
  return new ConclaveError(message, { code: 'STORE_NOT_FOUND', cause })
}

export function isStoreNotFound(error: unknown): boolean {
  return codeOf(error) === 'STORE_NOT_FOUND'
}

export function storeUnusable(url: string, cause: unknown): ConclaveError {
  const message = `the store ${url} cannot be used: ${messageOf(cause)}`
  return new ConclaveError(message, { code: 'STORE_UNUSABLE', retryable: true, cause })
}

/**
 * The request needs the cluster's store, which has not answered the leader in time. Nothing is lost.
 * Three hubs without a store throw it if fewer than two of them can keep a large value.
 */
export class StoreUnavailableError extends ConclaveError {
  override readonly name = 'StoreUnavailableError'
  /** What the leader has seen of the store. */
  readonly reason: string
  constructor(reason: string) {
    super(`the cluster's store does not answer: ${reason}`, { code: 'STORE_UNAVAILABLE', retryable: true })
    this.reason = reason
  }
}
