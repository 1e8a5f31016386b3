// The data of a service's candidates. With the address in the election, the leader needs no second registration.

import { createHash } from 'node:crypto'
import { isRecord, parseJson } from '@conclave/core'
import { NOT_LEADER_HEADER } from '../errors.ts'
import type { Address } from '../provider/service-request.ts'
import { isPort } from '../service-instance.ts'

export function encodeAddress({ address, port, sslPort }: Address): string {
  return JSON.stringify({ address, port, sslPort })
}

/** A candidate with `preferReady` shows its first failed check or its trial here, because the registry still lists it then. */
export function encodeCandidate({ address, port, sslPort }: Address, isReady: boolean): string {
  return JSON.stringify({ address, port, sslPort, unready: isReady ? undefined : true })
}

export function isMarkedUnready(data: Uint8Array | null): boolean {
  const record = parseJson(data)
  return isRecord(record) && record['unready'] === true
}

/** Returns `undefined` for the data of other candidates. */
export function decodeAddress(data: Uint8Array | null): Address | undefined {
  const record = parseJson(data)
  const { address, port = null, sslPort = null } = isRecord(record) ? record : {}
  return typeof address === 'string' && isPort(port) && isPort(sslPort)
    ? { address, port, sslPort }
    : undefined
}

const SENDER_PREFIX = 'instance='

/** Names the instance that declines a request. It is a hash, because the response may reach the public. */
export function senderOf(election: string, address: Address): string {
  return (
    SENDER_PREFIX +
    createHash('sha256')
      .update(election + encodeAddress(address))
      .digest('hex')
      .slice(0, 16)
  )
}

/** A leader that relays another instance's refusal has itself processed the request. */
export function isDeclinedBy(response: Response, election: string, address: Address): boolean {
  const sender = response.status === 503 ? response.headers.get(NOT_LEADER_HEADER) : null
  if (sender === null) return false
  return !sender.startsWith(SENDER_PREFIX) || sender === senderOf(election, address)
}
