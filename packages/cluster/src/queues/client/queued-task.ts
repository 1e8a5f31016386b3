import { outsideRequests } from '@conclave/client'
import { currentActor, UsageError } from '@conclave/core'
import { limited, type WaitOptions } from '@conclave/recipes'
import type { EventsOptions } from '../../jobs/job-events.ts'
import type { Omissible } from '../../base/tasks/step-functions.ts'
import { queuedEventsId, type TaskEvent } from '../../base/tasks/task-event.ts'
import { formatTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import { isTaskThread, readLending, waitLending } from '../../base/tasks/task-wait.ts'
import { decodeValue, encodeValue, type ValueEncoding } from '../../base/tasks/value-encoding.ts'
import { decodeReference, isReference } from '../../storage/values/value-reference.ts'
import { within } from '../../base/znodes/within.ts'
import { answerLost, TaskNotFoundError } from '../model/errors.ts'
import type { Swept, TaskView } from '../model/messages.ts'
import { isEndedState } from '../model/task-filter.ts'
import type { QueuedTaskInfo } from '../model/views.ts'
import { sendCommand } from './commands.ts'
import { withDurableEvents } from './durable-events.ts'
import { isEnding } from './outcome-watch.ts'
import type { AnswerWatch, QueueConnection } from './queue-connection.ts'
import {
  checkChanges,
  checkRetry,
  requestChange,
  type InputPreparer,
  type RetryTaskOptions,
  type TaskChanges,
} from './task-changes.ts'
import { infoOf } from './task-info.ts'
import { awaitReference, formatReference, resolveReference, type TaskReference } from './task-reference.ts'
import { checkStrictly, waitOptionsError } from '../../base/tasks/strict-options.ts'

const MAX_EVENT_CHARS = 512

/** The options of `QueuedTask.send`. */
export interface SendOptions {
  /** How the value travels. Default `json`. */
  readonly encoding?: ValueEncoding | undefined
  /** Aborts the wait. The event may still arrive. */
  readonly signal?: AbortSignal | undefined
}

/** A task in a queue. Any process can get this object from the id, with `cluster.task` or `Queue.task`. */
export interface QueuedTask<Output = unknown> extends Omissible<{
  /**
   * Ends the delay or the backoff of the task or its steps, and puts it first among its equals. Returns
   * `false` if the task is not delayed.
   */
  runNow(options?: WaitOptions): Promise<boolean>
  /**
   * Changes the time, the priority or the input. Returns `false` if the task runs or has an outcome. Throws
   * `UsageError`, `InvalidInputError` and `QueueFullError`.
   *
   * @example
   * await queue.task('reminder-17').change({ at: new Date('2030-01-01'), priority: 1 })
   */
  change(changes: TaskChanges, options?: WaitOptions): Promise<boolean>
  /**
   * Returns the input, even a large one that `info` and lists leave out. Throws like `info`, and
   * `ValueLostError`. An outcome causes `TaskNotFoundError`, unless `keepDetails` has kept its input.
   */
  input(options?: WaitOptions): Promise<unknown>
  /**
   * Removes the task in any state, with its input, result and history. Its own id and its dedup key are free at
   * once. A task that has not ended is cancelled first. Returns `false` if there is no such task.
   *
   * @example
   * await queue.task('reminder-17').remove()
   */
  remove(options?: WaitOptions): Promise<boolean>
}> {
  /** The unique id that `cluster.task` takes. For a task from `Queue.task`, it has the form `queue/id`. */
  readonly id: string
  /**
   * Whether the add has returned an earlier task with the same `id` or `dedupKey`. Without a leader, or if
   * the earlier task is in a store that does not answer, that is not known yet: the task has an id of its
   * own, which later stands for the earlier task.
   */
  readonly isDuplicate: boolean
  /**
   * Resolves to what the task returns. Throws `TaskFailedError`, `TaskCancelledError`, and
   * `TaskNotFoundError` if the outcome is no longer kept, and `ValueLostError`. A debounced task has the
   * result of the task that has replaced it. Without `timeoutMs` and `signal`, it throws `TaskStalledError`
   * if nodes run, but for a minute none can run the task.
   */
  result(options?: WaitOptions): Promise<Output>
  /** Returns the task's state, steps and history. Throws `TaskNotFoundError` and `NoQueueLeaderError`. */
  info(options?: WaitOptions): Promise<QueuedTaskInfo>
  /**
   * Yields the task's `progress`, `log` and printed output until the task ends. Those of failed attempts are
   * durable. Each node also keeps the last 100 events of its latest tasks. Throws like `info`.
   */
  events(options?: EventsOptions): AsyncIterableIterator<TaskEvent>
  /** Cancels the task and its children, and aborts their attempts. Returns `false` if it has ended. */
  cancel(options?: WaitOptions): Promise<boolean>
  /**
   * Runs a dead letter again, perhaps with a corrected input or from a chosen step. It keeps its id and its
   * other recorded steps. Returns `false` if the task is no dead letter.
   */
  retry(options?: RetryTaskOptions): Promise<boolean>
  /** Removes a dead letter. Returns `false` if the task is no dead letter. */
  discard(options?: WaitOptions): Promise<boolean>
  /**
   * Sends an event that the task gets from `waitFor`, now or later. Throws `TaskNotFoundError` if a leader
   * knows that the task has ended.
   */
  send(event: string, value?: unknown, options?: SendOptions): Promise<void>
}

export class TaskHandle<Output> implements QueuedTask<Output> {
  readonly isDuplicate: boolean
  readonly #connection: QueueConnection
  readonly #id: TaskReference
  readonly #preparer: InputPreparer | undefined

  /** `preparer` checks a new input. */
  constructor(connection: QueueConnection, id: TaskReference, isDuplicate = false, preparer?: InputPreparer) {
    this.#preparer = preparer
    this.#connection = connection
    this.#id = id
    this.isDuplicate = isDuplicate
  }

  get id(): string {
    return formatReference(this.#id)
  }

  /** Lets a web service return the task as JSON. */
  toJSON(): { readonly id: string; readonly isDuplicate: boolean } {
    return { id: this.id, isDuplicate: this.isDuplicate }
  }

  result(options?: WaitOptions): Promise<Output> {
    const error = waitOptionsError('result', options)
    if (error !== undefined) return Promise.reject(error)
    const isLimited = (options?.timeoutMs ?? options?.signal) !== undefined
    const id = this.#id
    if (typeof id === 'string') return outsideRequests(() => this.#resultByAddress(options ?? {}, isLimited))
    if (!isTaskThread()) return this.#result(id, options, isLimited)
    const target = { task: id, isLimited: options?.timeoutMs !== undefined }
    return waitLending(target, options?.signal, signal =>
      this.#result(id, { timeoutMs: options?.timeoutMs, signal }, isLimited),
    )
  }

  #resultByAddress(options: WaitOptions, isLimited: boolean): Promise<Output> {
    return limited(this.#connection.clock, `the result of task ${this.id}`, options, async own => {
      const id = await awaitReference(this.#connection, this.#id, own)
      const target = { task: id, isLimited: options.timeoutMs !== undefined }
      return waitLending(target, own, signal => this.#result(id, { signal }, isLimited))
    })
  }

  async #result(id: TaskId, options: WaitOptions | undefined, isLimited: boolean): Promise<Output> {
    const { source } = this.#connection
    if (options?.timeoutMs !== undefined)
      return limited(source.platform.clock, `the result of task ${this.id}`, options, signal =>
        this.#result(id, { signal }, true),
      ).catch(this.#connection.explain)
    return this.#valueOf('result', await this.#connection.result(id, options, isLimited), options) as Output
  }

  async input(options?: WaitOptions): Promise<unknown> {
    const { input, state } = await this.#view(options)
    // The reference in an outcome only tells the size. The value goes at the end of its task.
    if (input === undefined || (isEndedState(state) && isReference(input)))
      throw new TaskNotFoundError(this.id, `task ${this.id} has ended, and its input is no longer kept`)
    return this.#valueOf('input', input, options)
  }

  /** Returns a promise only for a large value. */
  #valueOf(what: 'input' | 'result', line: string, options: WaitOptions | undefined): unknown {
    if (!isReference(line)) return decodeValue(line)
    const { platform, route } = this.#connection.source
    return within(platform.clock, `the ${what} of task ${this.id}`, options ?? {}, signal =>
      route.readValue(decodeReference(line), signal),
    )
  }

  async *events(options: EventsOptions = {}): AsyncGenerator<TaskEvent, void, undefined> {
    checkStrictly('events', options, { follow: true, signal: true })
    const { id, history = [] } = await this.#view({ signal: options.signal })
    const untilOver = (signal: AbortSignal): Promise<unknown> =>
      this.#connection.result(id, { signal }).catch((error: unknown) => {
        if (!isEnding(error)) throw error
      })
    yield* readLending({ task: id }, options.signal, signal =>
      withDurableEvents(history, options.follow ?? true, follow =>
        this.#connection.source.route.events(queuedEventsId(formatTaskId(id)), untilOver, { follow, signal }),
      ),
    )
  }

  async info(options?: WaitOptions): Promise<QueuedTaskInfo> {
    return infoOf(await this.#view(options))
  }

  async cancel(options?: WaitOptions): Promise<boolean> {
    const by = currentActor()
    const own = await resolveReference(this.#connection, this.#id, options)
    const watch: AnswerWatch = {}
    const cancel = (id: TaskId): Promise<boolean> =>
      this.#connection.ask({ type: 'cancel', id, by }, options, watch)
    if (await cancel(own)) return true
    try {
      const { id } = await this.#view(options)
      if (id !== own && (await cancel(id))) return true
      if (watch.isLost !== true || (await this.#view(options)).state !== 'cancelled') return false
    } catch (error) {
      if (watch.isLost !== true || !(error instanceof TaskNotFoundError)) throw error
    }
    throw answerLost(`whether this call has cancelled task ${this.id}; the task has ended`)
  }

  runNow(options?: WaitOptions): Promise<boolean> {
    return this.#change({ verb: 'runNow', delayMs: 0 }, options)
  }

  async change(changes: TaskChanges, options?: WaitOptions): Promise<boolean> {
    checkChanges(changes)
    return this.#change({ ...changes, verb: 'change' }, options)
  }

  async retry(options: RetryTaskOptions = {}): Promise<boolean> {
    checkRetry(options)
    const { input, encoding, fromStep, ...wait } = options
    if (input === undefined && fromStep === undefined) return this.#sweep('retry', wait)
    return this.#change({ verb: 'retry', input, encoding, fromStep }, wait)
  }

  discard(options?: WaitOptions): Promise<boolean> {
    return this.#sweep('discard', options)
  }

  async remove(options: WaitOptions = {}): Promise<boolean> {
    checkStrictly('remove', options, { timeoutMs: true, signal: true })
    const by = currentActor()
    try {
      const id = await resolveReference(this.#connection, this.#id, options)
      const watch: AnswerWatch = {}
      const isRemoved = await this.#connection.askCurrent<boolean>({ type: 'remove', id, by }, options, watch)
      if (isRemoved || watch.isLost !== true) return isRemoved
      throw answerLost(`whether this call has removed task ${this.id}; the task is gone`)
    } catch (error) {
      if (error instanceof TaskNotFoundError) return false
      throw error
    }
  }

  async send(event: string, value?: unknown, options: SendOptions = {}): Promise<void> {
    checkStrictly('send', options, { encoding: true, signal: true })
    if (typeof event !== 'string' || event === '' || event.length > MAX_EVENT_CHARS)
      throw new UsageError(`the name of an event must be a string of 1 to ${MAX_EVENT_CHARS} characters`)
    const line = encodeValue(value, 'value', options.encoding)
    await sendCommand(this.#connection, { type: 'send', id: this.#id, event }, line, options.signal)
  }

  async #change(
    changes: Parameters<typeof requestChange>[2],
    options: WaitOptions | undefined,
  ): Promise<boolean> {
    const task = { view: await this.#view(options), preparer: this.#preparer }
    return requestChange(this.#connection, task, changes, options)
  }

  async #sweep(type: 'retry' | 'discard', options: WaitOptions | undefined): Promise<boolean> {
    const { id, queue, state } = await this.#view(options)
    const watch: AnswerWatch = {}
    const { count } = await this.#connection.ask<Swept>(
      { type, queue, id, by: currentActor() },
      options,
      watch,
    )
    if (count > 0 || watch.isLost !== true || state !== 'dead') return count > 0
    throw answerLost(`whether this ${type} has changed task ${this.id}; the task is no dead letter any more`)
  }

  /** Follows a duplicate, or a debounced task, to the task that stands for it. */
  async #view(options: WaitOptions | undefined): Promise<TaskView> {
    for (let id = await resolveReference(this.#connection, this.#id, options); ;) {
      const view = await this.#connection.ask<TaskView | null>({ type: 'inspect', id }, options)
      if (view === null) throw new TaskNotFoundError(this.id)
      if (view.state !== 'moved') return view
      id = Number(view.result) as TaskId
    }
  }
}
