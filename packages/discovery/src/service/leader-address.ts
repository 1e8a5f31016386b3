// The data of a service's candidates. With the address in the election, the leader needs no second registration.

import { isRecord, parseJson } from '@conclave/core'
import type { Address } from '../provider/service-request.ts'
import { isPort } from '../service-instance.ts'

export function encodeAddress({ address, port, sslPort }: Address): string {
  return JSON.stringify({ address, port, sslPort })
}

/** Returns `undefined` for the data of other candidates. */
export function decodeAddress(data: Uint8Array | null): Address | undefined {
  const record = parseJson(data)
  const { address, port = null, sslPort = null } = isRecord(record) ? record : {}
  return typeof address === 'string' && isPort(port) && isPort(sslPort)
    ? { address, port, sslPort }
    : undefined
}
