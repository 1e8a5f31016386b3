import type { Agent } from '@conclave/cluster'
import type { Endpoint } from '@conclave/core'

/** What the daemon of `up` reports. The daemon prints nothing, so its owner decides what to say. */
export type DaemonEvent =
  /** A command has asked the daemon to shut down. */
  | { readonly type: 'downRequested' }
  /** The daemon could not write its entry, so no command can find it. */
  | { readonly type: 'unlisted'; readonly error: unknown }
  /** Another agent of this host runs the same program. */
  | { readonly type: 'rivalFound'; readonly description: string }
  | { readonly type: 'logFailed'; readonly description: string }
  /** The servers answer after an offline start. */
  | { readonly type: 'online' }
  /** The replicas run, but the parts that show their cluster could not open. */
  | { readonly type: 'observerFailed'; readonly error: unknown }
  /** The replicas run the last good release, as the previous agent did. */
  | { readonly type: 'fallbackKept'; readonly description: string }
  /** `signal` aborts when the app ends. */
  | {
      readonly type: 'appStarting'
      readonly name: string
      readonly agent: Agent
      readonly signal: AbortSignal
    }
  /** `listen` is set if the app's stable port serves replicas. */
  | {
      readonly type: 'appStarted'
      readonly name: string
      readonly agent: Agent
      readonly listen: Endpoint | undefined
    }
  /** What applying an edited file has done. A caller on this host gets the same sentences. */
  | { readonly type: 'appEnded' | 'rolledBack' | 'applyFailed'; readonly description: string }
  /** `--watch` restarts the replicas of a program, or the nodes of task modules. */
  | { readonly type: 'codeChanged'; readonly kind: 'program' | 'tasks' }
  | { readonly type: 'codeRejected'; readonly kind: 'program' | 'tasks'; readonly error: unknown }

export interface DaemonContext {
  readonly emit: (event: DaemonEvent) => void
  /** Aborts at the shutdown. */
  readonly signal: AbortSignal
}
