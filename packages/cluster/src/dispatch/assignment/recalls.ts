import type { Agenda } from '../agenda.ts'
import { isSuitable } from './suitability.ts'
import type { DispatchEffect } from '../dispatch-events.ts'
import { holdsQueued } from '../ownership/held-tasks.ts'
import { QUEUE_WINDOW_MS, type WorkerLoad } from '../worker-load.ts'
import type { WorkerTable } from '../worker-table.ts'

/** How often the leader checks the workers on which tasks wait. Short tasks end by themselves meanwhile. */
const CHECK_MS = 50
/**
 * The checks are rarer in a large cluster, because a round trip to all workers takes longer there. Earlier
 * recalls would only move tasks around.
 */
const CHECK_MS_PER_WORKER = 0.25
/**
 * After this many checks without a result, a worker returns the tasks that wait there. Counting checks, and not
 * time, keeps a pause of the leader from looking like a stall of all workers.
 */
const STALLED_CHECKS = { queues: 3, jobs: 20 }
/**
 * One check recalls from at most this many stalled workers. Many stalls at once mean overload, and more
 * recalls would add to it.
 */
const MAX_STALLS_PER_CHECK = 8
/**
 * The leader also recalls the queued tasks of a worker if their measured run time fills more than this many
 * windows.
 */
const MAX_WINDOWS = 8

type Recall = Extract<DispatchEffect<never>, { readonly type: 'recall' }>

/** Takes back the tasks that wait on a worker for longer than expected, so that the next free slot gets them. */
export class Recalls {
  checkAtMs = Infinity
  readonly #agenda: Agenda
  readonly #table: WorkerTable

  constructor(agenda: Agenda, table: WorkerTable) {
    this.#agenda = agenda
    this.#table = table
  }

  /** Call this after each assignment. `usable` are the workers that may get tasks. */
  step(usable: readonly WorkerLoad[], nowMs: number): readonly Recall[] {
    const nextMs = nowMs + Math.max(CHECK_MS, CHECK_MS_PER_WORKER * this.#table.workers.size)
    if (!this.#table.hasQueue) this.checkAtMs = Infinity
    else this.checkAtMs = Math.min(this.checkAtMs, nextMs)
    if (nowMs < this.checkAtMs) return []
    const idle = usable.filter(worker => worker.isFreeAt(nowMs) && worker.hasIdleSlot)
    const crowded = [...this.#table.workers.values()].filter(each => each.hasQueue && each.openRecalls === 0)
    const isWatching = idle.length > 0 || crowded.some(each => each.stalledChecks < STALLED_CHECKS.jobs)
    this.checkAtMs = isWatching ? nextMs : Infinity
    // The worker that has been silent for longest gives its tasks up first.
    crowded.sort((a, b) => a.reportedAtMs - b.reportedAtMs)
    const wanted = new Map(idle.map(worker => [worker, worker.idleSlots]))
    const recalls: Recall[] = []
    let stalls = 0
    for (const worker of crowded) {
      const isStalled = ++worker.stalledChecks % STALLED_CHECKS[holdsQueued(worker) ? 'queues' : 'jobs'] === 0
      if (isStalled && ++stalls > MAX_STALLS_PER_CHECK) worker.stalledChecks--
      if ((isStalled && stalls <= MAX_STALLS_PER_CHECK) || this.#isOverfull(worker))
        recalls.push(...recallStrictly([worker], movableIdsOf(this.#agenda, worker)))
      else if (wanted.size > 0) recalls.push(...this.#recallFor(wanted, worker, nowMs))
    }
    return recalls
  }

  /** `wanted` has the idle slots of each worker that no recall of this check fills yet. */
  #recallFor(wanted: Map<WorkerLoad, number>, worker: WorkerLoad, nowMs: number): Recall[] {
    const ids = movableIdsOf(this.#agenda, worker)
    const backlogIds = new Set<string>()
    let waiting = worker.inFlightCount - worker.slots
    for (const [other, slots] of wanted) {
      if (waiting <= 0) break
      const suitable = ids.filter(id => isSuitable(other, this.#agenda.peek(id)!, nowMs))
      if (suitable.length === 0) continue
      for (const id of suitable) backlogIds.add(id)
      if (slots > waiting) wanted.set(other, slots - waiting)
      else wanted.delete(other)
      waiting -= slots
    }
    if (backlogIds.size === 0) return []
    worker.isCongested = true
    return [{ type: 'recall', workerId: worker.workerId, backlogIds: [...backlogIds] }]
  }

  #isOverfull(worker: WorkerLoad): boolean {
    return [...worker.inFlight].some(({ spec, attempts }) => {
      const runMs = spec.queue === undefined ? 0 : (this.#agenda.peek(spec.id)?.backlog.averageRunMs ?? 0)
      return (attempts.size / worker.slots - 1) * runMs > MAX_WINDOWS * QUEUE_WINDOW_MS
    })
  }
}

/** Returns the backlogs whose tasks the leader may take back from this worker. */
export function movableIdsOf(agenda: Agenda, worker: WorkerLoad): string[] {
  return worker.backlogIds.filter(id => agenda.peek(id)?.backlog.placement.isMovable)
}

/** Makes the workers return each task of these backlogs that has not begun. */
export function recallStrictly(workers: Iterable<WorkerLoad>, ids: readonly string[]): Recall[] {
  return [...workers].flatMap(worker => {
    const backlogIds = worker.linked ? ids.filter(id => worker.hasTasksOf(id)) : []
    if (backlogIds.length === 0) return []
    worker.isCongested = true
    worker.openRecalls++
    return { type: 'recall', workerId: worker.workerId, backlogIds, isStrict: true }
  })
}
