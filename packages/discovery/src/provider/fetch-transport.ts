import type { Cancellation } from '@conclave/core'
import { withDecodedHeaders } from './decoded-headers.ts'
import type { WireWatch } from './wire-watch.ts'

/** The state of one attempt that its transport shares. The cancellation also ends the response body. */
export interface Flight {
  /** The program's own function, or the global function at the time of the call. */
  readonly fetch: typeof fetch
  readonly wire: WireWatch
  readonly cancellation: Cancellation
}

/** Sends one attempt. It follows redirects and rejects like `fetch`, and reports its progress to the flight's wire. */
export type Transport = (url: string, init: RequestInit, flight: Flight) => Promise<Response>

/** The link from the caller's signal is weak, and a response body must still obey that signal. */
const cancellationsOfBodies = new WeakMap<object, Cancellation>()

export const fetchTransport: Transport = async (url, init, { fetch, wire, cancellation }) => {
  const options = wire.attachTo({ ...init, signal: cancellation.signal }, fetch !== globalThis.fetch)
  const response = await fetch(url, options)
  if (init.signal) cancellationsOfBodies.set(holderOf(response), cancellation)
  return withDecodedHeaders(response)
}

/** A body can outlive its response. A custom `fetch` may return any kind of body. */
function holderOf(response: Response): object {
  return (typeof response.body === 'object' && response.body) || response
}
