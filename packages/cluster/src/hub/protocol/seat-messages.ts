// A seat is a session that the hub keeps on the servers for one connection of an application. It owns the znodes of that
// connection's producer and workers, and outlasts tunnels and restarts of the hub.

import type { SharedSession } from '../../base/members/member-process.ts'

export type SeatRequest =
  /** The first message. Without a living `session`, the hub opens a new one. */
  | { readonly type: 'sit'; readonly cluster: string; readonly session?: SharedSession | undefined }
  | { readonly type: 'renew' }
  /** The hub ends the session, and then the stream. */
  | { readonly type: 'leave' }

/** The answer to `sit` and to `renew`. */
export interface Seated {
  readonly type: 'seated'
  readonly session: SharedSession
  /** The session lasts at least this long after the request was sent. */
  readonly timeoutMs: number
  /** Changes when the cluster has lost its data, or is restored. */
  readonly epoch: string
  /** The newest format version of the queues whose adds and settings the hub passes on. 0.10.0 reads it. */
  readonly queueFormat: number
}

export type SeatAnswer =
  | Seated
  /** Why the hub takes no writes. Without a reason, it takes them again. */
  | { readonly type: 'trouble'; readonly reason?: string | undefined }
