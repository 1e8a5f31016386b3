import { sheddable } from '@conclave/client'
import { currentActor, orAborted, sleep, unknownOptionError, UsageError } from '@conclave/core'
import { limited, withSignal, type WaitOptions } from '@conclave/recipes'
import { AMOUNT, DELAY, describeInvalid, FLAG, RATE_LIMIT, type Rule } from '../../base/tasks/option-rules.ts'
import { addressOf, OWN_ID, parseAddress } from '../../base/tasks/own-id.ts'
import { diagnoseAdd } from '../../base/tasks/queue-diagnostics.ts'
import {
  checkQueueName,
  checkTaskOptions,
  FAILURE_TASK,
  QUEUED_TASK_RULES,
} from '../../base/tasks/queue-options.ts'
import type { TaskId } from '../../base/tasks/task-id.ts'
import type { QueueWorker, StartWorker, WorkOptions } from '../../base/tasks/queue-worker.ts'
import { waitLending } from '../../base/tasks/task-wait.ts'
import type { TaskInput, TaskName, TaskOutput } from '../../base/tasks/task.ts'
import type { ValueEncoding } from '../../base/tasks/value-encoding.ts'
import type {
  FailureGroup,
  KeyBacklog,
  QueueEvent,
  QueueEventsOptions,
  TaskProgress,
} from '../model/insights.ts'
import type { ItemStatus } from '../model/messages.ts'
import type { QueueChanges, QueueSettings } from '../model/queue-settings.ts'
import type { TaskQuery } from '../model/task-filter.ts'
import type { QueueFailure, QueueStats } from '../model/views.ts'
import { addInParts } from './add-many.ts'
import type { Turn } from './add-order.ts'
import {
  BulkActions,
  type BulkOptions,
  type EndWaitsOptions,
  type ListSchedules,
  type SpreadOptions,
} from './bulk-actions.ts'
import { pushAbortable, sendCommand } from './commands.ts'
import { countTasks, groupFailures, limitOf, listTasks, waitOf } from './list-tasks.ts'
import type { Entry } from './outbox.ts'
import { DEFAULT_WAIT_MS, type QueueConnection } from './queue-connection.ts'
import { queueEvents, queueFailures } from './queue-events.ts'
import type {
  AddOptions,
  LimitOptions,
  PageOptions,
  NewQueuedTask,
  Queue,
  QueueOptions,
  TaskPage,
} from './queue.ts'
import { TaskHandle, type QueuedTask } from './queued-task.ts'
import { TaskPreparer, withTrace, type PreparedTask } from './task-preparer.ts'
import { checkStrictly, waitOptionsError } from '../../base/tasks/strict-options.ts'

/** The longest time between two questions of `drained`. */
const MAX_POLL_MS = 50
const ADD_OPTIONS = ['id', 'signal']
const MANY_FIELDS = ['id', 'task', 'input']

export const SETTING_RULES: { readonly [Name in keyof QueueSettings]-?: Rule } = {
  isPaused: FLAG,
  concurrency: AMOUNT,
  rateLimit: RATE_LIMIT,
  keyConcurrency: AMOUNT,
  keyRateLimit: RATE_LIMIT,
  leaseMs: AMOUNT,
  maxBytes: AMOUNT,
  retentionMs: QUEUED_TASK_RULES.retentionMs,
  deadLetterMs: DELAY,
  maxOutcomes: AMOUNT,
  maxDeadLetters: AMOUNT,
  keepDetails: FLAG,
  namesTakeTurns: FLAG,
  failureTask: FAILURE_TASK,
}

interface AddManyOptions<Encoding> {
  readonly encoding?: Encoding | undefined
  readonly signal?: AbortSignal | undefined
}

export class ConnectedQueue<Tasks> implements Queue<Tasks> {
  readonly name: string
  readonly #connection: QueueConnection
  readonly #preparer: TaskPreparer
  /** Names an add in errors. */
  readonly #addTitle: string
  readonly #waitMs: number
  readonly #roomMs: number
  readonly #startWorker: StartWorker
  readonly #bulk: BulkActions

  /** Throws `UsageError`. */
  constructor(
    connection: QueueConnection,
    name: string,
    options: QueueOptions,
    startWorker: StartWorker,
    listSchedules: ListSchedules = () => Promise.resolve([]),
  ) {
    checkQueueName(name)
    for (const option of Object.keys(options)) {
      if (Object.hasOwn(SETTING_RULES, option))
        throw new UsageError(`${option} holds for the whole cluster; pass it to queue.configure`)
      if (!['defaults', 'schemas', 'waitMs'].includes(option))
        throw unknownOptionError('queue', option, ['defaults', 'schemas', 'waitMs'])
    }
    const { waitMs = connection.waitMs } = options
    if (!(waitMs >= 1))
      throw new UsageError(`waitMs is ${waitMs}; it must be a number of milliseconds from 1`)
    this.name = name
    this.#addTitle = `the add to the queue '${name}'`
    this.#connection = connection
    this.#preparer = new TaskPreparer(name, options, connection.source)
    this.#waitMs = waitMs
    this.#roomMs = options.waitMs ?? DEFAULT_WAIT_MS
    this.#startWorker = startWorker
    this.#bulk = new BulkActions(connection, name, listSchedules)
  }

  task<Output>(id: string): QueuedTask<Output> {
    // `QueuedTask.id` may be a whole address, which can be longer than any own id.
    const isAddress = parseAddress(id)?.startsWith(`${this.name}/`) === true
    if (!isAddress && !OWN_ID.isValid(id)) throw new UsageError(describeInvalid('the id', id, OWN_ID))
    const address = OWN_ID.isValid(id) ? addressOf(this.name, id) : parseAddress(id)!
    return new TaskHandle(this.#connection, address, false, this.#preparer)
  }

  work(handlers: unknown, options: WorkOptions = {}): Promise<QueueWorker> {
    return this.#startWorker(this.name, handlers, options)
  }

  add<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    task: Name | `${string}#${Name}`,
    input?: TaskInput<Tasks, Name>,
    options: AddOptions = {},
  ): Promise<QueuedTask<TaskOutput<Tasks, Name, Encoding>>> {
    return diagnoseAdd(
      { queue: this.name, task },
      trace =>
        this.#connection.sheddable(this.#addTitle, options?.signal, signal =>
          this.#add<TaskOutput<Tasks, Name, Encoding>>(task, input, withSignal(options, signal), trace),
        ),
      idOf,
    )
  }

  addMany<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    tasks: Iterable<NewQueuedTask<Tasks, Name>>,
    options: AddManyOptions<Encoding> = {},
  ): Promise<QueuedTask<TaskOutput<Tasks, Name, Encoding>>[]> {
    return diagnoseAdd(
      { queue: this.name, task: undefined },
      async trace => {
        const turn = this.#connection.takeTurn(this.name)
        return this.#addMany<Name, TaskOutput<Tasks, Name, Encoding>>(tasks, options, {
          trace,
          turn,
        }).finally(turn.end)
      },
      added => added.flatMap(idOf),
    )
  }

  #add<Output>(
    task: string,
    input: unknown,
    options: AddOptions,
    trace: string | undefined,
  ): Promise<QueuedTask<Output>> {
    return new Promise((resolve, reject) => {
      checkTaskOptions('add', options, ADD_OPTIONS)
      const { openAdds } = this.#connection
      openAdds.assertRoom()
      const push = (prepared: PreparedTask, target: Pick<Turn, 'push'>): void => {
        const entry = this.#entryOf(
          withTrace(prepared, trace),
          (id, status) => resolve(this.#handleOf(id, status)),
          reject,
        )
        openAdds.track(entry)
        if (options.signal === undefined) target.push(entry)
        else pushAbortable(target, [entry], options.signal)
      }
      const prepared = this.#preparer.prepare(task, input, options, options.encoding)
      if (!(prepared instanceof Promise)) return push(prepared, this.#connection)
      prepared.catch(() => {})
      const turn = this.#connection.takeTurn(this.name)
      this.#awaitSchema(prepared, options.signal)
        .finally(openAdds.hold(1, 0))
        .then(each => push(each, turn))
        .catch(reject)
        .finally(turn.end)
    })
  }

  /** Later adds to the queue wait for the schema, so its time is limited. */
  #awaitSchema(preparing: Promise<PreparedTask>, signal: AbortSignal | undefined): Promise<PreparedTask> {
    const limits = { signal, timeoutMs: Number.isFinite(this.#waitMs) ? this.#waitMs : undefined }
    const what = `the schema of a task for the queue '${this.name}'`
    preparing.catch(() => {})
    return limited(this.#connection.source.platform.clock, what, limits, own => orAborted(preparing, own))
  }

  async #addMany<Name extends TaskName<Tasks>, Output>(
    tasks: Iterable<NewQueuedTask<Tasks, Name>>,
    options: AddManyOptions<ValueEncoding>,
    { trace, turn }: { readonly trace: string | undefined; readonly turn: Turn },
  ): Promise<QueuedTask<Output>[]> {
    checkStrictly('addMany', options, { encoding: true, signal: true })
    checkTaskOptions('addMany', { encoding: options.encoding })
    const { openAdds } = this.#connection
    openAdds.assertRoom()
    return addInParts<NewQueuedTask<Tasks, Name>, Output>(tasks, {
      prepare: each => {
        checkTaskOptions('a task of addMany', each, MANY_FIELDS)
        const prepared = this.#preparer.prepare(each.task, each.input, each, options.encoding)
        return prepared instanceof Promise ? this.#awaitSchema(prepared, options.signal) : prepared
      },
      onLastSent: turn.end,
      send: (part, onAdded) =>
        this.#connection.sheddable(this.#addTitle, options.signal, signal =>
          new Promise<void>((resolve, reject) => {
            // Check the room again. Other calls may have used it while a schema checked the array.
            if (Array.isArray(tasks)) openAdds.assertRoom()
            let left = part.length
            const onDurable: Entry['resolve'] = (id, status) => {
              onAdded(this.#handleOf(id, status))
              if (--left === 0) resolve()
            }
            let hasFailed = false
            const onFailed = (error: unknown): void => {
              if (hasFailed) return
              hasFailed = true
              // Later tasks must not be added behind a gap.
              for (const entry of entries) entry.isOver = true
              reject(error as Error)
            }
            const entries = part.map(prepared =>
              this.#entryOf(withTrace(prepared, trace), onDurable, onFailed),
            )
            pushAbortable(turn, entries, signal)
          }).finally(
            openAdds.hold(
              part.length,
              part.reduce((sum, { line }) => sum + line.length, 0),
            ),
          ),
        ),
    })
  }

  async configure(
    changes: QueueChanges,
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): Promise<void> {
    checkStrictly('configure', options, { signal: true })
    if (changes === null || ['undefined', 'function', 'symbol'].includes(typeof changes))
      throw new UsageError('configure needs an object of settings')
    for (const [name, value] of Object.entries(changes)) {
      if (!Object.hasOwn(SETTING_RULES, name))
        throw unknownOptionError('configure', name, Object.keys(SETTING_RULES))
      const rule = SETTING_RULES[name as keyof QueueSettings]
      if (value !== undefined && value !== null && !rule.isValid(value))
        throw new UsageError(describeInvalid(name, value, rule))
    }
    await sendCommand(
      this.#connection,
      { type: 'configure', queue: this.name, changes: structuredClone(changes), by: currentActor() },
      '',
      options.signal,
    )
    await this.#connection.awaitWorkers(options.signal)
  }

  pause(): Promise<void> {
    return this.configure({ isPaused: true })
  }

  resume(): Promise<void> {
    return this.configure({ isPaused: false })
  }

  async stats(options?: WaitOptions): Promise<QueueStats> {
    return (await this.#connection.ask<QueueStats[]>({ type: 'stats', queue: this.name }, options))[0]!
  }

  list(options: PageOptions = {}): Promise<TaskPage> {
    return listTasks(this.#connection, this.name, options)
  }

  count(options: TaskQuery & WaitOptions = {}): Promise<number> {
    return countTasks(this.#connection, this.name, options)
  }

  failureGroups(options: TaskQuery & WaitOptions = {}): Promise<readonly FailureGroup[]> {
    return groupFailures(this.#connection, this.name, options)
  }

  async backlogByKey(options: LimitOptions = {}): Promise<readonly KeyBacklog[]> {
    checkStrictly('backlogByKey', options, { limit: true })
    const limit = limitOf(options, 10)
    return this.#connection.askCurrent({ type: 'backlogByKey', queue: this.name, limit }, waitOf(options))
  }

  events(options?: QueueEventsOptions<false>): AsyncIterableIterator<QueueEvent>
  events(options: QueueEventsOptions): AsyncIterableIterator<QueueEvent | TaskProgress>
  events(options: QueueEventsOptions = {}): AsyncIterableIterator<QueueEvent | TaskProgress> {
    return queueEvents(this.#connection, this.name, options)
  }

  retryDead(options?: WaitOptions): Promise<number> {
    return this.#applyToDead('retry', options)
  }

  discardDead(options?: WaitOptions): Promise<number> {
    return this.#applyToDead('discard', options)
  }

  cancelAll(filter: TaskQuery, options?: BulkOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.apply('cancel', filter, own))
  }

  retryAll(filter: TaskQuery, options?: SpreadOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.apply('retry', filter, own))
  }

  discardAll(filter: TaskQuery, options?: BulkOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.apply('discard', filter, own))
  }

  removeAll(filter: TaskQuery, options?: BulkOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.apply('remove', filter, own))
  }

  runAllNow(filter: TaskQuery, options?: SpreadOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.apply('runNow', filter, own))
  }

  endWaits(options?: EndWaitsOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.endWaits(own))
  }

  empty(options?: BulkOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.empty(own))
  }

  remove(options?: BulkOptions): Promise<number> {
    return this.#inBulk(options, own => this.#bulk.remove(own))
  }

  #applyToDead(type: 'retry' | 'discard', options: WaitOptions | undefined): Promise<number> {
    const error = waitOptionsError(`${type}Dead`, options)
    if (error !== undefined) return Promise.reject(error)
    return this.#inBulk(waitOf(options ?? {}), own => this.#bulk.applyToDead(type, own))
  }

  /** A bulk action is shed as a whole, because its first steps may already have been applied. */
  #inBulk<Options extends WaitOptions>(
    options: Options | undefined,
    act: (options: Options | undefined) => Promise<number>,
  ): Promise<number> {
    const what = `the change of the queue '${this.name}'`
    return sheddable(
      this.#connection.source.zk,
      { what, signal: options?.signal, abortOutcome: 'unknown' },
      signal => act(withSignal(options!, signal)),
    )
  }

  drained(options: WaitOptions = {}): Promise<void> {
    const error = waitOptionsError('drained', options)
    if (error !== undefined) return Promise.reject(error)
    const { clock } = this.#connection.source.platform
    const poll = async (signal: AbortSignal | undefined): Promise<void> => {
      for (let delayMs = 1; ; delayMs = Math.min(2 * delayMs, MAX_POLL_MS)) {
        const { waiting, running } = await this.stats({ signal })
        if (waiting + running === 0) return
        await sleep(clock, delayMs, signal)
      }
    }
    const target = { queue: this.name, isLimited: options.timeoutMs !== undefined }
    return limited(clock, `draining the queue '${this.name}'`, options, signal =>
      waitLending(target, signal, poll),
    )
  }

  failures(options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterableIterator<QueueFailure> {
    return queueFailures(this.#connection, this.name, options)
  }

  #entryOf(prepared: PreparedTask, resolve: Entry['resolve'], reject: Entry['reject']): Entry {
    const atMs = this.#connection.source.platform.clock.nowMs()
    return {
      what: prepared,
      line: prepared.line,
      waitMs: this.#waitMs,
      roomMs: this.#roomMs,
      atMs,
      isOver: false,
      isSent: false,
      resolve,
      reject,
    }
  }

  #handleOf<Output>(id: TaskId, status: ItemStatus | undefined): QueuedTask<Output> {
    return status?.[1] === 'duplicate'
      ? new TaskHandle(this.#connection, status[2], true, this.#preparer)
      : new TaskHandle(this.#connection, id, false, this.#preparer)
  }
}

function idOf({ id }: QueuedTask): readonly string[] {
  return [id]
}
