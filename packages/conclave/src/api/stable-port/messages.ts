import type { Endpoint } from '@conclave/core'

export type ToProxy =
  | { readonly type: 'route'; readonly copies: readonly Endpoint[] }
  | { readonly type: 'drain'; readonly id: number; readonly port: number }
  | { readonly type: 'stopListening' }
  /** The thread reports its last failures, and exits. */
  | { readonly type: 'close' }

export type FromProxy =
  | { readonly type: 'listening' }
  | { readonly type: 'drained'; readonly id: number }
  /** How many requests or connections have failed for this reason since the last report. */
  | { readonly type: 'failed'; readonly reason: string; readonly count: number }
