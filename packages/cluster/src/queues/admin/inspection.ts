import type { TaskId } from '../../base/tasks/task-id.ts'
import type { Supply } from '../../dispatch/backlog.ts'
import { GROW_AFTER_MS } from '../../dispatch/slot-demand.ts'
import { decodeReference, isReference } from '../../storage/values/value-reference.ts'
import type { KindEntry, QueueEntry, Totals } from '../ledger/catalogue/catalogue.ts'
import { FIRST_ROW, NONE } from '../ledger/structures/columns.ts'
import type { Outcome } from '../ledger/outcomes/outcome.ts'
import type { TaskView } from '../model/messages.ts'
import { DEFAULT_SETTINGS } from '../model/queue-settings.ts'
import { LIVE_STATES } from '../model/task-filter.ts'
import type { QueueStats, TaskCounts, TaskNameStats } from '../model/views.ts'
import { Phase } from '../ready/ready-tasks.ts'
import { runningAttemptOf } from '../rules/tasks/attempt-notes.ts'
import { Durations } from './durations.ts'
import type { QueueState } from '../state/queue-state.ts'
import { rememberedOn, shelvesOf, storedOf } from '../shelf/shelf-counts.ts'
import { countsOf } from './search/row-source.ts'
import { fullViewOf, STATES } from './search/task-views.ts'
import { waitsOfQueue } from './search/waits.ts'
import { demandOf, usableSlotsOf } from './usable-slots.ts'

/** Finding the oldest tasks visits every row. With many rows, the result is cached for this long. */
const AGES_MS = 1_000
const MANY_ROWS = 10_000
/** KEDA polls this often by default, and must not miss the short tasks in between. */
export const RECENT_WORK_MS = 30_000

type Timings = Pick<TaskNameStats, 'waitMs' | 'runMs'> &
  Pick<Supply, 'spec' | 'averageRunMs'> & { readonly endedAtMs: number }
type Counts = { -readonly [Name in Exclude<keyof TaskCounts, 'expired'>]: number }

/** Answers the questions of people and monitors. */
export class Inspection {
  readonly #state: QueueState
  readonly #backlogs: ReadonlyMap<KindEntry, Timings>
  #ages = { atMs: -Infinity, dueAtMs: new Map<KindEntry, number>() }

  constructor(state: QueueState, backlogs: ReadonlyMap<KindEntry, Timings>) {
    this.#state = state
    this.#backlogs = backlogs
  }

  /** `stallOf` tells why no node can run the tasks of a backlog. A queue that nobody has used is empty. */
  stats(name: string | undefined, stallOf: (backlogId: string) => string | undefined): QueueStats[] {
    const { queues, kinds } = this.#state.ledger.catalogue
    const byTotals = new Map<Totals, KindEntry[]>()
    for (const kind of kinds.values()) byTotals.set(kind.totals, [...(byTotals.get(kind.totals) ?? []), kind])
    const roomless = new Map<QueueEntry, number>()
    for (const [{ queue }, { phases }] of this.#state.ready.tracks)
      roomless.set(queue, (roomless.get(queue) ?? 0) + phases[Phase.roomless]!)
    return (name === undefined ? [...queues.keys()].sort() : [name]).map(each => {
      const queue: QueueEntry | undefined = queues.get(each)
      const tasks = [...(queue?.totals ?? [])].map(([task, totals]) =>
        this.#nameStats(task, totals, byTotals.get(totals) ?? [], stallOf),
      )
      const counts = noCounts()
      for (const task of tasks)
        for (const field of Object.keys(counts) as (keyof Counts)[]) counts[field] += task[field]
      const expired = tasks.reduce((sum, task) => sum + (task.expired ?? 0), 0)
      const oldestWaitingMs = tasks.reduce((most, task) => Math.max(most, task.oldestWaitingMs), 0)
      const shelves = queue === undefined ? [] : [...shelvesOf(this.#state.ledger.shelves, queue)]
      const ownKinds = [...(queue?.totals.values() ?? [])].flatMap(totals => byTotals.get(totals) ?? [])
      const stats = {
        name: each,
        ...counts,
        ...(expired > 0 && { expired }),
        oldestWaitingMs,
        bytes: queue?.countedBytes ?? 0,
        rememberedKeys: (queue?.rememberedKeys ?? 0) + rememberedOn(shelves).keys,
        ...(shelves.length > 0 && { stored: storedOf(shelves) }),
        waitingForRoom: (queue && roomless.get(queue)) ?? 0,
        usableSlots: usableSlotsOf(this.#state, ownKinds),
        demand: this.#polledDemand(ownKinds, oldestWaitingMs < GROW_AFTER_MS ? counts.running : Infinity),
        settings: queue?.settings ?? DEFAULT_SETTINGS,
        tasks,
      }
      const waits = queue === undefined ? [] : waitsOfQueue(this.#state, queue, stats)
      return waits.length === 0 ? stats : { ...stats, waits }
    })
  }

  /** The slots that these backlogs should get. They must belong to one queue. */
  demand(backlogIds: readonly string[]): number {
    return this.#demandOf(backlogIds.flatMap(id => this.#state.ledger.catalogue.findKind(id) ?? []))
  }

  /** Weights the run time of each kind by its open tasks. */
  #demandOf(kinds: readonly KindEntry[]): number {
    let [tasks, totalMs, results] = [0, 0, 0]
    for (const kind of kinds) {
      const { waiting, running } = countsOf(this.#state, kind)
      const { averageRunMs, runMs } = this.#backlogs.get(kind)!
      const weight = waiting + running
      tasks += weight
      totalMs += weight * averageRunMs
      results += weight * runMs.counts.reduce((sum, count) => sum + count)
    }
    return tasks === 0
      ? 0
      : demandOf(this.#state, kinds, { runMs: totalMs / tasks, results: results / tasks })
  }

  /**
   * The demand for an autoscaler that neither knows the workers nor samples each second. Recent tasks, and tasks that no worker
   * can run, keep one slot. `maxSlots` cuts off a burst that may be over in a moment.
   */
  #polledDemand(kinds: readonly KindEntry[], maxSlots: number): number {
    const { ports } = this.#state
    const all = this.#demandOf(kinds)
    if (all === 0)
      return Number(kinds.some(kind => ports.now() - this.#backlogs.get(kind)!.endedAtMs < RECENT_WORK_MS))
    const runnable = kinds.filter(kind => ports.hasWorkerFor?.(this.#backlogs.get(kind)!.spec) !== false)
    const slots = runnable.length === kinds.length ? all : this.#demandOf(runnable)
    return Math.max(1, Math.min(slots, maxSlots))
  }

  /** Finds a row, or an outcome that no fold has packed. `packed` is the outcome that the caller has read. */
  inspect(id: TaskId, packed?: Outcome): TaskView | undefined {
    const row = this.#state.ledger.find(id)
    if (row !== NONE) return fullViewOf(this.#state, row, runningAttemptOf(this.#state, row))
    const outcome = packed ?? this.#state.ledger.outcomeOf(id)
    return outcome && this.isKept(outcome) ? fullViewOf(this.#state, outcome) : undefined
  }

  isKept({ expiresAtMs }: { readonly expiresAtMs: number }): boolean {
    return expiresAtMs > this.#state.ports.now()
  }

  /** Returns the owners of the large inputs and journal values that live tasks and dead letters need. */
  neededOwners(): Set<string> {
    const owners = new Set<string>()
    const note = (value: string): void =>
      void (isReference(value) && owners.add(decodeReference(value).owner!))
    for (const details of this.#state.tasks.details) {
      if (details?.inputOwner !== undefined) owners.add(details.inputOwner)
      if (details?.journal === undefined) continue
      for (const { end, lateResult } of details.journal.entries) note(lateResult ?? end?.value ?? '')
      for (const [, value] of details.journal.early) note(value)
    }
    return owners
  }

  #nameStats(
    task: string,
    totals: Totals,
    kinds: readonly KindEntry[],
    stallOf: (backlogId: string) => string | undefined,
  ): TaskNameStats {
    const counts = { ...noCounts(), ...totals }
    const [waitMs, runMs] = [new Durations(), new Durations()]
    let dueAtMs = Infinity
    let stalled: string | undefined
    for (const kind of kinds) {
      const own = countsOf(this.#state, kind)
      for (const state of LIVE_STATES) counts[state] += own[state]
      waitMs.merge(this.#backlogs.get(kind)!.waitMs)
      runMs.merge(this.#backlogs.get(kind)!.runMs)
      dueAtMs = Math.min(dueAtMs, own.dueAtMs, this.#oldestDueAtMs().get(kind) ?? Infinity)
      // The dispatcher keeps its last reason after the waiting tasks are cancelled.
      if (own.waiting > 0) stalled ??= stallOf(kind.id)
    }
    const oldestWaitingMs =
      counts.waiting === 0 ? 0 : Math.max(0, Math.floor(this.#state.ports.now() - dueAtMs))
    return { task, ...counts, oldestWaitingMs, waitMs, runMs, stalled }
  }

  #oldestDueAtMs(): ReadonlyMap<KindEntry, number> {
    const { tasks, ready, ports } = this.#state
    const atMs = ports.now()
    if (atMs - this.#ages.atMs < (tasks.kinds.length < MANY_ROWS ? 1 : AGES_MS)) return this.#ages.dueAtMs
    const dueAtMs = new Map<KindEntry, number>()
    for (let row = FIRST_ROW; row < tasks.kinds.length; row++) {
      const phase = ready.phaseOf(row)
      if (STATES[phase] !== 'waiting' || phase === Phase.unwritten) continue
      const resumedAtMs = tasks.details[row]?.journal?.entries.reduce(
        (last, { end }) => Math.max(last, end?.atMs ?? 0),
        0,
      )
      const ownAtMs = Math.max(tasks.addedAtMs[row]!, ready.dueAtMsOf(row), resumedAtMs ?? 0)
      if (ownAtMs < (dueAtMs.get(tasks.kinds[row]!) ?? Infinity)) dueAtMs.set(tasks.kinds[row]!, ownAtMs)
    }
    this.#ages = { atMs, dueAtMs }
    return dueAtMs
  }
}

function noCounts(): Counts {
  return {
    waiting: 0,
    delayed: 0,
    running: 0,
    parked: 0,
    dead: 0,
    added: 0,
    succeeded: 0,
    failed: 0,
    cancelled: 0,
    retried: 0,
  }
}
