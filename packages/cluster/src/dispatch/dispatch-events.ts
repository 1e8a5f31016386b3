import type { AwaitedTask, WaitItem, Interleaving } from '../base/link/messages.ts'
import type { PoolIntroduction, WorkerIntroduction } from '../base/link/messages.ts'
import type { ModuleClaims } from '../base/members/module-claims.ts'
import type { RegisteredWorker } from '../base/members/presence.ts'
import type { Begun } from '../base/znodes/segment.ts'
import type { AttemptResult } from '../base/tasks/outcome.ts'
import type { Backlog, BacklogSpec, Confirmed, Item } from './backlog.ts'
import type { BacklogWriter } from './group-commit.ts'
import type { Deadlock } from './waits/waits.ts'
import type { Lapse } from './ownership/worker-node.ts'

/** How a worker describes itself when it links. */
export interface LinkedWorker
  extends
    Pick<WorkerIntroduction, 'incarnation' | 'slots' | 'tasks' | 'withheldTasks' | 'labels' | 'codeVersion'>,
    Pick<WorkerIntroduction, 'queues'>,
    Partial<Pick<PoolIntroduction, 'hasHandlers' | 'helpsWith' | 'isPaused'>> {
  readonly workerId: string
  /** The record of the leases says that a leader has given the node up. */
  readonly hasLapsed?: boolean | undefined
  /** The worker belongs to the leader's own node. */
  readonly isSelf: boolean
  /** The leader prefers to only lead. Its node gets only tasks that no other worker has been able to run for a while. */
  readonly isReserve?: boolean | undefined
  /** All pools of a node. They link in the same step, so that none of the tasks that they hold is assigned again. */
  readonly pools?: readonly LinkedWorker[] | undefined
  readonly held: readonly { readonly backlogId: string; readonly items: readonly Item[] }[]
}

export type DispatchEvent<Write> =
  | {
      readonly type: 'backlogAdded'
      readonly backlog: Backlog
      /** Absent if the backlog makes its results durable by itself. */
      readonly writer?: BacklogWriter<Write>
      /** What earlier leaders have recorded, the newest process first. */
      readonly begun: readonly Begun[]
    }
  /** The backlog may have another `state`. */
  | { readonly type: 'backlogChanged'; readonly backlogId: string }
  /** These backlogs may have further tasks ready, and these attempts have durable ends. */
  | {
      readonly type: 'backlogsAdvanced'
      readonly backlogIds: readonly string[]
      readonly confirmed: readonly { readonly backlogId: string; readonly results: readonly Confirmed[] }[]
    }
  /** These backlogs or their tasks are changing. Workers must return the tasks that they have not begun. */
  | { readonly type: 'backlogsRestricted'; readonly backlogIds: readonly string[] }
  /** The parent of these tasks uses this other name for their function, as after a rename of its file. */
  | { readonly type: 'backlogRenamed'; readonly backlogId: string; readonly task: string }
  | { readonly type: 'backlogRemoved'; readonly backlogId: string }
  /** The claims that an earlier leader has stored. This event comes after the stored jobs, and before the first worker. */
  | { readonly type: 'claimsLoaded'; readonly claims: ModuleClaims }
  /** The leader assigns nothing until `registryRead`. See `WorkerTable.isRecorded`. */
  | { readonly type: 'registryAwaited'; readonly isRecorded?: boolean }
  | { readonly type: 'registryRead' }
  /** The node is in the registry, and the leader connects to it. */
  | {
      readonly type: 'workerFound'
      readonly workerId: string
      readonly registered?: RegisteredWorker | undefined
    }
  /** An attempt to connect to the worker has failed. */
  | { readonly type: 'connectFailed'; readonly workerId: string }
  | ({ readonly type: 'workerLinked' } & LinkedWorker)
  /** The worker is leaving the cluster. It gets no more tasks, and reports or returns the tasks that it has. */
  | { readonly type: 'workerLeaving'; readonly workerId: string }
  | {
      readonly type: 'workerResized'
      readonly workerId: string
      readonly slots: number
      readonly isPaused: boolean
    }
  /** These nodes get no more tasks. The set replaces the previous set. */
  | { readonly type: 'workersDrained'; readonly workerIds: ReadonlySet<string> }
  /** The node has stopped or resumed the renewals of its lease. */
  | { readonly type: 'workerSilent'; readonly workerId: string; readonly isSilent: boolean }
  /** The link to a node broke. The worker may come back with all of its tasks. */
  | { readonly type: 'workerUnlinked'; readonly workerId: string }
  /** The node stays unreachable, but may still run its tasks. `isSuspected`: it is probably dead. */
  | { readonly type: 'workerAbsent'; readonly workerId: string; readonly isSuspected: boolean }
  /** The node has no link, and has aborted the exclusive attempts of this lapse. */
  | { readonly type: 'workerLapsed'; readonly workerId: string; readonly lapse: Lapse }
  /** The leader's hub stops, so no further task is assigned, and prefetched tasks return. */
  | { readonly type: 'stopping' }
  /** The worker will not come back. The pools of a node go with it. */
  | { readonly type: 'workerGone'; readonly workerId: string }
  | {
      readonly type: 'results'
      readonly workerId: string
      readonly backlogId: string
      readonly results: readonly AttemptResult[]
      /** See the message `results`. */
      readonly hasMore?: true | undefined
    }
  /** The worker has returned all tasks of a strict recall. */
  | { readonly type: 'recalled'; readonly workerId: string }
  /** The answer to `confirmReleases`. */
  | { readonly type: 'releasesConfirmed'; readonly workerId: string }
  /** Somebody has begun to wait for tasks that may run already. */
  | { readonly type: 'resultsAwaited'; readonly only?: AwaitedTask }
  /** Running attempts have begun or ceased to wait for other tasks. */
  | { readonly type: 'waits'; readonly workerId: string; readonly waits: readonly WaitItem[] }
  /** The write in flight is durable. `zxid` is present if it contained failed attempts. */
  | { readonly type: 'recorded'; readonly zxid?: bigint | undefined }
  /** The time of `wakeAtMs` has come. */
  | { readonly type: 'woke' }

export interface Assignment {
  readonly type: 'assign'
  readonly workerId: string
  readonly spec: BacklogSpec
  readonly priority: number
  readonly timeoutMs: number | undefined
  readonly fencingToken: bigint | undefined
  readonly items: readonly Item[]
  /**
   * Present if the leader must record the worker's tasks of this backlog before they begin. It lists them
   * all. Tasks that run at most once need this record. So do the tasks on the leader's own node: every later
   * leader would otherwise restart a task that kills its process.
   */
  readonly begun: Begun | undefined
  /** The tasks use the slots of waiting attempts. */
  readonly isLent?: boolean
  /** See the message `assign`. */
  readonly isLazy?: true | undefined
  readonly isPaced?: true | undefined
  readonly isLimited?: true | undefined
  readonly hasDeadlines?: true | undefined
  readonly interleaving?: Interleaving | undefined
}

export type DispatchEffect<Write> =
  | Assignment
  /** A worker with a recorded `Begun` has returned tasks, or never got them. Record the tasks that it still has. */
  | { readonly type: 'keepBegun'; readonly backlogId: string; readonly begun: Begun }
  /** The worker can delete these results: they are durable, or the tasks will run again. */
  | {
      readonly type: 'release'
      readonly workerId: string
      readonly backlogId: string
      readonly indexes: readonly number[]
      readonly isLost?: true | undefined
      /** The ends of these queued tasks may not be durable yet, and the worker must keep its results until then. */
      readonly awaitsCommit?: true | undefined
    }
  | {
      readonly type: 'drop'
      readonly workerId: string
      readonly backlogId: string
      readonly isLost?: true | undefined
    }
  /** The worker must return the tasks of these backlogs that wait for a slot. It confirms a strict recall. */
  | {
      readonly type: 'recall'
      readonly workerId: string
      readonly backlogIds: readonly string[]
      readonly isStrict?: true
    }
  /**
   * Tell the worker that its tasks of this backlog count towards a limit of concurrency. The limit may be
   * newer than their assignments.
   */
  | { readonly type: 'limit'; readonly workerId: string; readonly backlogId: string }
  /** The node must say when it has aborted the attempts that the leader has released so far. */
  | { readonly type: 'confirmReleases'; readonly workerId: string }
  /** The worker must report the results of lazy assignments at once. */
  | { readonly type: 'hurry'; readonly workerId: string; readonly only?: AwaitedTask | undefined }
  /** The attempt must stop waiting. */
  | ({ readonly type: 'deadlock' } & Deadlock)
  /** Tell a leaving worker that it will get no more tasks. */
  | { readonly type: 'dismiss'; readonly workerId: string }
  /** Tell the operator that no node can run the backlog's tasks. */
  | { readonly type: 'stalled'; readonly spec: BacklogSpec; readonly reason: string }
  /** The backlog is stalled, and `backlogRenamed` might help. */
  | { readonly type: 'askForName'; readonly backlogId: string }
  /** Commit the writes in one fenced transaction. Only one is in flight at a time. */
  | { readonly type: 'record'; readonly writes: readonly Write[] }
