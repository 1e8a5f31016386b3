import type { AbortReason } from '../base/tasks/task-abort.ts'
import type { TaskError } from '../base/tasks/task-error.ts'
import type { TaskEvent } from '../base/tasks/task-event.ts'
import type { WaitTarget } from '../base/tasks/task-wait.ts'
import type { ValueAnswer, ValueQuestion } from '../storage/values/thread-values.ts'
import type { CodeRecord } from './code/code-record.ts'
import type { JobAnswer, JobQuestion } from './job-questions.ts'
import type { AttemptSpec, Lane, ThreadOutcome } from './run-events.ts'
import type { StopTerms } from './permit/stop-terms.ts'
import type { TaskCode } from './task-code.ts'

/** Node.js uses this exit code if a top-level `await` can never settle. */
export const UNSETTLED_AWAIT_CODE = 13

/** The data that a task thread starts with. */
export interface ThreadData {
  /** Task modules, as URLs. */
  readonly modules: readonly string[]
  /** Modules to import before the task modules. */
  readonly imports: readonly string[]
  /** What the node's first thread has loaded. Absent for that thread. */
  readonly code: TaskCode | undefined
  readonly record?: CodeRecord | undefined
  readonly workerId: string
  readonly isShared: boolean
  /** The memory of a `ThreadMemory`. */
  readonly memory: SharedArrayBuffer
  /** Where large values are. Without a folder, they travel through the node. */
  readonly valuesFolder: string | undefined
  /** With the id of an attempt, it marks the programs that the attempt starts. */
  readonly programMark: string
  readonly hasTestClock?: boolean
}

/** Attempts of one spec, as one array per field. Node.js copies a few arrays between threads much faster than many objects. */
export interface ThreadChunk {
  readonly spec: AttemptSpec
  /** The spec of each attempt. Absent if all have `spec`. */
  readonly specs?: readonly AttemptSpec[] | undefined
  readonly firstTicket: number
  readonly ids: readonly number[]
  readonly indexes: readonly number[]
  readonly numbers: readonly number[]
  readonly inputs: readonly string[]
  /** See `Attempt.news`. Absent if no attempt has any. */
  readonly news?: readonly (readonly string[] | undefined)[] | undefined
}

/** The `StepRequests` of a running attempt, as JSON. */
export interface StepLine {
  readonly id: number
  readonly backlogId: string
  readonly index: number
  readonly line: string
}

/** Each line has the `StepRequests` of the attempt with the id at its position. */
export interface StepMail {
  readonly ids: number[]
  readonly lines: string[]
  /** See `ThreadPermit.checkStep`. `pong` follows. */
  readonly hasPing?: true
}

/** What a running attempt waits for now. Without targets, it does not wait. */
export interface AttemptWait {
  readonly id: number
  readonly backlogId: string
  readonly index: number
  readonly targets: readonly WaitTarget[]
}

/** See `PermitRelay`. */
export interface StopNotice {
  readonly terms: StopTerms
  /** When the terms held, by `processMs`. */
  readonly atMs: number
  /** The ids of the backlogs with a limit of concurrency. */
  readonly limited: readonly string[]
}

/** Starts a timer of `TestClock.holdTasks`. Without `hold`, it cancels the timer. */
export interface HoldRequest {
  readonly type: 'hold'
  readonly number: number
  readonly hold?: { readonly taskIds: readonly string[]; readonly delayMs: number }
}

export interface ClockNews {
  readonly type: 'clock'
  readonly skippedMs: number
  /** The number of the `HoldRequest` whose wait has ended. */
  readonly woken: number | undefined
}

export type ThreadCommand =
  | { readonly type: 'run'; readonly chunk: ThreadChunk }
  /** The answer to the `value` message with this number. */
  | { readonly type: 'value'; readonly number: number; readonly answer: ValueAnswer }
  /** The answer to the `job` message with this number. */
  | { readonly type: 'job'; readonly number: number; readonly answer: JobAnswer; readonly error?: TaskError }
  /** Each line is a JSON array of durable entries, for the attempt with the id at its position. */
  | { readonly type: 'journal'; readonly ids: readonly number[]; readonly lines: readonly string[] }
  /** The worker has a new link to a leader. */
  | { readonly type: 'relinked' }
  /** See `ThreadPermit.checkStep`. */
  | { readonly type: 'pong'; readonly inheritedId: number }
  /** See `ThreadPermit.onAnswer`. The attempts up to `staleId` are from an expired session, and those up to `lapsedId` from an ended lease. */
  | {
      readonly type: 'permit'
      readonly untilMs: number | undefined
      readonly staleId: number
      readonly lapsedId?: number
    }
  | { readonly type: 'terms'; readonly notice: StopNotice }
  | { readonly type: 'deadlock'; readonly id: number; readonly reason: string }
  | { readonly type: 'abort'; readonly id: number; readonly reason: AbortReason }
  /** Report no further outcomes, close the resources, and answer with `closed`. */
  | { readonly type: 'close' }

/** How the log names a task. */
export type LoggedTask = { readonly task: string } & (
  { readonly jobId: string; readonly index: number } | { readonly queue: string; readonly taskId: string }
)

/** The attempt that some code belongs to. */
export interface Origin {
  readonly id: number
  readonly name: LoggedTask
  readonly isRunning: boolean
}

/** Events of the attempts of one owner. */
export interface OwnedEvents {
  readonly lane: Lane
  readonly ownerId: string
  readonly events: readonly TaskEvent[]
  /** The id of the attempt, if its task belongs to a queue. */
  readonly attemptId?: number | undefined
}

/** One write of a thread to its standard output or error. */
export interface Printed {
  readonly stream: 'stdout' | 'stderr'
  readonly data: string | Uint8Array
  /** Absent outside of all tasks. */
  readonly author: (LoggedTask & { readonly attempt: number }) | undefined
}

export type ThreadMessage =
  /** `tasks` are the full names of the functions. Only the first thread sends `code` and `record`. */
  | {
      readonly type: 'loaded'
      readonly tasks: readonly string[]
      readonly code: TaskCode | undefined
      readonly record?: CodeRecord | undefined
    }
  /** `module` is the URL of the module that cannot be loaded. */
  | { readonly type: 'unloadable'; readonly module: string; readonly error: TaskError }
  /** An attempt has a large input or result. */
  | { readonly type: 'value'; readonly number: number; readonly question: ValueQuestion }
  | { readonly type: 'job'; readonly number: number; readonly question: JobQuestion }
  /** There are outcomes in the shared memory. `outcome` did not fit there. */
  | { readonly type: 'outcomes'; readonly outcome?: ThreadOutcome }
  /** `size` is what the thread has reserved for this message. */
  | {
      readonly type: 'output'
      readonly size: number
      readonly printed: Printed | undefined
      readonly owned: OwnedEvents | undefined
    }
  /** There may also be outcomes in the shared memory. */
  | ({ readonly type: 'steps' } & StepMail)
  /** Code of a task has gone on after its attempt has parked. */
  | { readonly type: 'strayed'; readonly task: string; readonly taskId: string }
  | { readonly type: 'waits'; readonly waits: readonly AttemptWait[] }
  /** The thread's permit is over. `permit` follows. */
  | { readonly type: 'needsPermit' }
  /** The thread has aborted this attempt, because its last `StopNotice` has run out. */
  | { readonly type: 'stopped'; readonly id: number }
  /** What is left of the attempt's timeout. It is `Infinity` while the attempt waits for its batch. */
  | { readonly type: 'timeout'; readonly id: number; readonly leftMs: number }
  /** See `AttemptSpec.isPaced`. */
  | { readonly type: 'calling'; readonly id: number }
  /** The attempt is about to start a program. */
  | { readonly type: 'program'; readonly id: number }
  /** Nothing has caught this error. */
  | {
      readonly type: 'uncaught'
      readonly error: TaskError
      readonly isRejection: boolean
      readonly origin: Origin | undefined
    }
  /** Code of this attempt has called `process.exit`. */
  | { readonly type: 'exiting'; readonly id: number }
  /** The thread opens resources, so it needs `close`. */
  | { readonly type: 'opening' }
  /** The resources are open, or have failed to open. */
  | { readonly type: 'opened' }
  /** `errors` are those of the resources that failed to close. */
  | { readonly type: 'closed'; readonly errors: readonly TaskError[] }
