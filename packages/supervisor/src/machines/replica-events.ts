import type { AgentVerdict, ReplicaReport } from '@conclave/core'
import type { NodeExit } from './ending.ts'
import type { Sender } from './replica-reports.ts'

/** The agent's health check of a replica. */
export interface CheckSettings {
  readonly intervalMs: number
  /** This many failures in a row get the replica replaced. */
  readonly maxFailures: number
}

export type ReplicaEvent =
  | {
      readonly type: 'spawned'
      readonly pid: number | undefined
      readonly port: number
      readonly check: CheckSettings | undefined
      /** See `Conventions.readyTimeoutMs`. */
      readonly readyTimeoutMs?: number | undefined
      /** See `Conventions.restartDelayMs`. */
      readonly restartDelayMs?: number | undefined
    }
  /** The process has sent `ready` over its IPC channel. */
  | { readonly type: 'signalled' }
  | { readonly type: 'reported'; readonly report: ReplicaReport; readonly sender: Sender }
  | { readonly type: 'senderEnded'; readonly sender: Sender }
  /** The agent's check has run. `isHealthy` applies the check's thresholds, and `problem` is the latest result alone. */
  | { readonly type: 'checked'; readonly isHealthy: boolean; readonly problem: string | undefined }
  /** Answers `probe`. `host` is the address on which the replica listens. `isMute`: it listens, but owes a response. */
  | { readonly type: 'probed'; readonly host: string | undefined; readonly isMute?: boolean }
  /** Comes every `ALIVE_MS`. `isStopped`: a signal has stopped one of the processes. */
  | { readonly type: 'polled'; readonly isStopped: boolean }
  | { readonly type: 'measured'; readonly memoryBytes: number }
  /** The stable port could not connect. */
  | { readonly type: 'refused' }
  | { readonly type: 'crowded'; readonly isCrowded: boolean }
  /** The replica takes its place. */
  | { readonly type: 'installed' }
  /** The stable port drains the replica for a leader trial. The replica keeps running. */
  | { readonly type: 'relieve' }
  /** The agent asks the replica to give up its lead in a leader trial. */
  | { readonly type: 'handingOver'; readonly election: string }
  /** Failed checks count from zero again. */
  | { readonly type: 'forgiven' }
  /** With a `problem`, the stop counts as a failure. */
  | { readonly type: 'stop'; readonly problem?: string | undefined }
  /** An operator kills the replica, for example to watch a failover. */
  | { readonly type: 'killedOnPurpose' }
  /** Answers `drain`. */
  | { readonly type: 'drained' }
  | { readonly type: 'exited'; readonly exit: NodeExit }
  | { readonly type: 'woke' }

export type ReplicaEffect =
  | { readonly type: 'probe' }
  | { readonly type: 'verdict'; readonly verdict: AgentVerdict }
  /** Waits for the open requests of the stable port. */
  | { readonly type: 'drain'; readonly port: number }
  | { readonly type: 'askToEnd'; readonly graceMs: number }
  /** The replica is frozen, or hangs in its start. */
  | { readonly type: 'kill'; readonly reason: string }
  /** Something that views show has changed. */
  | { readonly type: 'changed' }
