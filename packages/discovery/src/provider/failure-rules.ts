// What a rejection of `fetch` says about the request, and about the instance.

import { types } from 'node:util'
import { codeOf } from '@conclave/core'
import { causeOf, isBlockedPort, isFailureToConnect, isHeaderOverflow } from '../fetch-failure.ts'
import { UNDICI_LIMIT_MS, type WireWatch } from './wire-watch.ts'

/**
 * - `request`: the caller's options or body are at fault, so every instance would fail.
 * - `address`: `fetch` refuses this instance's address or certificate, and will do so again.
 * - `response`: the instance has answered, but `fetch` rejects the response.
 * - `limit`: `fetch` has given up at its default time limit, while the instance may still be working.
 * - `connection`: the instance is unreachable, has hung up, or was given up.
 */
export type Fault = 'request' | 'address' | 'response' | 'limit' | 'connection'

/** `unlikely`: the connection was refused, but an unseen redirect may have come first. */
export type Delivery = 'none' | 'unlikely' | 'possible'

export interface FailedFetch {
  readonly error: unknown
  readonly url: string
  readonly init: RequestInit
  readonly wire: Pick<WireWatch, 'hasStarted' | 'isAnswered' | 'isAttached'>
  readonly isAborted: boolean
  readonly isStream: boolean
  readonly elapsedMs: number
}

const INVALID_REQUEST_CODES: ReadonlySet<string | undefined> = new Set([
  'UND_ERR_INVALID_ARG',
  'UND_ERR_NOT_SUPPORTED',
  'UND_ERR_REQ_CONTENT_LENGTH_MISMATCH',
])

const CERTIFICATE_CODE = /CERT|^UNABLE_TO_VERIFY/

export function faultOf(failure: FailedFetch): Fault {
  const { error, url, wire } = failure
  const code = codeOf(causeOf(error))
  if (failure.isAborted) return 'connection'
  if (!URL.canParse(url)) return 'address'
  if (wire.isAnswered || isHeaderOverflow(error)) return 'response'
  if (isRefusedOptions(error) || INVALID_REQUEST_CODES.has(code) || hasBrokenBody(failure)) return 'request'
  if (isBlockedPort(error) || CERTIFICATE_CODE.test(code ?? '')) return 'address'
  // A shorter limit is the program's own choice, and works like `attemptTimeoutMs`.
  if (code === 'UND_ERR_HEADERS_TIMEOUT' && failure.elapsedMs >= UNDICI_LIMIT_MS) return 'limit'
  return 'connection'
}

export function deliveryOf({ error, url, init, wire }: FailedFetch): Delivery {
  if (wire.hasStarted !== undefined) return wire.hasStarted ? 'possible' : 'none'
  if (!URL.canParse(url) || (wire.isAttached && isBlockedPort(error))) return 'none'
  if (!isFailureToConnect(error) && !isBlockedPort(error)) return 'possible'
  if (init.redirect === 'manual' || init.redirect === 'error') return 'none'
  return init.redirect === 'follow' || namesOtherServer(error, new URL(url)) ? 'possible' : 'unlikely'
}

/** `fetch` gives a cause only to network errors. */
export function isRefusedOptions(error: unknown): boolean {
  return types.isNativeError(error) && error.name === 'TypeError' && error.cause === undefined
}

/** The errors of sockets all have a code. */
function hasBrokenBody({ error, init, wire, isStream }: FailedFetch): boolean {
  if (!isStream || wire.hasStarted !== true) return false
  const cause = causeOf(error)
  return codeOf(cause) === undefined || (init.body as { readonly errored?: unknown }).errored === cause
}

function namesOtherServer(error: unknown, url: URL): boolean {
  const { port, hostname } = causeOf(error) as { readonly port?: number; readonly hostname?: string }
  if (hostname !== undefined) return hostname !== url.hostname
  return port !== undefined && url.port !== '' && port !== Number(url.port)
}
