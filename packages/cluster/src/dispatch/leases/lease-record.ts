import { isCount, isRecord } from '@conclave/core'
import type { LeaseTerms } from '../../base/link/lease-messages.ts'
import { decodeRecord } from '../../base/znodes/record-format.ts'

/** What a leader tells the next leader about the leases that it has given. It writes this before it answers a renewal. */
export interface LeaseRecord {
  /** The `LeaseMemory.id` of the leader that wrote the record. */
  readonly by: string
  /** No worker has a longer lease. */
  readonly terms: LeaseTerms
  /** The workers that were given up, and for how long each had been silent. No leader has answered them since. */
  readonly lapsed: readonly (readonly [nodeId: string, silentMs: number])[]
  /** The workers with a "grace": a stopping hub has let them keep their recorded tasks beyond their lease. */
  readonly graced: readonly string[]
  /** Set if a hub has recorded the tasks of all workers at its stop. See `QueueLeader.termNumber`. */
  readonly recordedTerm?: string | undefined
}

/** Returns `undefined` for a record that is missing or damaged. Throws `NewerFormatError`. */
export function decodeLeaseRecord(data: Uint8Array | null, path: string): LeaseRecord | undefined {
  const value = decodeRecord(data, path)
  if (!isRecord(value) || !isRecord(value['terms'])) return undefined
  const { terms, lapsed, graced } = value
  const isValid =
    isCount(terms['leaseMs']) && isTable(terms['queues']) && isTable(lapsed) && Array.isArray(graced)
  return isValid ? (value as unknown as LeaseRecord) : undefined
}

function isTable(value: unknown): boolean {
  return Array.isArray(value) && value.every(row => Array.isArray(row) && isCount(row[1]))
}
