import type { WorkerAbsence } from '../../base/members/unreachable-workers.ts'
import type { TaskError } from '../../base/tasks/task-error.ts'
import type { QueueFailure } from './views.ts'

/** The tasks of one name whose last errors are alike. The filter `{ task, errorPattern }` chooses them. */
export interface FailureGroup {
  readonly task: string
  /** The name and the message of the errors, with `#` for numbers and ids: `Error: order # was refused`. */
  readonly errorPattern: string
  readonly count: number
  /** When the first task has failed, by the servers' clock. */
  readonly firstAtMs: number
  readonly lastAtMs: number
  /** The task that has failed last. */
  readonly lastId: string
  readonly lastError: TaskError
  /** Set if the store has too many tasks with rare errors to read them all. The group may then be larger. */
  readonly isEstimate?: true | undefined
}

/** The tasks of one `key` or `orderKey` that have not ended. */
export interface KeyBacklog {
  readonly key: string
  readonly waiting: number
  readonly delayed: number
  readonly running: number
  readonly oldestAddedAtMs: number
  /** Set if the store has too many tasks of small keys to read them all. The figures are then estimated. */
  readonly isEstimate?: true | undefined
  /** Set while an absent worker has the first task of this order key. */
  readonly absence?: WorkerAbsence | undefined
}

/**
 * A change of a task.
 *
 * - `started`: a worker has got it. This can repeat, because a worker may return a task before it begins.
 * - `retrying`: an attempt has ended without a result, and another will follow.
 * - `failed`: it has failed for good.
 * - `replaced`: a later task with its `debounceKey` stands for it.
 * - `retried`: a dead letter lives again.
 * - `discarded`: a dead letter was removed, or has expired.
 */
export interface TaskTransition {
  readonly type:
    | 'added'
    | 'started'
    | 'retrying'
    | 'parked'
    | 'succeeded'
    | 'failed'
    | 'cancelled'
    | 'replaced'
    | 'retried'
    | 'changed'
    | 'discarded'
  readonly id: string
  /** The option `id` of its add. */
  readonly ownId?: string
  readonly task: string
  /** By the servers' clock. */
  readonly atMs: number
  /** The attempt that has caused `retrying` or `failed`. Absent after a `RetryLaterError`. */
  readonly failure?: QueueFailure
  /** For `succeeded`, with the option `results`. */
  readonly result?: unknown
  /** Replaces a `result` of more than 256 KiB, which only `QueuedTask.result` fetches. */
  readonly resultBytes?: number
}

/** A running task has called `progress`. Of the calls within 100 ms, only the first and the last appear. */
export interface TaskProgress extends Pick<TaskTransition, 'id' | 'ownId' | 'task' | 'atMs'> {
  readonly type: 'progress'
  readonly progress: unknown
}

/** The options of `Queue.events`. */
export interface QueueEventsOptions<Progress extends boolean = boolean> {
  /** Each `succeeded` event has its result. Default false. */
  readonly results?: boolean | undefined
  /** Adds the events of the type `progress`. Default false. */
  readonly progress?: Progress | undefined
  /** Ends the loop. */
  readonly signal?: AbortSignal | undefined
}

/** An event of `Queue.events`. `missed` marks a possible gap, after a slow read or a change of leader. */
export type QueueEvent = TaskTransition | { readonly type: 'missed' }
