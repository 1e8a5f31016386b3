import type { Endpoint, TlsOptions } from '@conclave/core'
import type { ProofSettings } from '../proof/prover.ts'
import type { SharedShortLeaseData } from './shared-short-lease.ts'

/** The start data of the thread. */
export interface HeartbeatWorkerData {
  /** The last turn of the client's event loop. See `SharedTime`. */
  readonly beat: SharedArrayBuffer
  readonly maxStallMs: number
  readonly maxReplyBytes: number
  readonly hubUrl: string | undefined
}

/** A message from the client to the thread. `id` is the number of the connection. */
export type ToWorker =
  | {
      readonly type: 'connect'
      readonly id: number
      readonly endpoint: Endpoint
      readonly tls: TlsOptions | undefined
      /** The thread stores the send time of its last answered ping here. */
      readonly answered: SharedArrayBuffer
    }
  /** Only whole frames, because the thread puts pings between them. */
  | { readonly type: 'write'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly type: 'keepAlive'; readonly id: number; readonly intervalMs: number }
  /** The thread stores `Proof.provenMs` in `proven`. */
  | {
      readonly type: 'prove'
      readonly id: number
      readonly settings: Omit<ProofSettings, 'shortLease'>
      readonly shortLease: { readonly lease: SharedShortLeaseData; readonly xid: number } | undefined
      readonly proven: SharedArrayBuffer
    }
  | { readonly type: 'wantProof'; readonly id: number; readonly isWanted: boolean }
  | { readonly type: 'pause' | 'resume' | 'end' | 'destroy'; readonly id: number }
  /** The last message. */
  | { readonly type: 'exit' }

/** A message from the thread about a connection. */
export type FromWorker =
  | { readonly type: 'connected'; readonly id: number; readonly localAddress: string | undefined }
  | { readonly type: 'data'; readonly id: number; readonly bytes: Uint8Array }
  /** The thread has sent this many more bytes. */
  | { readonly type: 'taken'; readonly id: number; readonly bytes: number }
  /** This comes before the data with the reply that has given the proof. */
  | { readonly type: 'proven'; readonly id: number; readonly isStandalone: boolean }
  /** If the shared time of the proof is not `provenNs` any more, the reply has come after all. */
  | { readonly type: 'overdue'; readonly id: number; readonly provenNs: bigint }
  /** An error loses its code on the way. */
  | {
      readonly type: 'closed'
      readonly id: number
      readonly error: Error | undefined
      readonly code?: string | undefined
    }
