import type { StablePortEvent, StablePortOptions } from '@conclave/cluster'
import type { Endpoint } from '@conclave/core'

export interface ProxyData {
  readonly options: StablePortOptions
  /** Whether a failure of the first bind ends the thread. Otherwise the thread keeps trying. */
  readonly mustBind: boolean
}

export type ToProxy =
  | { readonly type: 'route'; readonly replicas: readonly Endpoint[] }
  | { readonly type: 'drain'; readonly id: number; readonly port: number }
  | { readonly type: 'listen' }
  | { readonly type: 'stopListening'; readonly id: number }
  /** The thread reports its last failures, and exits. */
  | { readonly type: 'close' }

export type FromProxy =
  | { readonly type: 'listening' }
  | { readonly type: 'bindFailed'; readonly reason: string }
  /** Answers `drain` and `stopListening`. */
  | { readonly type: 'done'; readonly id: number }
  | StablePortEvent
  /** How many requests or connections have failed for this reason since the last report. */
  | { readonly type: 'failed'; readonly reason: string; readonly count: number }
