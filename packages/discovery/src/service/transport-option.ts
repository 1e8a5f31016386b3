import type { ZooKeeper } from '@conclave/client'
import { UsageError } from '@conclave/core'
import { fetchTransport, type Transport } from '../provider/fetch-transport.ts'
import { HttpTransport } from '../provider/http-transport/http-transport.ts'
import type { ServiceOptions } from './service.ts'

/** The transport's connections close with the client. Throws `UsageError`. */
export function transportOf(zk: ZooKeeper, options: ServiceOptions): Transport {
  const { fetch, transport = defaultTransportOf(options) } = options
  if (transport === 'fetch') return fetchTransport
  if (transport !== 'http') throw new UsageError("transport must be 'fetch' or 'http'")
  if (fetch !== undefined)
    throw new UsageError(
      "transport: 'http' would bypass your fetch function, so pass only one of the two options",
    )
  const http = new HttpTransport(zk.platform.clock)
  zk.on('state', ({ state }) => {
    if (state === 'closed') http.close()
  })
  return http.send
}

export function defaultTransportOf({ fetch }: ServiceOptions): 'fetch' | 'http' {
  return fetch === undefined ? 'http' : 'fetch'
}
