import type { Moment } from '../base/link/moment.ts'
import type { AttemptRecorder } from '../base/tasks/attempt-log.ts'
import type { Ending } from '../base/tasks/outcome.ts'
import type { AbortReason } from '../base/tasks/task-abort.ts'

/**
 * Each lane has its own slots, so calls never wait for the tasks that a leader has assigned. `lent` has the tasks that a leader has
 * assigned in the place of waiting attempts.
 */
export type Lane = (typeof LANES)[number]
export const LANES = ['call', 'assigned', 'lent'] as const

/** What the attempts of one assignment have in common. */
export interface AttemptSpec {
  readonly lane: Lane
  /** What the attempts belong to. The task finds it as `jobId` in its context. */
  readonly ownerId: string
  /** Set for tasks of a job. It goes into the stamp of their large results. */
  readonly submittedAtMs?: number | undefined
  /** Set for tasks of a queue. Their inputs are `QueuedInput`s. */
  readonly queue?: string | undefined
  readonly task: string
  /** How many attempts a task of a job has. */
  readonly attempts?: number | undefined
  /** `Infinity`: no limit. */
  readonly timeoutMs: number
  readonly priority: number
  /** The thread tells the node the moment at which it calls each task. */
  readonly isPaced?: true | undefined
  /** See the message `assign`. */
  readonly isAtMostOnce?: true | undefined
  /** By `processMoment`. `QueuedExtras.expiresInMs` counts from this time. */
  readonly assignedAt?: Moment | undefined
  readonly fencingToken: bigint
  readonly leaderToken: bigint
  /** How long a call's caller waits. Only the caller enforces this timeout. @internal */
  readonly callTimeoutMs?: number | undefined
}

/** Whether attempts of these specs wait in one order, and can share a chunk. */
export function areAlike(a: AttemptSpec, b: AttemptSpec): boolean {
  return (
    a === b ||
    (a.queue !== undefined && a.queue === b.queue && a.priority === b.priority && a.lane === b.lane)
  )
}

/** An attempt at a task. */
export interface Attempt {
  /** Positive, and never reused in this process. */
  readonly id: number
  readonly spec: AttemptSpec
  readonly index: number
  /** The number of the attempt, from 1. */
  readonly number: number
  /** JSON text. */
  readonly input: string
  /** The entries that its journal has gained since the assignment. The attempt needs them if it must move to another thread. */
  news?: string[] | undefined
  /** Set once an attempt at a queued task has told or printed something. */
  recorder?: AttemptRecorder | undefined
}

/** How an attempt ended, as its thread reports it. */
export interface ThreadOutcome extends Ending {
  readonly id: number
  readonly runMs: number
}

export interface AttemptOutcome extends Ending {
  readonly attempt: Attempt
  readonly runMs: number
}

export interface AttemptStart {
  readonly attempt: Attempt
  readonly atMs: number
}

/** `Pulse.holder` of a thread that waits for events. */
export const IDLE = 0
/** `Pulse.holder` of a thread that runs code of no attempt. */
export const NO_ATTEMPT = -1

/** What a thread is doing, even while it is blocked. */
export interface Pulse {
  /** Changes with each command of the node. In a shared thread, it also changes with each callback. */
  readonly turn: number
  /** Only for a shared thread: the id of the attempt whose callback runs, `IDLE` or `NO_ATTEMPT`. */
  readonly holder: number
}

/** What has happened in a thread since the last look. */
export interface ThreadNews {
  readonly begun: readonly number[]
  readonly outcomes: readonly ThreadOutcome[]
  /** Attempts that the thread has not begun, and never will. */
  readonly withdrawn: readonly number[]
  readonly pulse: Pulse
}

/** Why a thread ended by itself. */
export interface Crash {
  /** The end of the attempt that has caused the crash. */
  readonly failure: Ending
  /** The attempt whose code called `process.exit`. It may have ended long ago. */
  readonly culprit: number | undefined
}

export type RunEvent =
  | { readonly type: 'start' }
  /** The attempts are alike: see `areAlike`. */
  | { readonly type: 'add'; readonly attempts: readonly Attempt[] }
  /** Nobody needs these attempts any more. For `isLost`, see the message `release`. */
  | { readonly type: 'cancel'; readonly ids: readonly number[]; readonly isLost?: true | undefined }
  /** Return the assigned attempts of these owners that wait for a slot. With `isStrict`, also those in a thread, and report all starts. */
  | { readonly type: 'recall'; readonly ownerIds: readonly string[]; readonly isStrict?: true | undefined }
  /** Return all attempts that have not begun. The others have this much time to finish. */
  | { readonly type: 'leave'; readonly withinMs: number }
  /** Running attempts go on. While `isPaused`, all others return to the leader. */
  | { readonly type: 'resize'; readonly slots: Readonly<Record<Lane, number>>; readonly isPaused: boolean }
  /** Without a valid session, only calls begin. */
  | { readonly type: 'session'; readonly isValid: boolean }
  /** The assigned attempts that have not begun return to the leader. An invalid `session` comes first. */
  | { readonly type: 'sessionExpired' }
  /** The leader may soon give the node's tasks to others. Abort the attempts that must not run twice at once. */
  | { readonly type: 'cutOff'; readonly mustStop: (attempt: Attempt) => boolean }
  /** Abort all attempts, and end all threads. */
  | { readonly type: 'close' }
  | { readonly type: 'threadLoaded'; readonly thread: number }
  | ({ readonly type: 'threadSeen'; readonly thread: number } & ThreadNews)
  /** Code of this attempt has thrown an error that nothing caught. */
  | {
      readonly type: 'attemptCrashed'
      readonly thread: number
      readonly id: number
      readonly failure: Ending
    }
  /** The thread has aborted this attempt as if it had got `cutOff`. */
  | { readonly type: 'attemptStopped'; readonly thread: number; readonly id: number }
  /** See the message `timeout`. */
  | { readonly type: 'timeoutChanged'; readonly thread: number; readonly id: number; readonly leftMs: number }
  /** The thread has begun or ceased to open its resources. */
  | { readonly type: 'threadOpening'; readonly thread: number; readonly isOver: boolean }
  /** Other code has thrown such an error, so the state of the thread is unknown. */
  | { readonly type: 'threadTainted'; readonly thread: number }
  | { readonly type: 'programStarted'; readonly thread: number; readonly id: number }
  /** The thread runs no more code, and all its news were reported. Without `crash`, the machine has ended it. */
  | { readonly type: 'threadEnded'; readonly thread: number; readonly crash: Crash | undefined }
  /** The time of `wakeAtMs` has come. */
  | { readonly type: 'woke' }

/** Why the machine ends a thread. `stuck`: an aborted attempt goes on. `blocked`: one callback does not return. */
export type EndReason = 'unused' | 'stuck' | 'blocked' | 'closing'

export type RunEffect =
  /** A shared thread begins each attempt at once. Any other thread runs one attempt after the other. */
  | { readonly type: 'startThread'; readonly thread: number; readonly isShared: boolean }
  /** The attempts are alike: see `areAlike`. */
  | { readonly type: 'give'; readonly thread: number; readonly attempts: readonly Attempt[] }
  /** The runner is unusable while it has no thread and new threads keep failing. It returns all attempts meanwhile. */
  | { readonly type: 'usability'; readonly isUsable: boolean }
  /** Answer with `threadSeen`. With `withdraw`, the thread must first be kept from beginning further attempts. */
  | { readonly type: 'look'; readonly thread: number; readonly withdraw: boolean }
  | { readonly type: 'abort'; readonly thread: number; readonly id: number; readonly reason: AbortReason }
  /** End the programs that the attempt has started. */
  | { readonly type: 'endPrograms'; readonly id: number; readonly isUrgent: boolean }
  /** Answer with `threadEnded`. */
  | { readonly type: 'endThread'; readonly thread: number; readonly reason: EndReason }
  /** These attempts have begun, and still run. A short attempt may end without this effect. */
  | { readonly type: 'begun'; readonly starts: readonly AttemptStart[] }
  /** The attempts have stopped. `place` is a small number for their thread, which its replacement inherits. */
  | { readonly type: 'ended'; readonly place: number; readonly outcomes: readonly AttemptOutcome[] }
  /** An aborted attempt goes on in a borrowed thread. It counts as ended. */
  | { readonly type: 'abandoned'; readonly task: string }
  /** After `leave`, no attempt is left. */
  | { readonly type: 'drained' }
  /** After `close`, no thread is left. */
  | { readonly type: 'closed' }
