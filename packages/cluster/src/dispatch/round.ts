import { ambiguityOf } from '../tasks/task.ts'
import type { Agenda, Entry } from './agenda.ts'
import { isSuitable } from './assignment.ts'
import type { Taker } from './backlog.ts'
import { Batches } from './batches.ts'
import type { Assignment } from './dispatch-events.ts'
import { COMMIT_MS } from './foresight.ts'
import type { WorkerLoad } from './worker-load.ts'

/** Hands out ready tasks, the most important first. `workers` are those that may get tasks. */
export function assignTasks(agenda: Agenda, workers: readonly WorkerLoad[], nowMs: number): Assignment[] {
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

  constructor(agenda: Agenda, workers: readonly WorkerLoad[], nowMs: number) {
    this.#agenda = agenda
    this.#workers = workers
    this.#nowMs = nowMs
    this.#batches = new Batches(nowMs)
    this.#free = new Set(workers.filter(worker => worker.isFreeAt(nowMs)))
    this.#waiting = agenda.rank().toReversed()
  }

  run(): Assignment[] {
    const waiting = this.#waiting
    for (let entry = waiting.pop(); entry !== undefined; entry = waiting.pop()) {
      if (!this.#isOutranked(entry) && !this.#serve(entry)) continue
      waiting.splice(waiting.findLastIndex(other => this.#agenda.compare(other, entry) >= 0) + 1, 0, entry)
    }
    const assignments = this.#batches.toAssignments()
    const scarce = assignments.find(({ spec }) => spec.isAtMostOnce)
    if (scarce !== undefined) this.#agenda.passTurn(scarce.spec)
    return assignments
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
    const { spec, averageRunMs, priority, isPaced } = backlog
    const able = (this.#able.get(entry) ?? this.#findWorkers(entry)).filter(
      worker => this.#free.has(worker) && priority >= (this.#floors.get(worker) ?? priority),
    )
    if (able.length === 0) return false
    const nowMs = this.#nowMs
    let isInterrupted = false
    const roomOf = (worker: WorkerLoad): number =>
      Math.min(
        worker.roomFor(spec, averageRunMs, backlog.priority),
        isPaced ? worker.pacedRoomFor(spec) : Infinity,
      )
    const takerOf = (worker: WorkerLoad): Taker => ({
      room: roomOf(worker),
      isIdle: worker.node.inFlightCount === 0,
      take: index => {
        this.#batches.start(entry, worker, index)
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
    else if (this.#waiting.length > 0 && backlog.readyCount(nowMs) > 0)
      for (const worker of able) if (roomOf(worker) <= 0) this.#floors.set(worker, backlog.priority)
    return isInterrupted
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
