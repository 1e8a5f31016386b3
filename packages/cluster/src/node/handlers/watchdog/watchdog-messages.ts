import type { MessagePort } from 'node:worker_threads'
import type { HubGrant } from '@conclave/client'
import type { Endpoint } from '@conclave/core'
import type { JobName, WorkerIntroduction } from '../../../base/link/messages.ts'
import type { SharedSession } from '../../../base/members/member-process.ts'

export interface WatchdogData {
  readonly url: string
  readonly grant: HubGrant | undefined
  readonly cluster: string
  readonly nodeId: string
  readonly state: SharedArrayBuffer
  /** The buffer of the worker's `LeaseState`. */
  readonly lease: SharedArrayBuffer
  /** A message is in this port as soon as it is posted, even if its sender blocks right then. */
  readonly port: MessagePort
}

export interface BegunBacklog extends JobName {
  readonly pool: string
}

/** All that the watchdog needs to speak for the worker. */
export interface WorkerNotes {
  session?: SharedSession
  /** As the leader has last heard it. */
  introduction?: WorkerIntroduction
  /** By the name of the pool. */
  maxBlockedMs: ReadonlyMap<string, number>
  rows: Float64Array
  readonly backlogs: Map<number, BegunBacklog>
}

export type ToWatchdog =
  | { readonly type: 'notes'; readonly notes: Partial<WorkerNotes> }
  | { readonly type: 'backlog'; readonly number: number; readonly backlog?: BegunBacklog }
  /** The answer is the endpoint, or a `SentError`. */
  | { readonly type: 'probes'; readonly endpoint: Endpoint }
