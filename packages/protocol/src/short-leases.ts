// The znodes and the times that clients and hubs share for short leases. See docs/state-machines/short-lease.md.

import { isCount, isRecord, parseJson } from '@conclave/core'

/** The folder of the heartbeats and their permits. It is outside of any chroot. @internal */
export const SHORT_LEASES_PATH = '/conclave-short-leases'

/** It says that hubs time the folder. As a permanent child, it also keeps applications from deleting the folder. @internal */
export const SHORT_LEASE_SETTINGS_PATH: string = `${SHORT_LEASES_PATH}/settings`

/** Both times belong to this format. A client and a hub that disagree on them could give a lock two holders. */
const FORMAT = 1

/** A hub may close a session this long after its last heartbeat. @internal */
export const SHORT_LEASE_MS = 6_500

/** The interval between two heartbeats, and the most that one heartbeat adds to the one before it. @internal */
export const SHORT_LEASE_RENEWAL_MS = 500

/** @internal */
export function encodeShortLeaseSettings(permits: number): string {
  return JSON.stringify({ format: FORMAT, permits })
}

/** Returns how many sessions may have a short lease, or `undefined` if the settings have another format. @internal */
export function shortLeasePermitsIn(settings: Uint8Array | null): number | undefined {
  const record = parseJson(settings)
  const { format, permits } = isRecord(record) ? record : {}
  return format === FORMAT && isCount(permits) ? permits : undefined
}

/** Hubs time only the znodes whose name has this prefix of their owner. @internal */
export function heartbeatPrefixOf(sessionId: bigint): string {
  return `heartbeat-${BigInt.asUintN(64, sessionId).toString(16)}-`
}

/** @internal */
export function isHeartbeatPath(path: string): boolean {
  return path.startsWith(`${SHORT_LEASES_PATH}/heartbeat-`)
}
