import { MultiError, NoNodeError, type ZooKeeper } from '@conclave/client'
import { ConclaveError, UsageError, type Logger } from '@conclave/core'
import { pathProblem, baseName } from '@conclave/protocol'
import { AuditTrail } from '../base/audit/audit-trail.ts'
import { JOB_RULES, resolveJobOptions, type JobOptions, type Optional } from '../jobs/job-options.ts'
import { checkTaskName } from '../base/tasks/task-names.ts'
import type { Queue } from '../queues/client/queue.ts'
import { checkStrictly, standsForSignal } from '../base/tasks/strict-options.ts'
import { encodeInput } from '../base/tasks/job-input.ts'
import { checkByRules, UNCHECKED, type Rules } from '../base/tasks/option-rules.ts'
import { QUEUED_TASK_RULES } from '../base/tasks/queue-options.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import { inParallel } from '../base/znodes/in-parallel.ts'
import { listPaths, isWritten } from '../base/znodes/requests.ts'
import { deleteWithEntry } from '../base/znodes/roster.ts'
import { MAX_VALUE_BYTES } from '../base/znodes/segment.ts'
import type { ClusterLayout } from '../base/znodes/layout.ts'
import { keepCopy } from '../base/znodes/damage.ts'
import { examineLeaf, replaceOps, type Examined } from '../base/znodes/deletion.ts'
import { decodeRecord } from '../base/znodes/record-format.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import { MAX_INLINE_BYTES } from '../storage/values/value-reference.ts'
import { splitTarget, type ScheduleKeys } from './queue-target.ts'
import { redeclare, skipUntil } from './redeclare.ts'
import { rememberTimes, type TimesOf } from './remember-times.ts'
import {
  CorruptScheduleError,
  decodeSchedule,
  encodeSchedule,
  type CronParser,
  type StoredSchedule,
} from './schedule-record.ts'

/** The options of a schedule. The options of jobs apply to the job of each run. */
export interface ScheduleTaskOptions extends Optional<JobOptions>, ScheduleKeys {
  /**
   * Each run adds a task to this queue, instead of submitting a job. The other options are then those of a task, such as
   * `attempts` and `orderKey`. Default: no queue.
   */
  readonly queue?: string | undefined
  /**
   * The time zone of the cron expression, such as `Europe/Berlin`. Default: the time zone of the machine that first declares the
   * schedule.
   */
  readonly timeZone?: string | undefined
  /**
   * How many missed runs to make up for, the newest ones. A run is missed if the cluster was down, or if an earlier run took too
   * long. With 0, a run that could not start within a minute is skipped. Default 1.
   */
  readonly maxMissed?: number | undefined
}

const unlessNotFound = ignoring('SCHEDULE_NOT_FOUND')

const SCHEDULE_RULES: Rules<ScheduleTaskOptions> = {
  ...JOB_RULES,
  orderKey: QUEUED_TASK_RULES.orderKey,
  key: QUEUED_TASK_RULES.key,
  dedupKey: QUEUED_TASK_RULES.dedupKey,
  dedupMs: QUEUED_TASK_RULES.dedupMs,
  debounceKey: QUEUED_TASK_RULES.debounceKey,
  maxLosses: QUEUED_TASK_RULES.maxLosses,
  deadLetterMs: QUEUED_TASK_RULES.deadLetterMs,
  expiresInMs: QUEUED_TASK_RULES.expiresInMs,
  queue: UNCHECKED,
  timeZone: UNCHECKED,
  maxMissed: {
    isValid: value => Number.isInteger(value) && Number(value) >= 0,
    mustBe: 'a whole number from 0',
  },
}

/** What a new schedule runs, and when. */
export interface ScheduleDefinition extends ScheduleTaskOptions {
  /** A cron expression, such as `0 3 * * *` for 3:00 every day. */
  readonly times: string
  /** The name of the task. */
  readonly task: string
  /** The input of the task. Default `null`. */
  readonly input?: unknown
}

/** A schedule, with its name and its next run. */
export interface ScheduleInfo extends StoredSchedule {
  readonly name: string
  /** The time of the next run. Absent while the schedule is paused. */
  readonly next?: string | undefined
}

/** The options of `Schedules.list`. */
export interface ListSchedulesOptions {
  /** Lists only the schedules whose names begin with this text. Default: all. */
  readonly prefix?: string | undefined
  /** Lists at most this many. Default: no limit. */
  readonly limit?: number | undefined
}

const LIST_RULES: Rules<ListSchedulesOptions> = {
  prefix: { isValid: value => typeof value === 'string', mustBe: 'a text' },
  limit: { isValid: value => Number.isInteger(value) && Number(value) >= 1, mustBe: 'a whole number from 1' },
}
const READS_IN_FLIGHT = 256

/** A run of `Schedules.runNow`. It has exactly one of the two ids. */
export interface ScheduleRun {
  /** For `Cluster.task`, if the schedule has a queue. */
  readonly taskId?: string
  /** For `Cluster.job`. */
  readonly jobId?: string
}

/** The part of a `Cluster` that starts runs. */
interface Starter {
  submit(task: string, inputs: unknown[], options: Optional<JobOptions>): Promise<{ readonly id: string }>
  queue(name: string): Pick<Queue, 'add'>
}

/** There is no schedule of that name. */
export class ScheduleNotFoundError extends ConclaveError {
  override readonly name = 'ScheduleNotFoundError'
  constructor(name: string) {
    super(`there is no schedule '${name}'`, { code: 'SCHEDULE_NOT_FOUND' })
  }
}

/** The schedules of a cluster. They are stored on the servers, and the leader submits a job or adds a task for each run. */
export class Schedules {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #parse: CronParser | undefined
  readonly #timesOf: TimesOf | undefined
  /** Absent: that of this machine. */
  readonly #defaultZone: string | undefined
  readonly #trail: AuditTrail
  readonly #starter: Starter | undefined

  /** Use `Cluster.schedules` instead. */
  constructor(
    zk: ZooKeeper,
    layout: ClusterLayout,
    parse: CronParser | undefined,
    logger?: Logger,
    defaultZone?: string,
    starter?: Starter,
  ) {
    this.#defaultZone = defaultZone
    this.#starter = starter
    this.#zk = zk
    this.#layout = layout
    this.#parse = parse
    this.#timesOf = parse && rememberTimes(parse)
    this.#trail = new AuditTrail(zk, layout, logger)
  }

  /**
   * Creates or replaces the named schedule. This never starts or repeats a run, and a paused schedule stays paused. New times
   * count from this moment. Throws `UsageError`.
   */
  async set(name: string, definition: ScheduleDefinition): Promise<void> {
    checkSchedule(name, definition)
    const { times, task, input = null, ...declaredOptions } = definition
    const { maxMissed = 1, ...rest } = declaredOptions
    const { timeZone = this.#defaultZone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone, ...given } =
      rest
    const path = this.#pathOf(name)
    const parse = this.#parse
    if (parse === undefined) {
      throw new UsageError("cron expressions need the option 'cron': pass cron of the package conclave")
    }
    parse(times, { timeZone })
    const { options: jobOptions, ...target } = splitTarget(task, given)
    const options = resolveJobOptions(jobOptions)
    const maxBytes = target.queue === undefined ? MAX_VALUE_BYTES : MAX_INLINE_BYTES
    if (Buffer.byteLength(encodeInput(input, 0, options.encoding)) > maxBytes)
      throw new UsageError(
        `the input of a schedule can have ${maxBytes} bytes as JSON; pass a reference to it`,
      )
    const hasDefaultZone = rest.timeZone === undefined ? true : undefined
    const declared = { times, timeZone, hasDefaultZone, task, input, options, ...target, maxMissed } as const
    const replace = (stored: StoredSchedule): StoredSchedule =>
      redeclare(stored, declared, { parse, nowMs: this.#nowMs() })
    const isChanged = await untilAnswered(this.#zk, async () => {
      await this.#zk.ensurePath(this.#layout.schedules)
      for (;;) {
        const after = new Date(this.#nowMs()).toISOString()
        if (await isWritten(this.#zk.create(path, encodeSchedule({ ...declared, isPaused: false, after }))))
          return true
        try {
          return await this.#change(name, replace)
        } catch (error) {
          // Programs declare their schedules when they start, so a damaged record must not stop them.
          if (error instanceof CorruptScheduleError) await this.#setAside(name).catch(unlessNotFound)
          else unlessNotFound(error)
        }
      }
    })
    if (isChanged) await this.#trail.record('schedule.set', name, { times, task })
  }

  /** The schedules, by name. `Cluster.status` names those that are damaged. */
  async list(options: ListSchedulesOptions = {}): Promise<readonly ScheduleInfo[]> {
    const select = selectionOf(checkedListOptions(options))
    const paths = select(await listPaths(this.#zk, this.#layout.schedules), baseName)
    const found = await inParallel(
      paths,
      path => this.#infoOf(baseName(path)).catch(ignoring('SCHEDULE_NOT_FOUND', 'CORRUPT_SCHEDULE')),
      READS_IN_FLIGHT,
    )
    return found.filter(each => each !== undefined)
  }

  /**
   * Starts a further run at once, even if the schedule is paused or its last run is active. The scheduled times
   * stay. Throws `ScheduleNotFoundError`.
   */
  async runNow(name: string): Promise<ScheduleRun> {
    if (this.#starter === undefined) throw new UsageError('only cluster.schedules can start a run')
    const { task, input, options, queue, keys } = await untilAnswered(this.#zk, () => this.#infoOf(name))
    const { delayMs: _, retentionMs, ...shared } = options
    const run =
      queue === undefined
        ? { jobId: (await this.#starter.submit(task, [input], { ...shared, retentionMs })).id }
        : { taskId: (await this.#starter.queue(queue).add(task, input, { ...shared, ...keys })).id }
    await this.#trail.record('schedule.runNow', name, run)
    return run
  }

  /** Runs nothing until `resume`. Throws `ScheduleNotFoundError`. */
  async pause(name: string): Promise<void> {
    await this.#change(name, schedule => ({ ...schedule, isPaused: true }))
    await this.#trail.record('schedule.pause', name)
  }

  /** Resumes at the next scheduled time. Skips the runs missed during the pause. Throws `ScheduleNotFoundError`. */
  async resume(name: string): Promise<void> {
    await this.#change(name, schedule =>
      schedule.isPaused ? skipUntil({ ...schedule, isPaused: false }, this.#nowMs()) : schedule,
    )
    await this.#trail.record('schedule.resume', name)
  }

  /** Removes a schedule. A run that has begun continues. Throws `ScheduleNotFoundError`. */
  async remove(name: string): Promise<void> {
    await this.#remove(name, await untilAnswered(this.#zk, () => this.#examine(name)))
  }

  /** Leaves a later schedule of the same name alone. */
  async #remove(name: string, { stat: { czxid } }: Examined): Promise<void> {
    await untilAnswered(this.#zk, async () => {
      const znode = await this.#examine(name)
      if (znode.stat.czxid !== czxid) return
      // A corrupt schedule can be removed, but a schedule of a newer version cannot.
      decodeRecord(znode.data, znode.path)
      await plainly(name, deleteWithEntry({ zk: this.#zk, layout: this.#layout }, znode))
    }).catch(unlessNotFound)
    await this.#trail.record('schedule.remove', name)
  }

  /** Another program may have replaced the damaged record meanwhile. */
  async #setAside(name: string): Promise<void> {
    const znode = await this.#examine(name)
    try {
      decodeSchedule(znode.data, znode.path)
    } catch (error) {
      if (!(error instanceof CorruptScheduleError)) throw error
      await keepCopy({ zk: this.#zk, layout: this.#layout }, znode.path, undefined)
      await this.#remove(name, znode)
    }
  }

  #nowMs(): number {
    return this.#zk.platform.clock.wallMs()
  }

  #pathOf(name: string): string {
    checkScheduleName(name)
    return this.#layout.schedule(name)
  }

  #examine(name: string): Promise<Examined> {
    return plainly(name, examineLeaf(this.#zk, this.#pathOf(name)))
  }

  async #infoOf(name: string): Promise<ScheduleInfo> {
    const { data, path } = await this.#examine(name)
    const schedule = decodeSchedule(data, path)
    const { hasDefaultZone: _, ...shown } = schedule
    return { name, ...shown, next: this.#nextOf(schedule) }
  }

  #nextOf({ isPaused, times, timeZone, after }: StoredSchedule): string | undefined {
    if (isPaused) return undefined
    const sinceMs = Math.max(Date.parse(after), this.#nowMs())
    const nextMs = this.#timesOf?.({ times, timeZone }).next(sinceMs)
    return nextMs === undefined ? undefined : new Date(nextMs).toISOString()
  }

  /** Resolves to whether it has written anything. */
  #change(name: string, change: (schedule: StoredSchedule) => StoredSchedule): Promise<boolean> {
    return untilAnswered(this.#zk, async () => {
      const znode = await this.#examine(name)
      const schedule = decodeSchedule(znode.data, znode.path)
      const data = encodeSchedule(change(schedule))
      // A needless write would make the leader's submission of a run fail, and delay that run.
      if (data.equals(encodeSchedule(schedule))) return false
      await plainly(name, this.#zk.multi(replaceOps(znode, data)))
      return true
    })
  }
}

/** Returns the options that `list` knows. Throws `UsageError`. @internal */
export function checkedListOptions(given: ListSchedulesOptions | null): ListSchedulesOptions {
  if (!standsForSignal(given)) checkStrictly('schedules.list', given ?? {}, { prefix: true, limit: true })
  const options = { prefix: given?.prefix ?? undefined, limit: given?.limit ?? undefined }
  checkByRules('list', options, LIST_RULES)
  return options
}

/** Returns a function that applies the options of `list`. */
function selectionOf({
  prefix = '',
  limit,
}: ListSchedulesOptions): <Item>(items: readonly Item[], nameOf: (item: Item) => string) => Item[] {
  return (items, nameOf) =>
    items
      .map(item => ({ item, name: nameOf(item) }))
      .filter(({ name }) => name.startsWith(prefix))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .slice(0, limit)
      .map(({ item }) => item)
}

/** Throws `UsageError`. @internal */
export function checkScheduleName(name: string): void {
  const isWord = typeof name === 'string' && name !== '' && !name.includes('/')
  const problem = isWord ? pathProblem(`/${name}`) : 'it must be one word without /'
  if (problem !== undefined)
    throw new UsageError(`'${String(name)}' cannot be the name of a schedule: ${problem}`)
}

/** Checks what needs no parser of cron expressions. Throws `UsageError`. @internal */
export function checkSchedule(name: string, definition: ScheduleDefinition): void {
  const { times, task, input: _, ...options } = { ...definition }
  checkByRules('schedule', options, SCHEDULE_RULES)
  checkScheduleName(name)
  checkTaskName(task)
  if (typeof times !== 'string')
    throw new UsageError("the times of a schedule must be a cron expression, such as '0 3 * * *'")
}

/** Throws the error of the failed operation instead of a `MultiError`, and `ScheduleNotFoundError` for a missing znode. */
async function plainly<T>(name: string, request: Promise<T>): Promise<T> {
  try {
    return await request
  } catch (error) {
    const plain = error instanceof MultiError ? error.cause : error
    throw plain instanceof NoNodeError ? new ScheduleNotFoundError(name) : plain
  }
}
