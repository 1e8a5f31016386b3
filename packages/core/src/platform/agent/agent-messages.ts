// All messages between an agent and its replicas, as JSON. Both sides ignore unknown types, so releases can be mixed.

import type { Endpoint } from '../../network.ts'

/** All that an agent needs to end a session after the death of its process. @internal */
export interface SessionReport<Options = object> {
  readonly type: 'opened'
  /** `0x` and hexadecimal digits. */
  readonly sessionId: string
  /** Hexadecimal. */
  readonly sessionPassword: string
  readonly process: { readonly pidScope: string; readonly pid: number; readonly start: string | undefined }
  /** Absent if the client has a network of its own, whose addresses mean nothing to others. */
  readonly servers?: {
    readonly endpoint: Endpoint
    readonly connect: string | undefined
    readonly options: Options
  }
}

/** The state of one service instance that a replica has registered. @internal */
export interface InstanceReport {
  readonly type: 'instance'
  /** The instance's znode. */
  readonly path: string
  readonly serviceName: string
  readonly port: number | null
  /** `waiting`: the instance passes its own check, but is not listed as ready yet. `left`: it has unregistered. */
  readonly state: 'waiting' | 'listed' | 'failing' | 'left'
}

/** The replica waits or leads in the election of a service, and obeys `handOver`. @internal */
export interface CandidateReport {
  readonly type: 'candidate'
  readonly election: string
  /** Identifies the candidate to the other replicas. */
  readonly address: string
}

/** The replica serves the shards of a service, and obeys `handOver` for their path. @internal */
export interface ShardsReport {
  readonly type: 'shards'
  readonly path: string
  readonly serviceName: string
  /** Identifies the replica to the other replicas. */
  readonly member: string
  /** The version of the assignment that the other fields describe. */
  readonly version: number
  /** How many shards the replica should own. */
  readonly assigned: number
  /** How many of these shards have loaded. */
  readonly served: number
  /** Whether one of these shards has neither loaded nor failed yet, or any shard still waits for its assignment. */
  readonly isLoading: boolean
  readonly areAllFailing: boolean
  /** Whether rebalancing could give the replica more shards, or it has lost its shards because it was unready. */
  readonly lacksShare?: boolean | undefined
  /** Set once a shard has failed here whose previous load had worked. It has the error's name and code, but not its message. */
  readonly failure?: string | undefined
}

/** The attempts at one queue's tasks that have ended since the last report. @internal */
export interface AttemptsReport {
  readonly type: 'attempts'
  /** Absent for jobs and calls. */
  readonly queue?: string | undefined
  /** `count` and `failures` cover only first attempts, so that one bad task counts once. */
  readonly count: number
  readonly failures: number
  /** Whether any attempt has succeeded. */
  readonly hasSucceeded: boolean
  /** Whether a task has failed for at least the third time. */
  readonly hasFailedAgain: boolean
  /** In milliseconds since the Unix epoch. */
  readonly atMs: number
}

/** What a replica tells its agent, over its link or over the IPC channel of a module. @internal */
export type ReplicaReport =
  /** The agent closes this session when the process dies. The node sends this message again for each new session. */
  | { readonly type: 'session'; readonly sessionId: string; readonly sessionPassword: string }
  /** A client begins to open a session. `isPatient`: it waits without a timeout, so the program expects to start during outages. */
  | { readonly type: 'connecting'; readonly isPatient: boolean }
  /** A `connectCluster` without a timeout has begun or settled. It takes longer than its first session. */
  | { readonly type: 'awaitsCluster'; readonly isWaiting: boolean }
  | SessionReport
  /** The session has ended, or belongs to another process now. */
  | { readonly type: 'released'; readonly sessionId: string }
  /** A node starts. The replica is not up before the node has reported its role. 0.10.0 agents read `countsAttempts`. */
  | { readonly type: 'joining'; readonly cluster: string; readonly countsAttempts?: true }
  | AttemptsReport
  | {
      readonly type: 'role'
      readonly nodeId: string
      readonly role: 'leader' | 'worker'
      /** In decimal. Set only for a leader. */
      readonly fencingToken?: string | undefined
    }
  /** The result of the node's own checks. With `needsRestart`, the node cannot load its code, and asks to be replaced. */
  | { readonly type: 'health'; readonly problem: string | undefined; readonly needsRestart?: boolean }
  /** The replica is listed as an instance of a service. */
  | { readonly type: 'registered' }
  | InstanceReport
  /** The sender has gained or lost the lead in the user's election at this path. */
  | { readonly type: 'leading'; readonly election: string; readonly isLeading: boolean }
  | CandidateReport
  /** The candidacy has ended. `error` has the name and the code of a rejection, but not its message, which may be secret. */
  | { readonly type: 'resigned'; readonly election: string; readonly error?: string | undefined }
  | { readonly type: 'handOverFailed'; readonly election: string }
  /** The sender's machine cannot connect to the leader of its service, although another machine can. */
  | { readonly type: 'cutOff'; readonly election: string; readonly isCutOff: boolean }
  /** The program has called `shards`, so `serve` should follow. */
  | { readonly type: 'shardsDeclared'; readonly path: string }
  | ShardsReport
  /** `serve` has ended. `error` is like that of `resigned`. */
  | { readonly type: 'shardsEnded'; readonly path: string; readonly error?: string | undefined }
  /** The program expects its event loop to be blocked for up to this time. */
  | { readonly type: 'mayBlock'; readonly forMs: number }
  /** The sender's event loop is running. Sent first, and then every `ALIVE_MS`. 0.10.0 names no `release`. */
  | { readonly type: 'alive'; readonly release?: string }
  /** The node can never work as it was started. It exits with code 2 right after this message. */
  | { readonly type: 'unusable'; readonly message: string }
  /** The sender asks for the present verdict, and for each later one. */
  | { readonly type: 'subscribe' }

/** The one state of a replica. docs/architecture/supervisor.md defines each value. @internal */
export type ReplicaState = 'starting' | 'trial' | 'ready' | 'unready' | 'draining' | 'exited'

/** What an agent knows about a replica. @internal */
export interface AgentVerdict {
  readonly state: ReplicaState
  /**
   * `false` while the agent's check has not passed or fails, while the replica's port refuses connections, and while the replica
   * drains. The replica's own reports have no effect on this field, so a failing service does not delist another.
   */
  readonly isVouched: boolean
  /** The stable port has more than half of its limit of pending requests at this replica. */
  readonly isCrowded: boolean
  /** An operator has stopped the program on all hosts, so its absence is no problem. */
  readonly isProgramStopped?: true | undefined
  /** A restart is stopping the replica, to replace it. */
  readonly isReplaced?: true | undefined
  /** Absent if the agent runs no check. */
  readonly checkIntervalMs?: number | undefined
}

/**
 * Asks a leader to queue again with a priority, and to hand over to the candidate with the address `to`. With the path of a
 * service's shards as `election`, it asks an owner to pass its shards to the member `to`. If `to` is the replica itself,
 * the replica asks for its share of the shards at once.
 *
 * @internal
 */
export interface HandOverNotice {
  readonly type: 'handOver'
  readonly election: string
  readonly to: string
  /** The agent waits for as long as shards keep loading. 0.10.0 replicas read this. */
  readonly awaitsProgress?: true | undefined
}

/** What an agent tells a replica. On the link, each notice also names the agent's `release`. @internal */
export type AgentNotice =
  /** Stands in for SIGTERM on Windows. */
  { readonly type: 'stop' } | { readonly type: 'verdict'; readonly verdict: AgentVerdict } | HandOverNotice
