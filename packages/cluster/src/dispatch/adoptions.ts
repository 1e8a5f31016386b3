import type { Begun } from '../base/znodes/segment.ts'
import type { Absences } from './absences.ts'
import type { Agenda } from './agenda.ts'
import type { Backlog, Item } from './backlog.ts'
import type { LinkedWorker } from './dispatch-events.ts'
import { WorkerLoad } from './worker-load.ts'
import type { WorkerNotices } from './worker-notices.ts'
import type { WorkerTable } from './worker-table.ts'

/**
 * Decides which attempts a worker keeps without a new assignment. The leader learns of such attempts from the
 * record of an earlier leader, and from a worker that links.
 */
export class Adoptions {
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #absences: Absences
  readonly #notices: WorkerNotices

  constructor(agenda: Agenda, table: WorkerTable, absences: Absences, notices: WorkerNotices) {
    this.#agenda = agenda
    this.#table = table
    this.#absences = absences
    this.#notices = notices
  }

  /** The worker keeps the tasks that an earlier leader has recorded, because it may still link. */
  awaitWorker(backlog: Backlog, begun: Begun, nowMs: number): void {
    const { workers } = this.#table
    const items = begun.items.filter(item => backlog.isUnknown(item))
    // Ignore the record of a linked worker. That worker has dropped its tasks, because it linked before this
    // backlog was added.
    if (items.length === 0 || workers.get(begun.workerId)?.linked === true) return
    const known = workers.get(begun.workerId)
    const worker = known?.incarnation === begun.incarnation ? known : WorkerLoad.missing(begun, nowMs)
    for (const item of items) if (backlog.adopt(item, nowMs)) hold(worker, backlog, item)
    for (const [index, atMs] of begun.starts ?? [])
      if (worker.begin(backlog.spec.id, index)) backlog.restoreStart?.(index, atMs)
    if (known === undefined) this.#table.add(worker)
    else if (known !== worker) this.#absences.lose([worker])
  }

  /** Returns whether the worker must drop tasks that count towards a limit. */
  onLinked({ held, pools: _pools, ...linked }: LinkedWorker, nowMs: number): boolean {
    const { workerId, incarnation } = linked
    const { workers } = this.#table
    this.#table.stopAwaiting(workerId)
    if (workers.has(workerId) && workers.get(workerId)!.incarnation !== incarnation)
      this.#absences.onGone(workerId)
    const heldIndexes = new Map(
      held.map(({ backlogId, items }) => [backlogId, new Set(items.map(([index]) => index))]),
    )
    // The worker has returned these tasks, or they never arrived because the link broke.
    const unsent = this.#takeInFlight(workers.get(workerId)).filter(
      ([backlog, [index]]) => heldIndexes.get(backlog.spec.id)?.has(index) !== true,
    )
    for (const [backlog, item] of unsent.toReversed()) backlog.takeBack(item, workerId)
    const worker = new WorkerLoad(
      linked,
      this.#table.neighboursOf(workerId).find(each => each.missingSinceMs === undefined)?.node,
      demand => this.#table.precedence.applies(demand),
    )
    this.#table.add(worker)
    worker.linkedAtMs = nowMs
    let usesLimits = false
    for (const { backlogId, items } of held) {
      const backlog = this.#notices.wanted(backlogId, workerId)
      if (backlog === undefined) continue
      const unwanted: number[] = []
      for (const item of items) {
        const isElsewhere = this.mayBeElsewhere(backlog, item, linked.wasGivenUp === true)
        if (!isElsewhere && backlog.adopt(item, nowMs)) hold(worker, backlog, item)
        else unwanted.push(item[0])
      }
      usesLimits ||= unwanted.length > 0 && backlog.isLimited === true
      this.#notices.release(workerId, backlogId, unwanted, { isLost: true, awaitsCommit: isQueued(backlog) })
      this.#notices.recallIfPaused(backlog, [worker])
      this.#notices.tellLimit(backlogId, [worker])
      // Record the queued tasks of the leader's own node, because the next leader relies on that record.
      if (worker.isSelf && backlog.spec.queue !== undefined) this.#notices.shortenBegun(worker, backlog)
    }
    for (const backlog of new Set(unsent.map(([each]) => each))) this.#notices.shortenBegun(worker, backlog)
    return usesLimits
  }

  /** Removes and returns the tasks that only this worker had. */
  #takeInFlight(worker: WorkerLoad | undefined): [Backlog, Item][] {
    return (worker?.takeAll() ?? []).flatMap(([backlogId, items]) => {
      const backlog = this.#agenda.touch(backlogId)?.backlog
      const own = items.filter(
        ([index]) => backlog?.isAssigned(index) && !this.#table.isInFlight(backlogId, index),
      )
      return own.map((item): [Backlog, Item] => [backlog!, item])
    })
  }

  /**
   * Whether the worker must drop this attempt, because another worker may run the task. Two attempts would
   * repeat each other's steps, or break an order or a limit. A job without a limit allows both, and the first
   * result wins.
   */
  mayBeElsewhere(backlog: Backlog, item: Item, wasGivenUp: boolean): boolean {
    const { id, queue } = backlog.spec
    if (queue === undefined && backlog.isLimited !== true) return false
    if (!backlog.isExclusive(item)) return this.#table.isWithLinkedWorker(id, item[0])
    if (this.#table.isInFlight(id, item[0])) return true
    return wasGivenUp && !backlog.isAssigned(item[0]) && this.#absences.mayHideTasks(queue)
  }
}

export function isQueued({ spec }: Backlog): true | undefined {
  return spec.queue !== undefined || undefined
}

/** Notes an attempt that the worker already has, without a new assignment. */
export function hold(worker: WorkerLoad, backlog: Backlog, item: Item): void {
  worker.put(backlog.spec, item, backlog.optionsOf(item[0]).priority ?? 0)
}
