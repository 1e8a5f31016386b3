// All that passes between a supervisor and its owner: plans and orders go in, and snapshots come out.

import type { AgentNode } from './agent-events.ts'
import type { FleetReleases } from './machines/mixed-releases.ts'
import type { BakeReport, RestartOrder } from './machines/release-events.ts'
import type {
  CommittedRelease,
  CopyInfo,
  Fallback,
  FurtherNode,
  ProgramHealth,
  RestartAnswer,
  RolloutInfo,
} from './machines/status.ts'
import type { HostTraffic } from './machines/traffic-meter.ts'
import type { LeftSessions } from './process/replica-sessions.ts'

/** What should run on this host. Each plan replaces the previous one. @internal */
export interface HostPlan {
  readonly count: number
  /** The places of the replicas with these names stay vacant. */
  readonly drained?: readonly string[] | undefined
  /** An operator has stopped the program on all hosts. */
  readonly isStopped?: boolean | undefined
  /** The readiness of the program's other hosts. See the event `fleet` of `SupervisorMachine`. */
  readonly elsewhere?: { readonly isReadyElsewhere: boolean; readonly isNeeded: boolean } | undefined
  /** Without this and `resumes`, the first plan starts the files on disk. */
  readonly releases?: PlannedReleases | undefined
  /** From a snapshot of an earlier run. A first plan continues with that release. */
  readonly resumes?: CommittedRelease | undefined
}

/** What the program's other hosts run. @internal */
export interface PlannedReleases extends Omit<FleetReleases, 'comparesFolders'> {
  /** Returns the restart to which this host's first release belongs. */
  restartIdOf(own: { readonly folder: string; readonly comparesFolders: boolean }): string | undefined
}

/** What a supervisor does once. @internal */
export type SupervisorOrder =
  /** `Coordinator.onAnswer` gets this host's result. */
  | ({ readonly type: 'restart' } & RestartOrder)
  /** Commits a restart, or cancels it. */
  | { readonly type: 'outcome'; readonly id: string; readonly isCommitted: boolean }
  /** The release on disk counts as rejected, until a restart commits it. */
  | { readonly type: 'distrustDisk' }
  /** Starts the replicas again that the healer has given up. */
  | { readonly type: 'retry' }

/** The state of a supervisor at one moment. Later changes do not affect it. @internal */
export interface SupervisorSnapshot {
  /** Every place, in order. */
  readonly nodes: readonly AgentNode[]
  /** Also has the replicas that run beside those of the places. */
  readonly copies: readonly CopyInfo[]
  /** The resident memory of each replica, by its first process. Absent before the first sample. */
  readonly memoryByPid: Readonly<Record<string, number>> | undefined
  readonly furtherNodes: readonly FurtherNode[]
  readonly health: ProgramHealth
  readonly rollout: RolloutInfo | undefined
  /** Absent before the first request or task. */
  readonly traffic: HostTraffic | undefined
  readonly bake: BakeReport | undefined
  /** The name of the folder that this host has last rejected, or is trying. */
  readonly rejectedFolder: string | undefined
  readonly fallback: Fallback | undefined
  /** Absent before the first plan. */
  readonly committed: CommittedRelease | undefined
  /** The program has worked, and no replica has ever joined the cluster. */
  readonly onlyServes: boolean
  /** A replica is ready without being a node. */
  readonly hasReadyService: boolean
}

/** The result of a restart of one host. @internal */
export interface RestartResult {
  readonly failure?: string | undefined
  readonly warnings: readonly string[]
}

/** What a supervisor asks of its owner. None of these calls may reject. @internal */
export interface Coordinator {
  /** Resolves with whether it has closed a session. */
  endSessions(sessions: LeftSessions): Promise<boolean>
  /** Resolves when this host may stop a replica. The turn lasts until `release` aborts. */
  takeTurn(release: AbortSignal): Promise<void>
  /** A replica may listen on this address instead of the loopback address. */
  ownAddress(): Promise<string | undefined>
  onAnswer(answer: RestartAnswer): void
  /** The next snapshot may differ from the last. */
  onChange(): void
}
