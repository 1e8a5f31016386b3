// What a supervisor tells others about its replicas and releases. Agents store these types as JSON, so only add optional fields.

/** The version of a program that a replica runs. */
export interface ReleaseInfo {
  /** The name of its working folder, after resolving links such as `current`. */
  readonly folder: string
  /** The restart that has deployed it. Absent if no restart is known to have done so. */
  readonly restartId?: string | undefined
  /** The restart has covered only some hosts. */
  readonly isCanary?: boolean | undefined
}

/** The progress of a restart. */
export interface RolloutInfo {
  readonly restartId: string
  /** `passed`: all replicas of this host are replaced, and it waits for the other hosts. */
  readonly phase: 'replacing' | 'passed' | 'rollingBack'
  /** How many of the `total` replicas run the new release, or in a rollback the old one. */
  readonly replaced: number
  readonly total: number
}

/** One replica of an agent's program. */
export interface CopyInfo {
  /** Its node ID. A replica that is not a node has an ID that ends in its number. */
  readonly name: string
  /** Its number on its host, from 0. */
  readonly place: number
  /** A replica that is `down` or `drained` has no process. */
  readonly state: 'starting' | 'up' | 'stopping' | 'down' | 'drained'
  /** It is up, but runs beside the replica that it will replace. */
  readonly isOnTrial?: boolean | undefined
  /** Whether it has joined the cluster. */
  readonly isNode: boolean
  /** How often the agent has replaced this replica. */
  readonly restarts: number
  /** Its first process. */
  readonly pid?: number | undefined
  /** The free port that it got. */
  readonly port?: number | undefined
  /** In milliseconds since the Unix epoch. */
  readonly startedAtMs?: number | undefined
  /** Why it is not healthy, or why it has ended. */
  readonly problem?: string | undefined
  /** The paths of up to eight of your elections that it leads. Absent if it leads none. */
  readonly leads?: readonly string[] | undefined
  /** Absent for a replica without a process. */
  readonly release?: ReleaseInfo | undefined
  /** Up to eight further processes that have a session, such as the child of `npm start`. */
  readonly childPids?: readonly number[] | undefined
  /** Up to eight service instances that it has registered, each as `service/id`. */
  readonly instances?: readonly string[] | undefined
  /** The latest failure of a replica with this number. `atMs` is in milliseconds since the Unix epoch. */
  readonly lastCrash?: { readonly atMs: number; readonly cause: string } | undefined
}

/** The state of a program's replicas, on one host or on all. */
export interface ProgramHealth {
  /** How many replicas should run. */
  readonly desired: number
  /** How many replicas are up and healthy. */
  readonly ready: number
  /** How many replicas the running agents have replaced, for any reason. */
  readonly restarts: number
  /** How many replicas have crashed, frozen, failed their checks or exceeded the memory limit. */
  readonly failures: number
  /** The resident memory of all processes. Absent on Windows, and before the first sample. */
  readonly memoryBytes?: number | undefined
  /** The CPU usage of all processes, where 1 is one core. */
  readonly cpu?: number | undefined
  /** The exit code or other cause of the latest failure on a host. */
  readonly lastFailure?: string | undefined
  /** Describes a crash loop, a lasting shortfall, mixed releases or a failed rollback. Absent during a normal deployment. */
  readonly problem?: string | undefined
  /** How many replicas have exited with code 0, and wait for their `restart_delay`. Absent if none does. */
  readonly waiting?: number | undefined
  /** Says that nothing leads to the ports of the replicas, and how to change that. It is no `problem`. */
  readonly unreachable?: string | undefined
}

/** A copy is named after one of its nodes. This is any other node of that copy, with the copy's name. @internal */
export type FurtherNode = readonly [nodeId: string, copyName: string]

/** A committed restart of all present hosts. @internal */
export interface FullRestart {
  readonly id: string
  /** The name of the release's folder. Absent if the hosts name it differently. */
  readonly folder?: string | undefined
  /** The hosts whose links had not moved with the others, each with the folder that it has kept. */
  readonly behind?: readonly (readonly [host: string, folder: string])[] | undefined
}

/** What a restart would find on one host's disk. @internal */
export interface DiskState {
  /** The name of the folder that a restart would start. */
  readonly folder: string
  /**
   * Where the link leads: to a `new` folder, a `rejected` one, the `same` as the running release, or to a `missing` one. `ahead`
   * is like `same`, but no full restart has deployed that release. Absent if the working folder has no link.
   */
  readonly link?: 'new' | 'rejected' | 'same' | 'ahead' | 'missing' | undefined
  /** The name of the folder that a rollback would need, if that folder is gone. */
  readonly goneFolder?: string | undefined
}

/** The release that a host has last committed. @internal */
export interface CommittedRelease {
  readonly release: ReleaseInfo
  /** The latest full restart that needs no catching up. */
  readonly settledId?: string | undefined
}

/** The agent runs the last good release instead of the release that its start has found on disk. @internal */
export interface Fallback {
  /** A whole sentence, with the cause. */
  readonly description: string
  /** The start has not failed: an earlier restart has rejected the release on disk, or an offline start follows its saved plan. */
  readonly isExpected: boolean
}

/** A host's result of a restart. @internal */
export interface RestartAnswer {
  /** The id of the request. */
  readonly id: string
  readonly problem?: string | undefined
  readonly warnings?: readonly string[] | undefined
}

/** Returns a text such as `v42 (restart 1f3a9c07)`. @internal */
export function describeRelease({ folder, restartId }: ReleaseInfo): string {
  return restartId === undefined ? folder : `${folder} (restart ${restartId.slice(0, 8)})`
}
