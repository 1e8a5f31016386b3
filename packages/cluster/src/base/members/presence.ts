import { isCount, isRecord } from '@conclave/core'
import type { HostProcess } from './member-process.ts'
import { isWorkerPayload, type WorkerPayload } from './worker-payload.ts'

/** What a leader needs to judge a worker that it cannot reach. */
export interface Presence {
  readonly sessionTimeoutMs: number
  readonly incarnation: string
  readonly hostProcess?: HostProcess | undefined
  /** A leader records its own tasks, so the next leader need not guess them. */
  readonly isLeader?: true | undefined
  /** The worker of a hub aborts its exclusive tasks at the end of a lease. Absent: at the end of its session. */
  readonly holdsLease?: true | undefined
  /** The name of the pool of each entry in `queues`. Callers address handlers by it. */
  readonly pools?: readonly string[] | undefined
}

/** A worker's data in the registry. */
export interface RegisteredWorker extends WorkerPayload {
  readonly presence: Presence
}

/** A session can live while a firewall blocks its link for ever. After this many timeouts, the worker gives up. */
export const CUT_OFF_TIMEOUTS = 6

export function registeredWorkerOf(payload: unknown): RegisteredWorker | undefined {
  const presence = isRecord(payload) && payload['presence']
  const isValid = isRecord(presence) && isCount(presence['sessionTimeoutMs']) && isWorkerPayload(payload)
  return isValid ? (payload as RegisteredWorker) : undefined
}
