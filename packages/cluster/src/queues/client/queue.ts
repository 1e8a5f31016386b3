import type { StandardSchemaV1, WaitOptions } from '@conclave/recipes'
import type { Omissible } from '../../base/tasks/step-functions.ts'
import type { ExpiryOptions, QueuedTaskOptions } from '../../base/tasks/queue-options.ts'
import type { Handler, Handlers, QueueWorker, WorkOptions } from '../../base/tasks/queue-worker.ts'
import type { AnyTaskModule, TaskInput, TaskName, TaskOutput } from '../../base/tasks/task.ts'
import type { ValueEncoding } from '../../base/tasks/value-encoding.ts'
import type {
  FailureGroup,
  KeyBacklog,
  QueueEvent,
  QueueEventsOptions,
  TaskProgress,
} from '../model/insights.ts'
import type { QueueChanges } from '../model/queue-settings.ts'
import type { TaskFilter, TaskQuery } from '../model/task-filter.ts'
import type { QueuedTaskInfo, QueueFailure, QueueStats } from '../model/views.ts'
import type { BulkOptions, SpreadOptions } from './bulk-actions.ts'
import type { QueuedTask } from './queued-task.ts'

/** The options of `cluster.queue`, for this object only. `configure` affects the whole cluster. */
export interface QueueOptions {
  /** The options of each task, unless its add has others. */
  readonly defaults?: (Omit<QueuedTaskOptions, 'encoding'> & ExpiryOptions) | undefined
  /**
   * Validates the input of each task before it is added. The task gets what the schema returns. Adding a task
   * that is not named here throws `UsageError`. `null` accepts any input.
   */
  readonly schemas?: Readonly<Record<string, StandardSchemaV1 | null>> | undefined
  /** How many milliseconds an add waits while the queue is full or unreachable. Default 30,000, and `outageMs` while a hub is away. */
  readonly waitMs?: number | undefined
}

/** The options of `Queue.add`. */
export interface AddOptions extends QueuedTaskOptions, ExpiryOptions {
  /**
   * Your own id for the task, unique in its queue. `Queue.task` finds the task by it. While the task or its
   * outcome is kept, a further add with this id returns that task, and adds nothing.
   */
  readonly id?: string | undefined
  /** Aborts the wait for the add. It does not cancel the task. */
  readonly signal?: AbortSignal | undefined
}

/** A task for `Queue.addMany`. Each name has its own type of input. */
export type NewQueuedTask<Tasks = AnyTaskModule, Name extends TaskName<Tasks> = TaskName<Tasks>> = {
  [Each in Name]: Omit<AddOptions, 'encoding' | 'signal'> & {
    readonly task: Each | `${string}#${Each}`
    readonly input: TaskInput<Tasks, Each>
  }
}[Name]

/** The options of `Queue.list`. */
export interface PageOptions extends WaitOptions, TaskQuery {
  /**
   * Tasks and dead letters are in the order of their adds. Outcomes are in the order of their ids, but
   * `newest` starts with the task that has ended last. Default `oldest`.
   */
  readonly order?: 'oldest' | 'newest' | undefined
  /** The `next` of the page before. */
  readonly after?: string | undefined
  /** How many tasks to skip. They are read nevertheless, so `after` is faster for distant pages. Default 0. */
  readonly offset?: number | undefined
  /** From 1 to 1,000. A page with large inputs has fewer tasks. Default 100. */
  readonly limit?: number | undefined
}

/** `PageOptions` with a `TaskFilter`. */
export interface ListTasksOptions extends Omit<PageOptions, keyof TaskFilter>, TaskFilter {}

/** The options of `Queue.backlogByKey` and `Queues.findByKey`. */
export interface LimitOptions extends WaitOptions {
  /** From 1 to 1,000. Default: 10 keys, or 100 tasks. */
  readonly limit?: number | undefined
}

/** A part of the tasks of a queue. */
export interface TaskPage {
  readonly tasks: readonly QueuedTaskInfo[]
  /** Absent on the last page. */
  readonly next?: string | undefined
}

/** A durable queue of tasks. Methods that need a leader throw `NoQueueLeaderError` after 15 s without one. */
export interface Queue<Tasks = AnyTaskModule> extends Omissible<{
  /**
   * Ends the waits that `RetryLaterError`s have asked for: of the queue, of its keys, and of the tasks that have thrown them.
   * Returns the number of these tasks. With `key`, it ends only the waits of that key.
   */
  endWaits(options?: WaitOptions & { readonly key?: string | undefined }): Promise<number>
  /**
   * Removes the tasks that match, like `QueuedTask.remove`. Without a `state`, the filter matches all states,
   * also those of outcomes. Returns the number of the tasks.
   *
   * @example
   * await queue.removeAll({ key: 'customer-42', matchOwnIds: false })
   */
  removeAll(filter: TaskQuery, options?: BulkOptions): Promise<number>
}> {
  readonly name: string
  /**
   * Adds a task. Once this resolves, the task is durable and runs even if this process dies. It needs no
   * node, unless the input has more than 256 KiB and there is no `valueStore`. Throws `QueueFullError`,
   * `InvalidInputError`, `UsageError`, `TimeoutError` and `AddUnknownError`. If too many adds of this process wait
   * for their answer, it throws `OverloadedError`.
   *
   * @example
   * const task = await queue.add('welcome', 'ada@example.com', { attempts: 5, backoff: { delayMs: 1_000 } })
   * console.log(await task.result())
   */
  add<
    // `keyof` makes a compiler error list the names, instead of the alias.
    Name extends TaskName<Tasks> & keyof Tasks,
    Encoding extends ValueEncoding = 'json',
  >(
    task: Name | `${string}#${Name}`,
    ...rest: undefined extends TaskInput<Tasks, Name>
      ? [input?: TaskInput<Tasks, Name>, options?: AddOptions & { readonly encoding?: Encoding | undefined }]
      : [input: TaskInput<Tasks, Name>, options?: AddOptions & { readonly encoding?: Encoding | undefined }]
  ): Promise<QueuedTask<TaskOutput<Tasks, Name, Encoding>>>
  /**
   * Adds any number of tasks, in order. It checks all tasks of an array first. It reads any other iterable in
   * parts of 16 MiB, as fast as the queue takes them. If it fails after it has added some tasks, it throws a
   * `PartlyAddedError` with those tasks. Otherwise it throws like `add`.
   *
   * @example
   * await queue.addMany(addresses.map(input => ({ task: 'welcome', input })))
   */
  addMany<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    tasks: Iterable<NewQueuedTask<Tasks, Name>>,
    options?: { readonly encoding?: Encoding | undefined; readonly signal?: AbortSignal | undefined },
  ): Promise<QueuedTask<TaskOutput<Tasks, Name, Encoding>>[]>
  /**
   * Runs the tasks of this queue in this process, which needs no other node. `handlers` has a function for
   * each name of a task, or is one function for all names. Throws `UsageError` and `ListenError`.
   *
   * @example
   * const worker = await cluster.queue('mails').work({ send: mail => mailer.send(mail) }, { concurrency: 20 })
   */
  work(handlers: Handlers<Tasks> | Handler<Tasks>, options?: WorkOptions): Promise<QueueWorker>
  /**
   * Returns the task of this queue with this own id, or else with this `QueuedTask.id`. It asks nobody: the
   * methods of the task throw `TaskNotFoundError` if there is none. Throws `UsageError`.
   *
   * @example
   * await cluster.queue('orders').task('order-17').send('paid', payment)
   */
  task<Output = unknown>(id: string): QueuedTask<Output>
  /**
   * Changes the settings that are given, for the whole cluster. It needs no node.
   *
   * @example
   * await queue.configure({ concurrency: 200, rateLimit: { max: 1_000, durationMs: 1_000 } })
   */
  configure(changes: QueueChanges, options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
  /** Once this resolves, no worker that the leader reaches begins an attempt. Running attempts go on. */
  pause(): Promise<void>
  resume(): Promise<void>
  stats(options?: WaitOptions): Promise<QueueStats>
  /**
   * Returns one page of the tasks that match a filter.
   *
   * @example
   * const { tasks, next } = await queue.list({ state: 'dead', error: 'timeout', order: 'newest' })
   */
  list(options?: PageOptions): Promise<TaskPage>
  /** Counts the tasks that `list` would return. */
  count(filter?: TaskQuery & WaitOptions): Promise<number>
  /** Groups dead letters, or tasks in `state`, by name and last error. Returns the 100 largest groups. */
  failureGroups(filter?: TaskQuery & WaitOptions): Promise<readonly FailureGroup[]>
  /** Returns the keys with the most waiting, delayed and running tasks. The leader scans the whole queue. */
  backlogByKey(options?: LimitOptions): Promise<readonly KeyBacklog[]>
  /**
   * Yields each change of each task from now on, once it is durable. `signal` ends the loop.
   *
   * @example
   * for await (const event of queue.events())
   *   console.log(event.type === 'missed' ? 'a gap' : `${event.id} ${event.type}`)
   */
  events(options?: QueueEventsOptions<false>): AsyncIterableIterator<QueueEvent>
  /** With `progress`, it also yields what running tasks report. */
  events(options: QueueEventsOptions): AsyncIterableIterator<QueueEvent | TaskProgress>
  /** Runs all dead letters again, and returns their number. */
  retryDead(options?: WaitOptions): Promise<number>
  /** Removes all dead letters, and returns their number. */
  discardDead(options?: WaitOptions): Promise<number>
  /** Cancels the matching tasks that have not ended, and their children. Returns the number of matches. */
  cancelAll(filter: TaskQuery, options?: BulkOptions): Promise<number>
  /**
   * Runs the dead letters that match again, in the order of their adds. Returns their number.
   *
   * @example
   * await queue.retryAll({ error: 'ECONNRESET' }, { spreadMs: 600_000 })
   */
  retryAll(filter: TaskQuery, options?: SpreadOptions): Promise<number>
  /** Removes the dead letters that match. Returns their number. */
  discardAll(filter: TaskQuery, options?: BulkOptions): Promise<number>
  /** Ends the delay or the backoff of the tasks that match. Returns their number. */
  runAllNow(filter: TaskQuery, options?: SpreadOptions): Promise<number>
  /** Cancels all tasks, even running ones, and removes dead letters. Returns their number. Settings stay. */
  empty(options?: BulkOptions): Promise<number>
  /**
   * Empties the queue, and forgets its settings, totals, own ids and dedup keys. Returns the number of its
   * tasks. A later add creates the queue again. Throws `UsageError` while a schedule adds to the queue.
   */
  remove(options?: BulkOptions): Promise<number>
  /** Resolves when no task waits or runs. Delayed and parked tasks do not count. */
  drained(options?: WaitOptions): Promise<void>
  /** Yields each failed attempt from now on, but may miss some during a takeover. `signal` ends the loop. */
  failures(options?: { readonly signal?: AbortSignal | undefined }): AsyncIterableIterator<QueueFailure>
}
