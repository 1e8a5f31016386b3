import { CONCLAVE_VERSION } from '@conclave/core'
import type { HostProcess, SharedSession, Testimony } from '../members/member-process.ts'
import type { AttemptEnd } from '../tasks/outcome.ts'
import type { AttemptLog, TaskEvent } from '../tasks/task-event.ts'
import type { WaitTarget } from '../tasks/task-wait.ts'
import type { NodeReport } from '../members/node-report.ts'
import type { ExtensionRequest, LeaseOffer } from './lease-messages.ts'
import type { Moment } from './moment.ts'

/** While tasks wait for other tasks, a worker has at most twice its slots in running attempts, plus this many for nested waits. */
export const LENT_DEPTH = 16

/** How long a worker may gather the results of lazy assignments. If it dies meanwhile, their tasks run again. */
export const LAZY_RESULTS_MS = 20

/**
 * What a leader sends to a worker once the link is open. A message is one frame: four bytes of length, the header as one
 * line of JSON, then one line of JSON per item in `items`. Neither side parses the items' lines: an input goes from its
 * segment to the task's thread, and a result from there to its segment, as the same text. `jobId` names a backlog.
 */
export type LeaderMessage = Pooled & LeaderBody

/** Without a name, a message concerns the node's general slots. */
interface Pooled {
  readonly pool?: string | undefined
}

/**
 * Mixes the tasks of several `assign` messages, so that alternating names need no message per task. The worker begins none of
 * them until it has all.
 */
export interface Interleaving {
  /** The position of each item among the tasks of all these messages. */
  readonly sequence: readonly number[]
  readonly total: number
}

type LeaderBody =
  | {
      readonly type: 'assign'
      readonly jobId: string
      /** See `JobName`. */
      readonly submittedAtMs?: number | undefined
      /** Set for tasks of a queue. Their lines are `QueuedInput`s. */
      readonly queue?: string | undefined
      readonly task: string
      /** The option of a job. */
      readonly attempts?: number | undefined
      /** How long each attempt may take. Absent: no limit. */
      readonly timeoutMs?: number | undefined
      /** Tasks with a higher priority run first. Absent: 0. */
      readonly priority?: number | undefined
      /** Decimal. Absent: the leader's token. */
      readonly fencingToken?: string | undefined
      /** The tasks start at once, in the slots of waiting attempts. */
      readonly isLent?: boolean | undefined
      /** Nothing waits for these tasks, so their results may wait for others. Any other assignment acts like `hurry`. */
      readonly isLazy?: true | undefined
      /** A rate limit waits for the start of each task, so the worker must report it at once. */
      readonly isPaced?: true | undefined
      /** The tasks have one attempt. */
      readonly isAtMostOnce?: true | undefined
      /** The tasks count towards a limit of concurrency. */
      readonly isLimited?: true | undefined
      /** For tasks with deadlines: the earliest that the worker's own clocks can have shown at the assignment. */
      readonly assignedAt?: Moment | undefined
      readonly interleaving?: Interleaving | undefined
      readonly items: readonly AssignedItem[]
    }
  /** Report the results of all earlier assignments without delay. */
  | { readonly type: 'hurry'; readonly only?: AwaitedTask | undefined }
  /**
   * The worker can delete these results: they are durable, or the tasks will run again. A task that still runs is cancelled. With
   * `isLost`, the cluster has instead gone on without this worker.
   */
  | {
      readonly type: 'release'
      readonly jobId: string
      readonly indexes: readonly number[]
      readonly isLost?: true | undefined
    }
  /** The leader does not need this job's tasks any more. */
  | { readonly type: 'drop'; readonly jobId: string; readonly isLost?: true | undefined }
  /**
   * Return the tasks of these jobs that wait for a slot. With `isStrict`, return all that have not begun, and answer `recalled`.
   */
  | { readonly type: 'recall'; readonly jobIds: readonly string[]; readonly isStrict?: true | undefined }
  /** Like `isLimited`, for the tasks that the worker already has. */
  | { readonly type: 'limit'; readonly jobId: string }
  /** Each line is a JSON array of durable entries, for the running attempt with the index at its position. */
  | { readonly type: 'journal'; readonly jobId: string; readonly items: readonly number[] }
  /** The waits of this attempt can never end. */
  | { readonly type: 'deadlock'; readonly jobId: string; readonly index: number; readonly reason: string }
  /** The answer to `leaving`: no more tasks will come. */
  | { readonly type: 'dismiss' }
  /** The answer to `stepPing`. It follows the answers to all earlier `steps`. */
  | { readonly type: 'stepPong' }
  /** The leader knows the pool. */
  | { readonly type: 'accepted' }

/** What a worker sends to its leader once the link is open. */
export type WorkerMessage = Pooled & WorkerBody

type WorkerBody =
  /** With `hasMore`, results of another backlog follow at once. They may return earlier tasks, so the leader assigns nothing in between. */
  | (JobName & {
      readonly type: 'results'
      readonly items: readonly ResultItem[]
      readonly hasMore?: true | undefined
    })
  /**
   * These attempts have begun, and still run. A worker says so within 200 ms, on each new link, and before each
   * `recalled`.
   */
  | { readonly type: 'begun'; readonly items: readonly BegunItem[] }
  /** Each line is the `StepRequests` of the running attempt with the index at its position. `journal` follows. */
  | { readonly type: 'steps'; readonly jobId: string; readonly items: readonly number[] }
  /** Like `steps`, but each line is an `AttemptLog.progress`. */
  | { readonly type: 'progress'; readonly jobId: string; readonly items: readonly number[] }
  /** These running attempts have begun or ceased to wait for other tasks. */
  | { readonly type: 'waits'; readonly waits: readonly WaitItem[] }
  /** Updates `WorkerIntroduction.sentAt`. */
  | { readonly type: 'clock'; readonly sentAt: Moment }
  /** See `ThreadPermit.checkStep`. */
  | { readonly type: 'stepPing' }
  /** The worker has obeyed a strict `recall`, and all messages before it. */
  | { readonly type: 'recalled' }
  /** The worker leaves the cluster. It returns the tasks that it gets after this. */
  | { readonly type: 'leaving' }
  /** The node has a new pool. If it had one of this name, the tasks of that pool are lost. */
  | { readonly type: 'poolOpened'; readonly introduction: PoolIntroduction }
  | { readonly type: 'poolResized'; readonly slots: number; readonly isPaused: boolean }
  | { readonly type: 'poolClosed' }
  /** A node without a port leaves the events of its tasks with the leader, where others can read them. */
  | { readonly type: 'events'; readonly ownerId: string; readonly events: readonly TaskEvent[] }
  /** The worker has a new session, or its session has a new password. */
  | { readonly type: 'session'; readonly credentials?: SharedSession }

/** The first message on a connection, from the side that connects. */
export type Greeting =
  /** A leader opens the link. `workerId` is the node that it expects: another one may use that port by now. */
  | {
      readonly type: 'hello'
      readonly leaderId: string
      /** Decimal. */
      readonly fencingToken: string
      readonly workerId: string
      /** The leader's release. 0.10.0 names none. */
      readonly release?: string | undefined
      /** 0.10.0 workers read this field and the next. */
      readonly knowsPools: true
      readonly answersPings: true
      /** For a node without a port. */
      readonly lease?: LeaseOffer | undefined
    }
  /** A node without a port opens the link itself. The other side says `hello` once it leads, and may `observe` at any time. */
  | { readonly type: 'offer'; readonly workerId: string }
  /** On an offered link: a caller waits for this node. It opens a further link with `dialed`, which the leader joins to the caller's. */
  | { readonly type: 'dial' | 'dialed'; readonly ticket: number }
  | ExtensionRequest
  /** Asks which node this is. */
  | { readonly type: 'identify' }
  /** Asks whether a process still runs on this node's host. */
  | { readonly type: 'testify'; readonly process: HostProcess }
  /** Asks for reports until the end of the connection. With `isSparse`, the node leaves most of them out. */
  | { readonly type: 'observe'; readonly isSparse?: boolean | undefined }
  | { readonly type: 'unobserve' }
  /** Opens a link to a service. All further messages go to the service. 0.10.0 names no `release`. */
  | {
      readonly type: 'use'
      readonly service: NodeService
      readonly nodeId: string
      readonly release?: string
    }

/**
 * The services that a node offers to other processes of the cluster. `calls` runs tasks and answers directly. `events`
 * relays the events of a job's tasks. `values` reads and writes large inputs and results on the node's disk. Only the
 * node that holds the leader's office offers `queues`.
 */
export type NodeService = 'calls' | 'events' | 'values' | 'queues'

/** The answer to a `Greeting`. */
export type GreetingAnswer =
  /** The link is open. */
  | Welcome
  /** With `isBlocked`, the watchdog answers for a node that lives. */
  | { readonly type: 'refused'; readonly reason: string; readonly isBlocked?: boolean }
  | {
      readonly type: 'identity'
      readonly nodeId: string
      readonly incarnation: string
      /** See `WorkerIntroduction.credentials`. */
      readonly credentials?: SharedSession
    }
  | { readonly type: 'testimony'; readonly testimony: Testimony }
  /** The service is open. The node names its release, and each link for calls. */
  | {
      readonly type: 'ready'
      readonly tasks: readonly string[]
      readonly linkId?: string | undefined
      readonly release?: string | undefined
    }
  /** One of many answers to `observe`. */
  | { readonly type: 'report'; readonly report: NodeReport }
  /** The report of a node without a port. */
  | { readonly type: 'relayed'; readonly report: NodeReport }

export interface Welcome extends WorkerIntroduction {
  readonly type: 'welcome'
  /** The worker's release. 0.10.0 names none. */
  readonly release?: string | undefined
  /** 0.10.0 leaders read this field and the next. */
  readonly runsQueues: true
  readonly reportsStarts: true
}

export function welcomeOf(introduction: WorkerIntroduction): Welcome {
  return {
    type: 'welcome',
    ...introduction,
    release: CONCLAVE_VERSION,
    runsQueues: true,
    reportsStarts: true,
  }
}

/** How a worker describes itself to a new leader. */
export interface WorkerIntroduction {
  /** Identifies the process. A later process with the same node id has another incarnation. */
  readonly incarnation: string
  readonly hostProcess?: HostProcess | undefined
  /** The session to end when the death of the process is proven. */
  readonly credentials?: SharedSession
  readonly slots: number
  readonly tasks: readonly string[]
  /** The tasks that the worker does not take while its health checks fail. They are not in `tasks`. */
  readonly withheldTasks?: readonly string[] | undefined
  readonly labels: readonly string[]
  /** The leader derives `assignedAt` from it, so deadlines need no synchronized clocks. */
  readonly sentAt: Moment
  /** The worker has taken the leader's offer of a lease. */
  readonly holdsLease?: true | undefined
  readonly codeVersion?: string | undefined
  readonly held: HeldBacklogs
  /** The only queues whose tasks the general slots run. Absent: all queues. */
  readonly queues?: readonly string[] | undefined
  readonly pools?: readonly PoolIntroduction[] | undefined
}

/** Slots of a node that serve one queue. The leader treats each pool as a worker of its own. */
export interface PoolIntroduction extends Pick<
  WorkerIntroduction,
  'incarnation' | 'slots' | 'tasks' | 'withheldTasks' | 'labels' | 'codeVersion' | 'held'
> {
  /** 0.10.0 leaders read this. */
  readonly reportsStarts: true
  readonly name: string
  readonly queue: string
  /** The `tasks` belong to no module. See `handlerNameOf`. */
  readonly hasHandlers: boolean
  /** The handlers also run jobs, and the tasks of these queues. */
  readonly helpsWith?: readonly string[] | undefined
  readonly isPaused: boolean
}

/** The form of a worker's `codeVersion`. It needs no escapes in JSON. */
export const CODE_VERSION: RegExp = /^[\w.+-]{1,64}$/

/** Returns the id of a pool as a worker. The id of a node contains no slash. */
export function poolIdOf(nodeId: string, pool: string | undefined): string {
  return pool === undefined ? nodeId : `${nodeId}/${pool}`
}

/** Returns the node of a worker, which may be a pool. */
export function nodeIdOf(workerId: string): string {
  const at = workerId.indexOf('/')
  return at < 0 ? workerId : workerId.slice(0, at)
}

/** An assigned task. Its input is the line with the same number. */
export type AssignedItem = readonly [index: number, attempt: number]

/** The result of an attempt. Its value, or its error, is the line with the same number. */
export type ResultItem = readonly [
  index: number,
  attempt: number,
  end: AttemptEnd,
  runMs: number,
  log?: AttemptLog,
]

export type BegunItem = readonly [jobId: string, index: number, agoMs: number]

/** What a running attempt waits for now. Without targets, it does not wait. */
export type WaitItem = readonly [jobId: string, index: number, targets: readonly WaitTarget[]]

/** A task that the worker has taken and whose result is not known to be durable. */
export type HeldItem = readonly [index: number, attempt: number]

/** Names a backlog to which a worker's tasks belong. */
export interface JobName {
  readonly jobId: string
  /** Tells jobs with the same id apart. Absent for queues. */
  readonly submittedAtMs?: number | undefined
}

export type HeldBacklogs = readonly (JobName & { readonly items: readonly HeldItem[] })[]

/** A `hurry` covers the tasks up to this task. */
export type AwaitedTask = readonly [jobId: string, index: number]
