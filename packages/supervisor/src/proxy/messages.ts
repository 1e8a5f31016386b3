import type { Endpoint } from '@conclave/core'
import type { Restriction } from '../machines/restriction.ts'
import type { CountingRules, StablePortEvent, StablePortOptions } from './stable-port.ts'

/** What the proxy has seen of a replica. */
export type BackendEvent = Exclude<StablePortEvent, { type: 'bound' }>

/** All ports of a process share one thread, so each message names its port. */
export interface Envelope<Message> {
  readonly portId: number
  readonly message: Message
}

export type ToProxy =
  /** Comes first. The port binds at `listen`. */
  | { readonly type: 'create'; readonly options: StablePortOptions }
  | {
      readonly type: 'route'
      readonly replicas: readonly Endpoint[]
      readonly standby?: Endpoint | undefined
      readonly restriction?: Restriction | undefined
    }
  | { readonly type: 'count'; readonly rules: Partial<CountingRules> }
  | { readonly type: 'connection'; readonly isConnected: boolean; readonly isCutOff: boolean }
  | { readonly type: 'drain'; readonly id: number; readonly port: number; readonly keepsStreams: boolean }
  | { readonly type: 'listen' }
  | { readonly type: 'stopListening'; readonly id: number }
  /** Comes last. The port cuts its connections, and reports its last failures. */
  | { readonly type: 'close'; readonly id: number }

export type FromProxy =
  | { readonly type: 'listening' }
  /** The port keeps trying until it is closed. */
  | { readonly type: 'bindFailed'; readonly reason: string; readonly code: string | undefined }
  /** Answers the message with this `id`. */
  | { readonly type: 'done'; readonly id: number }
  | BackendEvent
  /** The thread cannot run llhttp. */
  | { readonly type: 'slowScanner'; readonly reason: string }
  /** How many requests got a 503 during a start that has then succeeded. Most come from clients that wait for the start. */
  | { readonly type: 'tooEarly'; readonly count: number }
  /** How many requests or connections have failed for this reason since the last report. */
  | { readonly type: 'failed'; readonly reason: string; readonly count: number }
