import { isRecord } from '@conclave/core'

/** Why a node with link format 1 cannot take part in a cluster, and what to do. */
export const UNENCRYPTED_NODE =
  'it runs release 0.1.0, which cannot join because its links are not encrypted; stop it, and start it with this version'

/** Whether the registry payload of a worker belongs to a node with link format 1. */
export function isUnencryptedWorker(payload: unknown): payload is Readonly<Record<string, unknown>> {
  return isRecord(payload) && Object.keys(payload).sort().join() === 'pid,slots,tasks'
}
