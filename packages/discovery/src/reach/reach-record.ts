// The znodes below `/service-problems/NAME/reach`. All are ephemeral. docs/reference/rules/services.md describes them.

import { formatEndpoint, isRecord, parseJson } from '@conclave/core'
import { endpointOf, type Address } from '../provider/service-request.ts'

/** docs/reference/rules/formats.md lists the versions. */
const FORMAT = 1
/** How many replicas a witness probes. */
export const MAX_TARGETS = 256
/** Starts the name of a mark that a leader leaves when it resigns because its port is blocked. */
export const MOVE_PREFIX = 'moved-'

/** What the witness of one machine has found. Each list has `host:port` of replicas. A replica in neither list is undecided. */
export interface ReachRecord {
  /** The host of the witness's registered address. Replicas with the same host count as one machine. */
  readonly machine: string
  readonly reached: readonly string[]
  readonly unreached: readonly string[]
}

export function targetOf(address: Address): string {
  return formatEndpoint(endpointOf(address))
}

export function recordNameOf(machine: string): string {
  return `from-${encodeURIComponent(machine)}`
}

export function encodeReachRecord(record: ReachRecord): string {
  return JSON.stringify({ format: FORMAT, ...record })
}

/** Returns `undefined` for a newer format, and for the data of other programs. */
export function decodeReachRecord(data: Uint8Array | null): ReachRecord | undefined {
  const record = parseJson(data)
  const { format, machine, reached, unreached } = isRecord(record) ? record : {}
  if (format !== FORMAT || typeof machine !== 'string') return undefined
  return { machine, reached: targetsIn(reached), unreached: targetsIn(unreached) }
}

function targetsIn(list: unknown): string[] {
  return Array.isArray(list) ? list.filter(each => typeof each === 'string').slice(0, MAX_TARGETS) : []
}
