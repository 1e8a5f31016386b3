import type { WaitItem } from '../../base/link/messages.ts'
import type { Agenda } from '../agenda.ts'
import { findDeadlocks } from './deadlocks.ts'
import type { DispatchEffect } from '../dispatch-events.ts'
import { lendSlots } from './lending.ts'
import { movableIdsOf } from '../assignment/recalls.ts'
import type { WorkerTable } from '../worker-table.ts'
import { needsResolver, type NeedsOf, type NeedsOfTask } from './waits.ts'
import type { WorkerLoad } from '../worker-load.ts'

const CHECK_MS = 250

/** The part of the `DispatchMachine` for attempts that wait for other tasks. It lends their slots, and ends deadlocks. */
export class WaitKeeper {
  /** Whether some attempt may wait. Otherwise `step` has nothing to do. */
  isNeeded = false
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #needsOf: NeedsOf
  #checkAtMs = 0
  /** The workers that have begun to lend since the last step. */
  readonly #fresh = new Set<WorkerLoad>()

  constructor(agenda: Agenda, table: WorkerTable, needsOfTask: NeedsOfTask) {
    this.#agenda = agenda
    this.#table = table
    this.#needsOf = needsResolver(agenda, needsOfTask)
  }

  change(workerId: string, waits: readonly WaitItem[], nowMs: number): void {
    const worker = this.#table.workers.get(workerId)
    if (worker === undefined) return
    const wasLending = worker.isLending
    for (const [backlogId, index, targets] of waits) worker.setWait(backlogId, index, targets, nowMs)
    if (!wasLending) this.#fresh.add(worker)
    this.isNeeded = true
  }

  /** Call this after the usual assignment. */
  step(usable: readonly WorkerLoad[], nowMs: number): DispatchEffect<never>[] {
    const all = [...this.#table.workers.values()]
    const isDue = nowMs >= this.#checkAtMs
    // Repeat the recall, because a thread gives up the tasks behind a waiting attempt only after a while.
    const effects = (isDue ? all : [...this.#fresh]).flatMap(worker => this.#recall(worker))
    this.#fresh.clear()
    this.isNeeded = all.some(({ waitCount }) => waitCount > 0)
    if (this.#agenda.ready.length > 0) {
      effects.push(...lendSlots(this.#agenda, { all, usable }, this.#needsOf, nowMs))
      this.#agenda.update(nowMs)
    }
    if (!isDue) return effects
    this.#checkAtMs = nowMs + CHECK_MS
    for (const deadlock of findDeadlocks(this.#agenda, all, this.#needsOf, nowMs)) {
      const { workerId, backlogId, index } = deadlock
      this.#table.workers.get(workerId)!.setWait(backlogId, index, [], nowMs)
      effects.push({ type: 'deadlock', ...deadlock })
    }
    return effects
  }

  /**
   * Recalls the tasks that wait for a slot on a lending worker. They would never start there, and an attempt
   * may wait for one of them.
   */
  #recall(worker: WorkerLoad): DispatchEffect<never>[] {
    if (!worker.isLending || !worker.linked || worker.inFlightCount === worker.waitCount) return []
    const backlogIds = movableIdsOf(this.#agenda, worker)
    return [{ type: 'recall', workerId: worker.workerId, backlogIds }]
  }
}
