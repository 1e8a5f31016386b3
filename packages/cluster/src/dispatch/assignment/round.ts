import { mapPacked } from '@conclave/core'
import { ambiguityOf } from '../../base/tasks/task.ts'
import type { Agenda, Entry } from '../agenda.ts'
import { isSuitable } from './suitability.ts'
import type { Taker } from '../backlog.ts'
import { Batches } from './batches.ts'
import type { DispatchEffect } from '../dispatch-events.ts'
import { COMMIT_MS } from './foresight.ts'
import { Merge, type MergeRound } from './merge.ts'
import { movableIdsOf, recallStrictly } from './recalls.ts'
import { QUEUE_WINDOW_MS, type WorkerLoad } from '../worker-load.ts'

/** Hands out ready tasks, the most important first. `workers` are those that may get tasks. */
export function assignTasks(
  agenda: Agenda,
  workers: readonly WorkerLoad[],
  nowMs: number,
): DispatchEffect<never>[] {
  return new Round(agenda, workers, nowMs).run()
}

/**
 * Merges the backlogs by the rank of their next task. A backlog goes on until the workers are full, or until its next task ranks
 * behind that of another backlog. Ranks only fall during a round. One of the siblings of a queue stands for all of them.
 */
class Round implements MergeRound {
  readonly nowMs: number
  readonly batches: Batches
  readonly #agenda: Agenda
  readonly #workers: readonly WorkerLoad[]
  readonly #free: Set<WorkerLoad>
  /** The backlogs that may get more workers, by their last known rank. The best comes last. */
  readonly #waiting: Entry[] = []
  /** The ready siblings of each queue. A single backlog needs no merge. */
  readonly #siblings = new Map<
    string | undefined,
    { readonly entries: Entry[]; readonly merge: Merge | undefined }
  >()
  /** The workers that can run each backlog. */
  readonly #able = new Map<Entry, WorkerLoad[]>()
  /** For each full worker, the priority of a task that has found no room. Less important tasks must not pass that task. */
  readonly #floors = new Map<WorkerLoad, number>()
  /** The backlogs whose tasks need idle slots. */
  readonly #unbuffered: readonly Entry[]
  readonly #recalls: DispatchEffect<never>[] = []

  constructor(agenda: Agenda, workers: readonly WorkerLoad[], nowMs: number) {
    this.#agenda = agenda
    this.#workers = workers
    this.nowMs = nowMs
    this.batches = new Batches(nowMs)
    this.#free = new Set(workers.filter(worker => worker.isFreeAt(nowMs)))
    const waiting = this.#waiting
    for (const entry of agenda.rank()) {
      if (this.#siblings.has(entry.backlog.spec.queue)) continue
      if (entry.backlog.sibling !== undefined) this.#gatherSiblings(entry)
      waiting.push(entry)
    }
    if (this.#siblings.size > 0 && waiting.length > 1) {
      for (const entry of waiting)
        if (entry.backlog.sibling !== undefined) entry.turn = this.#turnOf(entry.backlog.spec.queue!)
      waiting.sort(agenda.compare)
    }
    waiting.reverse()
    this.#unbuffered = waiting.length > 1 ? agenda.ready.filter(needsIdleSlot).reverse() : []
  }

  run(): DispatchEffect<never>[] {
    const waiting = this.#waiting
    for (let entry = waiting.pop(); entry !== undefined; entry = waiting.pop()) {
      if (!this.#serve(entry)) continue
      waiting.splice(waiting.findLastIndex(other => this.#agenda.compare(other, entry) >= 0) + 1, 0, entry)
    }
    const assignments = this.batches.toAssignments()
    if (assignments.length > 0) this.#agenda.passTurn(assignments.at(-1)!.spec)
    return [...assignments, ...this.#recalls]
  }

  workersFor(entry: Entry): WorkerLoad[] {
    const { averageRunMs, priority } = entry.backlog
    if (!this.#able.has(entry)) this.#able.set(entry, this.#findWorkers(entry))
    const loadOf = (worker: WorkerLoad): number => {
      if (worker.workerId === entry.foreseen?.workerId) return -1
      if (worker.isSelf && averageRunMs < COMMIT_MS) return worker.usage + 1
      return worker.seemsIdle(averageRunMs, this.nowMs) ? 0 : worker.usage
    }
    // Workers with the same load take turns. Short tasks stay with the first worker, because its warm caches
    // save a fifth of their cost. A failure ends that worker's turn, or a broken worker would get every task and retry.
    const turnOf = ({ assignedAtMs, failedAtMs }: WorkerLoad): number =>
      averageRunMs < COMMIT_MS ? failedAtMs : assignedAtMs
    return this.#able
      .get(entry)!
      .filter(worker => this.#free.has(worker) && priority >= (this.#floors.get(worker) ?? priority))
      .sort((a, b) => loadOf(a) - loadOf(b) || turnOf(a) - turnOf(b))
  }

  roomOf(entry: Entry, worker: WorkerLoad): number {
    if (needsIdleSlot(entry)) return worker.idleSlots
    const { spec, averageRunMs, averageResultChars, priority, sibling } = entry.backlog
    if (spec.queue !== undefined && worker.isStalledAt(this.nowMs)) return 0
    return Math.min(
      worker.roomFor(spec, averageRunMs, priority, sibling !== undefined, averageResultChars),
      this.#fairShareOf(entry, worker),
    )
  }

  onFull(entry: Entry, workers: readonly WorkerLoad[]): void {
    if (needsIdleSlot(entry)) for (const worker of workers) this.#awaitSlot(worker, entry)
    else if (this.#waiting.length > 0)
      for (const worker of workers)
        if (this.roomOf(entry, worker) <= 0) this.#floors.set(worker, entry.backlog.priority)
  }

  /**
   * Finds the siblings with ready tasks. It asks each sibling, because the agenda may not know yet that a
   * sibling with an earlier task is ready.
   */
  #gatherSiblings(first: Entry): void {
    const { spec, sibling } = first.backlog
    const entries: Entry[] = []
    for (const entry of this.#agenda.ofQueue(spec.queue!))
      if (entry === first || entry.backlog.readyCount(this.nowMs) > 0) entries.push(entry)
    const merge = entries.length > 1 || sibling!.hasStored ? new Merge(this, entries) : undefined
    // Touch the siblings, because ranking their tasks can find a key at its limit, which changes what is ready.
    if (merge !== undefined) for (const { backlog } of entries) this.#agenda.touch(backlog.spec.id)
    this.#siblings.set(spec.queue, { entries, merge })
  }

  /**
   * Returns the turn of a queue: the latest of its siblings. For an idle worker, only the siblings that it can run
   * count.
   */
  #turnOf(queue: string): number {
    const all = [...this.#agenda.ofQueue(queue)]
    const latestOf = (some: readonly Entry[]): number => Math.max(...some.map(({ backlog }) => backlog.turn))
    let turn = latestOf(all)
    for (const worker of this.#free) {
      const canRun = ({ backlog }: Entry): boolean => worker.canRun(backlog.spec)
      if (worker.hasIdleSlot && !worker.isReserve && this.#siblings.get(queue)!.entries.some(canRun))
        turn = Math.min(turn, latestOf(all.filter(canRun)))
    }
    return turn
  }

  /**
   * Whether another backlog must interrupt this one. Turns count within a round only for backlogs that share
   * limits. For the others, the windows of the workers give each backlog its share.
   */
  #isOutranked(entry: Entry, priority?: number): boolean {
    const rival = this.#waiting.at(-1)
    if (rival === undefined) return false
    const { backlog } = entry
    entry.priority = priority ?? backlog.priority
    if (backlog.sharesLimits && backlog.sibling === undefined) entry.turn = backlog.turn
    return this.#agenda.compare(rival, entry) < 0
  }

  /** Returns whether another backlog has interrupted this one. */
  #serve(entry: Entry): boolean {
    const siblings = this.#siblings.get(entry.backlog.spec.queue)
    if (siblings?.merge === undefined) return this.#isOutranked(entry) || this.#serveAlone(entry)
    for (const each of siblings.entries) {
      const workers = each.backlog.suspect === undefined ? [] : this.workersFor(each)
      const takers = workers.map(worker => this.#takerOf(each, worker, () => true))
      each.backlog.placement.placeSuspects!(each.backlog, takers, this.nowMs)
      if (each.backlog.suspect !== undefined) this.onFull(each, workers)
    }
    return siblings.merge.run(priority => this.#isOutranked(entry, priority))
  }

  #serveAlone(entry: Entry): boolean {
    const { backlog } = entry
    const able = this.workersFor(entry)
    if (able.length === 0) return false
    let isInterrupted = false
    const goesOn = (): boolean => !(isInterrupted = this.#isOutranked(entry))
    backlog.placement.place(
      backlog,
      mapPacked(able, worker => this.#takerOf(entry, worker, goesOn)),
      this.nowMs,
    )
    if (!isInterrupted && backlog.readyCount(this.nowMs) > 0) this.onFull(entry, able)
    return isInterrupted
  }

  #takerOf(entry: Entry, worker: WorkerLoad, goesOn: () => boolean): Taker {
    return {
      room: this.roomOf(entry, worker),
      slots: worker.slots,
      idleSlots: worker.idleSlots,
      suspects: worker.suspects.size,
      isIdle: worker.node.inFlightCount === 0,
      take: (index, isSuspect) => {
        this.batches.start(entry, worker, index)
        if (isSuspect === true) worker.suspects.add(`${index} ${entry.backlog.spec.id}`)
        return goesOn()
      },
      reserve: forMs => {
        worker.node.isolatedUntilMs = this.nowMs + forMs
        for (const each of this.#free) if (each.node === worker.node) this.#free.delete(each)
      },
    }
  }

  /**
   * How many tasks this backlog gives the worker in one turn. A rival that needs idle slots gets one task per
   * slot in a turn, and this share takes no longer.
   */
  #fairShareOf({ backlog }: Entry, worker: WorkerLoad): number {
    const rival = this.#unbuffered.find(other => {
      const { spec, priority } = other.backlog
      if (priority !== backlog.priority || (spec.order !== undefined && backlog.spec.order !== undefined))
        return false
      const merge = this.#siblings.get(spec.queue)?.merge
      if (merge === undefined) return worker.canRun(spec)
      return spec.queue !== backlog.spec.queue && merge.firstFor(worker) === other
    })
    if (rival === undefined || rival.backlog.readyCount(this.nowMs) === 0) return Infinity
    const ratio = Math.round(rival.backlog.averageRunMs / Math.max(backlog.averageRunMs, 0.001))
    return Math.max(1, ratio) * worker.idleSlots
  }

  /**
   * Keeps the backlogs behind this one from filling the worker's window. Otherwise no slot would become idle
   * for this backlog.
   */
  #awaitSlot(worker: WorkerLoad, { backlog }: Entry): void {
    if (worker.idleSlots > 0) return
    this.#free.delete(worker)
    if (!worker.hasQueue || worker.isCongested) return
    const isOvertaken = [...worker.inFlight].some(
      ({ priority, attempts }) => priority < backlog.priority && attempts.size > attempts.begun,
    )
    if (isOvertaken) this.#recalls.push(...recallStrictly([worker], movableIdsOf(this.#agenda, worker)))
  }

  #findWorkers(entry: Entry): WorkerLoad[] {
    const { backlog } = entry
    const { spec, awaitsRivals } = backlog
    if (awaitsRivals) return []
    const capable = this.#workers.filter(worker => worker.canRun(spec))
    if (capable.some(worker => !worker.isReserve)) entry.unableSinceMs = undefined
    else entry.unableSinceMs ??= this.nowMs
    const able = capable.filter(worker => this.#free.has(worker) && isSuitable(worker, entry, this.nowMs))
    if (able.length === 0) return able
    this.#agenda.touch(spec.id)
    const rivals = capable.filter(worker => !worker.hasHandlers)
    const message = ambiguityOf(
      spec.task,
      mapPacked(rivals, worker => worker.namesOf(spec)),
    )
    if (message === undefined) return able
    backlog.refuse({ name: 'UnrecoverableError', message })
    return []
  }
}

/**
 * Whether these tasks may go only to idle slots. That includes long tasks, which gain nothing from being
 * fetched ahead.
 */
function needsIdleSlot({ backlog, cautiousStarts }: Entry): boolean {
  const { spec, isPaced, averageRunMs } = backlog
  const isLong = spec.queue !== undefined && averageRunMs > QUEUE_WINDOW_MS
  return isLong || backlog.hasAtMostOnce || backlog.hasDeadlines === true || isPaced || cautiousStarts > 0
}
