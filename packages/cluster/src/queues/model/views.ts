import type { WorkerAbsence } from '../../base/members/unreachable-workers.ts'
import type { EntryKind } from '../../base/tasks/journal-entry.ts'
import type { QueuedTaskOptions } from '../../base/tasks/queue-options.ts'
import type { Omissible } from '../../base/tasks/step-functions.ts'
import type { TaskError } from '../../base/tasks/task-error.ts'
import type { FailedStepAttempt, HistoryEntry } from './history.ts'
import type { QueueSettings } from './queue-settings.ts'
import type { QueueWait } from './waits.ts'

export * from './waits.ts'

/**
 * - `waiting`: for a worker, a limit, or an earlier task with its `orderKey`.
 * - `delayed`: until its time, or until the end of its backoff.
 * - `running`: a worker has it.
 * - `parked`: it waits for a child, a job, a time or an event, and holds no slot.
 * - `dead`: it has failed for good, and stays as a dead letter.
 * - `failed`: it has failed for good in a queue without dead letters, or has expired.
 */
export type QueuedTaskState =
  'waiting' | 'delayed' | 'running' | 'parked' | 'dead' | 'succeeded' | 'failed' | 'cancelled'

/** The tasks that a queue has now, and the totals since its first task. */
export interface TaskCounts {
  readonly waiting: number
  readonly delayed: number
  readonly running: number
  readonly parked: number
  readonly dead: number
  readonly added: number
  readonly succeeded: number
  /** Tasks that have failed for good. */
  readonly failed: number
  /** Those of `failed` that have expired while they waited. Absent if there are none. */
  readonly expired?: number | undefined
  readonly cancelled: number
  /** Failed attempts of tasks and steps that another attempt follows. */
  readonly retried: number
}

/** The upper bounds of the buckets of a `DurationHistogram`, in milliseconds. */
export const DURATION_BOUNDS_MS: readonly number[] = [
  1, 5, 25, 100, 250, 1_000, 5_000, 30_000, 120_000, 600_000, 3_600_000,
]

/** Durations in the term of the present leader. */
export interface DurationHistogram {
  /** One count for each of `DURATION_BOUNDS_MS`, and one for longer durations. Not cumulative. */
  readonly counts: readonly number[]
  readonly sumMs: number
}

/** The tasks of one name in one queue. */
export interface TaskNameStats extends TaskCounts {
  readonly task: string
  /** How long the oldest waiting task has been due. 0 if none waits. */
  readonly oldestWaitingMs: number
  /** From the time at which a task was due until a worker got it. */
  readonly waitMs: DurationHistogram
  readonly runMs: DurationHistogram
  /** Why no node can run the tasks. */
  readonly stalled?: string | undefined
}

/** The tasks that lie in the cluster's store, and not on the servers. */
export interface StoredTasks {
  readonly tasks: number
  readonly objects: number
  readonly bytes: number
}

/** The state of a queue. */
export interface QueueStats extends TaskCounts {
  readonly name: string
  readonly settings: QueueSettings
  /** What counts towards `maxBytes`. */
  readonly bytes: number
  /** The dedup keys and own ids of ended tasks. They add to `bytes`. */
  readonly rememberedKeys: number
  /** Its tasks in the store, if any. They count towards `bytes` only if the queue has set `maxBytes`. */
  readonly stored?: StoredTasks | undefined
  /** How many of the waiting tasks are workflows that wait for room. */
  readonly waitingForRoom: number
  /**
   * The slots that the queue could use now: its running tasks, and those that lack only a slot. Tasks that wait for a key, a
   * limit, a pause or their time do not count.
   */
  readonly usableSlots: number
  /**
   * The slots that an autoscaler should provide: `usableSlots`, corrected for rate limits, brief bursts and tasks that no worker
   * can run.
   */
  readonly demand: number
  /** What holds its tasks back, besides busy slots and their own delays. It names up to ten keys for each reason. Absent if nothing does. */
  readonly waits?: readonly QueueWait[] | undefined
  /** How long the oldest waiting task has been due. 0 if none waits. */
  readonly oldestWaitingMs: number
  readonly tasks: readonly TaskNameStats[]
}

/** A step, a child, a job, a sleep or an event in the journal of a task. Times are by the servers' clock. */
export interface StepInfo {
  readonly name: string
  readonly kind: EntryKind
  readonly state: 'pending' | 'succeeded' | 'failed'
  /** The task of a child or a job, or the name of an event. */
  readonly subject?: string | undefined
  readonly childId?: string | undefined
  /** The job of a `map`. It exists until the task has an outcome. */
  readonly jobId?: string | undefined
  readonly startedAtMs: number
  /** When a sleep or the backoff of a step ends, or the wait for an event fails. */
  readonly dueAtMs?: number | undefined
  /** The ended runs of a step with `attempts` or `backoff`. A pending step has its last error in `error`. */
  readonly attempts?: number | undefined
  readonly endedAtMs?: number | undefined
  readonly value?: unknown
  /** Replaces a `value` that is stored outside of the journal. */
  readonly valueBytes?: number | undefined
  readonly error?: TaskError | undefined
  /** The first and the last runs of a step that have failed, also in earlier attempts at the task. */
  readonly failedAttempts?: readonly FailedStepAttempt[] | undefined
}

/** What is known about a task of a queue. Times are by the servers' clock. */
export interface QueuedTaskInfo extends Omissible<{
  /** Its attempts, and what people have done to it, the oldest first. Empty in lists of tasks. */
  readonly history: readonly HistoryEntry[]
}> {
  readonly id: string
  /** The option `id` of its add. */
  readonly ownId?: string | undefined
  readonly queue: string
  readonly task: string
  readonly state: QueuedTaskState
  /** How many attempts have ended. A recorded step, and a retry of a dead letter, begin the count again. */
  readonly attempts: number
  readonly addedAtMs: number
  /** When its latest attempt has begun. For a parked workflow, this may be the start of its first step. */
  readonly startedAtMs?: number | undefined
  /** The last value that any attempt has passed to `progress`. It lags by up to 100 ms. */
  readonly progress?: unknown
  /** How the task runs. Absent for an outcome from before 0.5.0. */
  readonly options?:
    | Pick<
        QueuedTaskOptions,
        | 'attempts'
        | 'maxLosses'
        | 'backoff'
        | 'timeoutMs'
        | 'priority'
        | 'needs'
        | 'retentionMs'
        | 'deadLetterMs'
      >
    | undefined
  /** When a delayed task may start, or a dead letter is removed. */
  readonly dueAtMs?: number | undefined
  /** No attempt begins from this time on. Only while the task can expire. */
  readonly expiresAtMs?: number | undefined
  readonly endedAtMs?: number | undefined
  /** Why a waiting or delayed task has not begun. */
  readonly waits?: readonly QueueWait[] | undefined
  /** Set while the worker of a running task is absent. */
  readonly absence?: WorkerAbsence | undefined
  readonly orderKey?: string | undefined
  /** The option `debounceKey` of its add. */
  readonly debounceKey?: string | undefined
  readonly key?: string | undefined
  /** Only until the task has an outcome. Absent if it is 0. */
  readonly priority?: number | undefined
  /** How often the task has called `restart`. Absent if it never has. */
  readonly restarts?: number | undefined
  readonly parentId?: string | undefined
  /** Absent once the task has an outcome, unless its queue has `keepDetails`. Dead letters keep it. */
  readonly input?: unknown
  /** Replaces an `input` of more than 256 KiB. */
  readonly inputBytes?: number | undefined
  readonly result?: unknown
  /** Replaces a `result` of more than 256 KiB, which only `QueuedTask.result` fetches. */
  readonly resultBytes?: number | undefined
  /** The error of the last failed attempt. */
  readonly error?: TaskError | undefined
  /** In the order of their start. Lists of tasks leave them out. */
  readonly steps: readonly StepInfo[]
}

/** The input of a queue's `failureTask`: the task that has failed for good. */
export interface FailedTask {
  readonly id: string
  /** The option `id` of its add. */
  readonly ownId?: string | undefined
  readonly queue: string
  readonly task: string
  /** Set for the child of a workflow. */
  readonly parentId?: string | undefined
  /** A copy of the task's input, if that has at most 16 KiB. The copy outlives the removal of the task. */
  readonly input?: unknown
  /** An error of more than 4 KiB is shortened. */
  readonly error: TaskError
}

/** A failed attempt at a task of a queue. */
export interface QueueFailure {
  readonly id: string
  readonly queue: string
  readonly task: string
  readonly attempt: number
  /** Empty if the leader has failed the task. */
  readonly workerId: string
  readonly atMs: number
  readonly error: TaskError
  /** When the next attempt is due. Absent if the task has failed for good. */
  readonly retryAtMs?: number | undefined
}
