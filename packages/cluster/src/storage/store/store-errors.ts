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
