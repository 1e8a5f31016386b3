import { currentActor, orAborted, sleep, UsageError } from '@conclave/core'
import { limited, type WaitOptions } from '@conclave/recipes'
import { checkByRules, FLAG, SIGNAL, UNCHECKED, type Rules } from '../../base/tasks/option-rules.ts'
import { QUEUED_TASK_RULES } from '../../base/tasks/queue-options.ts'
import type { BulkAction, Removal } from '../model/control.ts'
import { bulkSteps, type Ask, type BulkPlan } from '../model/bulk-steps.ts'
import { answerLost } from '../model/errors.ts'
import {
  encodeFilter,
  ENDED_STATES,
  FILTER_OPTIONS,
  LIVE_STATES,
  statesOf,
  type TaskQuery,
} from '../model/task-filter.ts'
import type { QueuedTaskState } from '../model/views.ts'
import type { AnswerWatch, QueueConnection } from './queue-connection.ts'

/** The options of a bulk action. `timeoutMs` limits each request. An abort leaves the action half done. */
export interface BulkOptions extends WaitOptions {
  /** Only counts the tasks that the action would touch. Default false. */
  readonly dryRun?: boolean | undefined
}

/** The options of `Queue.retryAll` and `Queue.runAllNow`. */
export interface SpreadOptions extends BulkOptions {
  /** The tasks become due one after the other, evenly over this many milliseconds. Default 0: all at once. */
  readonly spreadMs?: number | undefined
}

export type ListSchedules = () => Promise<
  readonly { readonly name: string; readonly queue?: string | undefined }[]
>

export type EndWaitsOptions = WaitOptions & { readonly key?: string | undefined }

const END_WAITS_RULES: Rules<EndWaitsOptions> = {
  key: QUEUED_TASK_RULES.key,
  timeoutMs: UNCHECKED,
  signal: SIGNAL,
}
const POSTPONED: TaskQuery = {
  state: 'delayed',
  errorPattern: 'RetryLaterError: the task asks to run again in # ms',
}

const BULK_RULES: Rules<BulkOptions> = { dryRun: FLAG, timeoutMs: UNCHECKED, signal: SIGNAL }
const SPREAD_RULES: Rules<SpreadOptions> = { ...BULK_RULES, spreadMs: QUEUED_TASK_RULES.delayMs }
const FILTER_RULES = Object.fromEntries(Object.keys(FILTER_OPTIONS).map(name => [name, UNCHECKED]))
const METHODS = {
  cancel: 'cancelAll',
  retry: 'retryAll',
  discard: 'discardAll',
  runNow: 'runAllNow',
  remove: 'removeAll',
} as const

const STATES_OF: Readonly<Record<(typeof METHODS)[BulkAction], readonly QueuedTaskState[]>> = {
  cancelAll: ['waiting', 'delayed', 'running', 'parked'],
  retryAll: ['dead'],
  discardAll: ['dead'],
  removeAll: [...LIVE_STATES, ...ENDED_STATES],
  // A delayed task behind its order key is `waiting`, and a flow in the backoff of a step is `parked`.
  runAllNow: ['waiting', 'delayed', 'parked'],
}

/** How long to wait while the servers are behind. */
const BUSY_MS = 50
/** How often `remove` empties a queue before it gives up. */
const MAX_REMOVAL_ROUNDS = 10

/** The actions on many tasks of one queue. */
export class BulkActions {
  readonly #connection: QueueConnection
  readonly #queue: string
  readonly #listSchedules: ListSchedules

  constructor(connection: QueueConnection, queue: string, listSchedules: ListSchedules) {
    this.#listSchedules = listSchedules
    this.#connection = connection
    this.#queue = queue
  }

  /** Resolves to the number of tasks. */
  async apply(action: BulkAction, given: TaskQuery, options: SpreadOptions = {}): Promise<number> {
    const method = METHODS[action]
    // An array, a date or a promise has no fields of a filter, and would match every task by mistake.
    if (Object.prototype.toString.call(given) !== '[object Object]')
      throw new UsageError(`${method} needs a filter; {} matches all tasks`)
    checkByRules(`the filter of ${method}`, given, FILTER_RULES)
    const unset = Object.entries(given).find(([, value]) => value === undefined)?.[0]
    if (unset !== undefined)
      throw new UsageError(
        `${unset} in the filter of ${method} is undefined; to match all tasks, leave it out`,
      )
    checkByRules(method, options, action === 'retry' || action === 'runNow' ? SPREAD_RULES : BULK_RULES)
    const { dryRun, spreadMs, ...wait } = options
    const filter = encodeFilter(given)
    const misfit = whyNoMatch(method, filter)
    if (misfit !== undefined) throw new UsageError(misfit)
    const count = await this.#run({ action, filter, dryRun, spreadMs }, wait)
    if ((action === 'cancel' || action === 'remove') && count > 0 && dryRun !== true)
      await this.#connection.awaitWorkers(wait.signal)
    return count
  }

  /** Like `apply` with an empty filter, under its own name in the audit trail. */
  applyToDead(type: 'retry' | 'discard', wait: WaitOptions = {}): Promise<number> {
    return this.#run({ action: type, filter: {}, auditAs: `dead-letters.${type}` }, wait)
  }

  /** The holds end first. Otherwise this could end the hold that a released task asks for anew. */
  async endWaits(options: EndWaitsOptions = {}): Promise<number> {
    checkByRules('endWaits', options, END_WAITS_RULES)
    const { key, ...wait } = options
    await this.#connection.askCurrent({ type: 'endHolds', queue: this.#queue, key, by: currentActor() }, wait)
    return this.apply('runNow', { ...POSTPONED, ...(key !== undefined && { key }) }, wait)
  }

  /** A task may die while others are cancelled, so the dead letters go last. */
  async empty(options: BulkOptions = {}): Promise<number> {
    checkByRules('empty', options, BULK_RULES)
    return (await this.apply('cancel', {}, options)) + (await this.apply('discard', {}, options))
  }

  async remove(options: BulkOptions = {}): Promise<number> {
    checkByRules('remove', options, BULK_RULES)
    await this.#refuseScheduled(options)
    const { dryRun, ...wait } = options
    if (dryRun === true) return this.empty(options)
    const request = { type: 'removeQueue', queue: this.#queue, by: currentActor() } as const
    // The request comes first, so that a leader that refuses it has cancelled no task.
    for (let [from, rounds, count] = [0, 0, 0]; ;) {
      const removal = await this.#connection.askCurrent<Removal>({ ...request, from }, wait)
      if (removal === 'removed') return count
      if (removal !== 'hasTasks') from = removal
      else if (rounds++ < MAX_REMOVAL_ROUNDS) count += await this.empty(options)
      else
        throw new UsageError(
          `the queue '${this.#queue}' was emptied, but tasks keep arriving; stop its producers, and remove it again`,
        )
    }
  }

  /** The schedule's next run would create the queue again, without its limits. */
  async #refuseScheduled({ timeoutMs = this.#connection.waitMs, signal }: WaitOptions): Promise<void> {
    const { platform } = this.#connection.source
    const schedules = await limited(platform.clock, 'listing the schedules', { timeoutMs, signal }, own =>
      orAborted(this.#listSchedules(), own),
    )
    const first = schedules.find(({ queue }) => queue === this.#queue)
    if (first !== undefined)
      throw new UsageError(
        `the schedule '${first.name}' adds to the queue '${this.#queue}'; remove the schedule first`,
      )
  }

  async #run(plan: Omit<BulkPlan, 'queue' | 'by'>, wait: WaitOptions): Promise<number> {
    const watch: AnswerWatch = {}
    const ask: Ask = request => this.#connection.askCurrent(request, wait, watch)
    let count = 0
    for await (const step of bulkSteps(ask, { ...plan, queue: this.#queue, by: currentActor() }))
      if (step === 'busy') await sleep(this.#connection.source.platform.clock, BUSY_MS, wait.signal)
      else count += step
    if (watch.isLost !== true) return count
    throw answerLost(`how many tasks this call has removed; it has ended, and has removed at least ${count}`)
  }
}

/** Returns why a bulk action cannot apply to a state of its filter. @internal */
function whyNoMatch(method: keyof typeof STATES_OF, { state = [] }: TaskQuery): string | undefined {
  const states = STATES_OF[method]
  const misfit = statesOf({ state }).find(each => !states.includes(each))
  return misfit && `${method} cannot apply to ${misfit} tasks, only to ${states.join(', ')} tasks`
}
