import { currentActor, orAborted, sleep, UsageError } from '@conclave/core'
import { limited, type WaitOptions } from '@conclave/recipes'
import { checkByRules, FLAG, UNCHECKED, type Rules } from '../../tasks/option-rules.ts'
import { QUEUED_TASK_RULES } from '../../tasks/queue-options.ts'
import type {
  Applied,
  ApplyRequest,
  BulkAction,
  ControlRequest,
  DiscardShelvesRequest,
  Removal,
  Selected,
  Selection,
  ShelfTarget,
  Target,
} from '../model/control.ts'
import { encodeFilter, FILTER_OPTIONS, type TaskFilter } from '../model/task-filter.ts'
import { DEFAULT_WAIT_MS } from './commands.ts'
import type { QueueConnection } from './queue-connection.ts'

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

const BULK_RULES: Rules<BulkOptions> = { dryRun: FLAG, timeoutMs: UNCHECKED, signal: UNCHECKED }
const SPREAD_RULES: Rules<SpreadOptions> = { ...BULK_RULES, spreadMs: QUEUED_TASK_RULES.delayMs }
const FILTER_RULES = Object.fromEntries(Object.keys(FILTER_OPTIONS).map(name => [name, UNCHECKED]))
const METHODS = {
  cancel: 'cancelAll',
  retry: 'retryAll',
  discard: 'discardAll',
  runNow: 'runAllNow',
} as const

/** A request of this size takes the leader a few milliseconds. */
const TARGETS_PER_REQUEST = 1_000
/** A larger action handles its targets shelf by shelf, except for tasks with order keys. */
const MAX_IN_TURN = 10_000
/** How long to wait while the servers are behind. */
const BUSY_MS = 50
/** How often `remove` empties a queue before it gives up. */
const MAX_REMOVAL_ROUNDS = 10

/** The actions on many tasks of one queue. The leader's side is `admin/bulk-actions.ts`. */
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
  async apply(action: BulkAction, given: TaskFilter, options: SpreadOptions = {}): Promise<number> {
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
    const { dryRun, spreadMs = 0, ...wait } = options
    const selection: Selection = { action, queue: this.#queue, filter: encodeFilter(given) }
    const by = currentActor()
    if (dryRun === true)
      return action === 'runNow' ? (await this.#select(selection, wait)).length : this.#count(selection, wait)
    const discarded = action === 'discard' ? await this.#discardShelves(selection, by, wait) : undefined
    const targets = await this.#select(selection, wait)
    const stepMs = spreadMs / targets.length
    const requestAt = (at: number): ApplyRequest => ({
      type: 'apply',
      ...selection,
      targets: targets.slice(at, at + TARGETS_PER_REQUEST),
      spread: spreadMs === 0 ? undefined : { firstMs: at * stepMs, stepMs },
      total: at === 0 && discarded === undefined ? targets.length : undefined,
      by,
    })
    const count = (discarded ?? 0) + (await this.#send(targets.length, requestAt, wait))
    if (action === 'cancel' && count > 0) await this.#connection.awaitWorkers(wait.signal)
    return count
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
  async #refuseScheduled({ timeoutMs = DEFAULT_WAIT_MS, signal }: WaitOptions): Promise<void> {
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

  /** Returns the targets in the order in which the action must take them. */
  async #select(selection: Selection, wait: WaitOptions): Promise<Target[]> {
    const targets: Target[] = []
    for (let after: number | undefined = 0; after !== undefined;) {
      const selected: Selected = await this.#connection.askCurrent(
        { type: 'select', ...selection, after },
        wait,
      )
      targets.push(...selected.targets)
      after = selected.next
    }
    if (selection.action !== 'cancel') return byShelf(targets)
    // Cancel the newest first and children last. Otherwise a successor would start, or a parent resume.
    targets.reverse()
    const isChild = ([, , group]: Target): boolean => group === 'child'
    return byShelf(targets.filter(target => !isChild(target))).concat(targets.filter(isChild))
  }

  #count(selection: Selection, wait: WaitOptions): Promise<number> {
    return this.#connection.askCurrent({ type: 'select', ...selection, after: 0, isCount: true }, wait)
  }

  /** Resolves to the number of tasks, or to `undefined` if no shelf matches as a whole. */
  async #discardShelves(selection: Selection, by: string, wait: WaitOptions): Promise<number | undefined> {
    const shelves = await this.#connection.askCurrent<ShelfTarget[]>(
      { type: 'selectShelves', ...selection },
      wait,
    )
    if (shelves.length === 0) return undefined
    const total = await this.#count(selection, wait)
    const requestAt = (at: number): DiscardShelvesRequest => ({
      type: 'discardShelves',
      queue: this.#queue,
      targets: shelves.slice(at, at + TARGETS_PER_REQUEST),
      total: at === 0 ? total : undefined,
      by,
    })
    return this.#send(shelves.length, requestAt, wait)
  }

  /** Sends requests until the leader has handled all targets. Resolves to the number of tasks. */
  async #send(
    targets: number,
    requestAt: (at: number) => ControlRequest,
    wait: WaitOptions,
  ): Promise<number> {
    let count = 0
    for (let at = 0; at < targets;) {
      const applied = await this.#connection.askCurrent<Applied>(requestAt(at), wait)
      at += applied.handled
      count += applied.count
      if (applied.handled === 0) await sleep(this.#connection.source.platform.clock, BUSY_MS, wait.signal)
    }
    return count
  }
}

/** Groups the targets by shelf. Many shelves may overlap, and the ledger cannot hold them all at once. */
function byShelf(targets: Target[]): Target[] {
  if (targets.length <= MAX_IN_TURN) return targets
  const shelves = new Map<number, Target[]>()
  for (const target of targets) {
    const [, , shelf] = target
    if (typeof shelf === 'number') (shelves.get(shelf) ?? shelves.set(shelf, []).get(shelf)!).push(target)
  }
  const ordered: Target[] = []
  for (const target of targets) {
    const own = typeof target[2] === 'number' ? shelves.get(target[2])! : undefined
    if (own === undefined) ordered.push(target)
    else if (own[0] === target) ordered.push(...own)
  }
  return ordered
}
