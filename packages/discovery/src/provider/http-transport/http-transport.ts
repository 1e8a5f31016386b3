// Sends the attempts of a service with `node:http`, which needs far less CPU time than `fetch`. It behaves like `fetch`, so the
// retry rules do not know their transport. `plain-request.ts` selects the requests, `exchange.ts` sends each hop on a connection
// of the pool, and `lazy-response.ts` wraps the result. This file handles the statuses that `fetch` handles itself.

import { hasSubscribers } from 'node:diagnostics_channel'
import type { Clock } from '@conclave/core'
import { causeOf } from '../../fetch-failure.ts'
import { IS_NODE } from '../decoded-headers.ts'
import { fetchTransport, type Flight, type Transport } from '../fetch-transport.ts'
import { clientOf, ConnectionPool } from './connection-pool.ts'
import { exchange } from './exchange.ts'
import { lazyResponse } from './lazy-response.ts'
import { isPlainUrl, plainRequestOf } from './plain-request.ts'
import { nextHop, REDIRECT_STATUSES, type Hop } from './redirects.ts'

export class HttpTransport {
  readonly #clock: Clock
  readonly #pool: ConnectionPool

  constructor(clock: Clock) {
    this.#clock = clock
    this.#pool = new ConnectionPool(clock)
  }

  readonly send: Transport = (address, init, flight) => {
    // The servers of Bun and Deno accept only their own responses, and their `fetch` is already fast.
    const request = IS_NODE && !isOnlyFetchTraced() ? plainRequestOf(init) : undefined
    const url = request && URL.parse(address)
    if (!request || !url || !isPlainUrl(url)) return fetchTransport(address, init, flight)
    return this.#follow({ url, request, redirects: 0, type: 'basic' }, flight)
  }

  close(): void {
    this.#pool.close()
  }

  async #follow(first: Hop, flight: Flight): Promise<Response> {
    try {
      for (let hop = first; ;) {
        const response = await (isPlainUrl(hop.url) ? this.#sendHop(hop, flight) : fetchHop(hop, flight))
        const { redirect } = hop.request
        if (redirect === 'manual' || !REDIRECT_STATUSES.has(response.status)) return response
        const location = response.headers.get('location')
        if (redirect === 'follow' && location === null) return response
        response.body?.cancel().catch(() => {})
        if (redirect === 'error') throw new Error('unexpected redirect')
        hop = nextHop(hop, response.status, location!)
      }
    } catch (cause) {
      flight.cancellation.throwIfAborted()
      throw new TypeError('fetch failed', { cause })
    }
  }

  async #sendHop(hop: Hop, flight: Flight): Promise<Response> {
    let reply = await exchange(this.#pool, this.#clock, hop, flight)
    // Status 421 says that the request was not processed, and the Fetch standard repeats it once.
    if (reply.head.status === 421) {
      reply.body.abort()
      reply = await exchange(this.#pool, this.#clock, hop, flight)
    }
    if (reply.head.status === 407) {
      reply.body.abort()
      throw new Error('proxy authentication required')
    }
    return lazyResponse(reply, hop)
  }
}

/** Leaves a redirect to a doubtful port to `fetch`, which may block it. */
async function fetchHop({ url, request, type }: Hop, flight: Flight): Promise<Response> {
  const init = {
    ...request,
    body: request.body ?? null,
    redirect: 'manual',
    signal: flight.cancellation.signal,
  } as const
  const response = await fetchTransport(url.href, init, flight).catch((error: unknown) => {
    throw causeOf(error)
  })
  return Object.defineProperties(response, { redirected: { value: true }, type: { value: type } })
}

/** Whether a tracer follows `fetch` but not `node:http`. Its context would then miss the other replica. */
function isOnlyFetchTraced(): boolean {
  if (!hasSubscribers('undici:request:create')) return false
  return !('__wrapped' in clientOf('http').request) && !hasSubscribers('http.client.request.created')
}
