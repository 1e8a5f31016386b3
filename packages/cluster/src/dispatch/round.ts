import { ambiguityOf } from '../tasks/task.ts'
import type { Agenda, Entry } from './agenda.ts'
import { isSuitable } from './assignment.ts'
import type { Taker } from './backlog.ts'
import { Batches } from './batches.ts'
import type { DispatchEffect } from './dispatch-events.ts'
import { COMMIT_MS } from './foresight.ts'
import { movableIdsOf, recallStrictly } from './recalls.ts'
import { QUEUE_WINDOW_MS, type WorkerLoad } from './worker-load.ts'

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
 * behind that of another backlog. Ranks only fall during a round.
 */
class Round {
  readonly #agenda: Agenda
  readonly #workers: readonly WorkerLoad[]
  readonly #nowMs: number
  readonly #batches: Batches
  readonly #free: Set<WorkerLoad>
  /** The backlogs that may get more workers, by their last known rank. The best comes last. */
  readonly #waiting: Entry[]
  /** The workers that can run each backlog that was interrupted. */
  readonly #able = new Map<Entry, WorkerLoad[]>()
  /** For each full worker, the priority of a task that has found no room. Less important tasks must not pass that task. */
  readonly #floors = new Map<WorkerLoad, number>()
  /** The backlogs whose tasks need idle slots. */
  readonly #unbuffered: readonly Entry[]
  readonly #recalls: DispatchEffect<never>[] = []

  constructor(agenda: Agenda, workers: readonly WorkerLoad[], nowMs: number) {
    this.#agenda = agenda
    this.#workers = workers
    this.#nowMs = nowMs
    this.#batches = new Batches(nowMs)
    this.#free = new Set(workers.filter(worker => worker.isFreeAt(nowMs)))
    this.#waiting = agenda.rank().toReversed()
    this.#unbuffered = this.#waiting.length > 1 ? this.#waiting.filter(needsIdleSlot) : []
  }

  run(): DispatchEffect<never>[] {
    const waiting = this.#waiting
    for (let entry = waiting.pop(); entry !== undefined; entry = waiting.pop()) {
      if (!this.#isOutranked(entry) && !this.#serve(entry)) continue
      waiting.splice(waiting.findLastIndex(other => this.#agenda.compare(other, entry) >= 0) + 1, 0, entry)
    }
    const assignments = this.#batches.toAssignments()
    if (assignments.length > 0) this.#agenda.passTurn(assignments.at(-1)!.spec)
    return [...assignments, ...this.#recalls]
  }

  /** Without shared limits, turns count only between rounds. The windows of the workers then give each backlog its share. */
  #isOutranked(entry: Entry): boolean {
    const rival = this.#waiting.at(-1)
    if (rival === undefined) return false
    const { backlog } = entry
    entry.priority = backlog.priority
    if (backlog.sharesLimits) entry.turn = backlog.turn
    return this.#agenda.compare(rival, entry) < 0
  }

  /** Returns whether another backlog has interrupted this one. */
  #serve(entry: Entry): boolean {
    const { backlog } = entry
    const { spec, averageRunMs, priority } = backlog
    const able = (this.#able.get(entry) ?? this.#findWorkers(entry)).filter(
      worker => this.#free.has(worker) && priority >= (this.#floors.get(worker) ?? priority),
    )
    if (able.length === 0) return false
    const nowMs = this.#nowMs
    let isInterrupted = false
    const needsSlot = needsIdleSlot(entry)
    const roomOf = (worker: WorkerLoad): number =>
      needsSlot
        ? worker.idleSlots
        : Math.min(worker.roomFor(spec, averageRunMs, backlog.priority), this.#fairShareOf(entry, worker))
    const takerOf = (worker: WorkerLoad): Taker => ({
      room: roomOf(worker),
      slots: worker.slots,
      idleSlots: worker.idleSlots,
      suspects: worker.suspects.size,
      isIdle: worker.node.inFlightCount === 0,
      take: (index, isSuspect) => {
        this.#batches.start(entry, worker, index)
        if (isSuspect === true) worker.suspects.add(`${index} ${spec.id}`)
        return !(isInterrupted = this.#isOutranked(entry))
      },
      reserve: forMs => {
        worker.node.exclusiveUntilMs = nowMs + forMs
        for (const each of this.#free) if (each.node === worker.node) this.#free.delete(each)
      },
    })
    const loadOf = (worker: WorkerLoad): number => {
      if (worker.workerId === entry.foreseen?.workerId) return -1
      return worker.isSelf && averageRunMs < COMMIT_MS ? worker.usage + 1 : worker.usage
    }
    // Workers with the same load take turns. Short tasks stay with the first, whose warm caches save a fifth of their cost.
    const turnOf = ({ assignedAtMs }: WorkerLoad): number => (averageRunMs < COMMIT_MS ? 0 : assignedAtMs)
    able.sort((a, b) => loadOf(a) - loadOf(b) || turnOf(a) - turnOf(b))
    backlog.placement.place(backlog, able.map(takerOf), nowMs)
    if (isInterrupted) this.#able.set(entry, able)
    else if (needsSlot && backlog.readyCount(nowMs) > 0)
      for (const worker of able) this.#awaitSlot(worker, entry)
    else if (this.#waiting.length > 0 && backlog.readyCount(nowMs) > 0)
      for (const worker of able) if (roomOf(worker) <= 0) this.#floors.set(worker, backlog.priority)
    return isInterrupted
  }

  /** A rival that needs idle slots gets one task per slot in each turn. So a turn of this backlog takes no longer. */
  #fairShareOf({ backlog, priority }: Entry, worker: WorkerLoad): number {
    const rival = this.#unbuffered.find(
      ({ backlog: { spec }, priority: other }) =>
        other === priority &&
        (spec.order === undefined || backlog.spec.order === undefined) &&
        worker.canRun(spec),
    )
    if (rival === undefined || rival.backlog.readyCount(this.#nowMs) === 0) return Infinity
    const ratio = Math.round(rival.backlog.averageRunMs / Math.max(backlog.averageRunMs, 0.001))
    return Math.max(1, ratio) * worker.idleSlots
  }

  /** A slot becomes idle only if the backlogs behind this one stop filling the worker's window. */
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
    else entry.unableSinceMs ??= this.#nowMs
    const able = capable.filter(worker => this.#free.has(worker) && isSuitable(worker, entry, this.#nowMs))
    if (able.length === 0) return able
    this.#agenda.touch(spec.id)
    const message = ambiguityOf(
      spec.task,
      capable.filter(worker => !worker.hasHandlers).map(worker => worker.namesOf(spec.task)),
    )
    if (message === undefined) return able
    backlog.refuse({ name: 'UnrecoverableError', message })
    return []
  }
}

/** Whether no worker may fetch these tasks ahead. Long tasks would gain nothing from it. */
function needsIdleSlot({ backlog, cautiousStarts }: Entry): boolean {
  const { spec, isPaced, averageRunMs } = backlog
  const isLong = spec.queue !== undefined && averageRunMs > QUEUE_WINDOW_MS
  return isLong || spec.isAtMostOnce || isPaced || cautiousStarts > 0
}
