import { nodeIdOf } from '../../base/link/messages.ts'
import { isExclusive } from '../../base/tasks/tenure.ts'
import type { Begun } from '../../base/znodes/segment.ts'
import type { Ownership } from './ownership.ts'
import type { Agenda } from '../agenda.ts'
import type { Backlog, Item } from '../backlog.ts'
import type { LinkedWorker } from '../dispatch-events.ts'
import { WorkerLoad } from '../worker-load.ts'
import type { WorkerNode } from './worker-node.ts'
import type { WorkerNotices } from '../worker-notices.ts'
import type { WorkerTable } from '../worker-table.ts'

/**
 * Decides which attempts a worker keeps without a new assignment. The leader learns of such attempts from the
 * record of an earlier leader, and from a worker that links.
 */
export class Adoptions {
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #ownership: Ownership
  readonly #notices: WorkerNotices

  constructor(agenda: Agenda, table: WorkerTable, ownership: Ownership, notices: WorkerNotices) {
    this.#agenda = agenda
    this.#table = table
    this.#ownership = ownership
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
    const node = this.#table.addNode(begun.workerId, nowMs)
    // The record may name an earlier process, or a pool that a linked node has closed.
    const isGone = node.hasLink || (known !== undefined && known.incarnation !== begun.incarnation)
    const recorded = { ...begun, slots: begun.slots ?? 1, tasks: [], labels: [], isSelf: false }
    const worker = isGone ? new WorkerLoad(recorded) : (known ?? new WorkerLoad(recorded, node, this.#table))
    for (const item of items) if (backlog.adopt(item, nowMs)) hold(worker, backlog, item)
    for (const [index, atMs] of begun.starts ?? [])
      if (worker.begin(backlog.spec.id, index)) backlog.restoreStart?.(index, atMs)
    if (isGone) this.#ownership.lose([worker])
    else if (known === undefined) this.#table.add(worker)
  }

  /**
   * Adds a pool, or a node with its pools. Returns whether the node must confirm its releases. An absentee may
   * bring attempts that an earlier leader has ended, and their queues stay reserved until those attempts abort.
   */
  onLinked(linked: LinkedWorker, nowMs: number): boolean {
    const { workerId, pools, isSelf, hasLapsed } = linked
    const all = [linked, ...(pools ?? [])]
    // A node that has registered during this term counts as given up. If it brings tasks, it had lost its session.
    const isInherited = this.#table.nodes.get(nodeIdOf(workerId))?.isInherited === true
    const wasGivenUp = !isSelf && (!isInherited || hasLapsed === true)
    for (const known of this.#table.neighboursOf(workerId)) {
      const next = all.find(each => each.workerId === known.workerId)
      const isGone = next === undefined ? pools !== undefined : next.incarnation !== known.incarnation
      if (isGone) this.#ownership.onGone(known.workerId)
    }
    const node = this.#table.addNode(workerId, nowMs)
    if (!node.hasLink) node.enter('linked')
    const usesLimits = all.map(each => this.#adopt(each, node, wasGivenUp, nowMs)).includes(true)
    if (usesLimits && this.#ownership.absentees.has(node)) return true
    this.#ownership.onKnown(workerId)
    return false
  }

  /** Returns whether the worker must drop tasks that count towards a limit. */
  #adopt(linked: LinkedWorker, node: WorkerNode, wasGivenUp: boolean, nowMs: number): boolean {
    const { workerId, held } = linked
    const { workers } = this.#table
    this.#table.stopAwaiting(workerId)
    const heldIndexes = new Map(
      held.map(({ backlogId, items }) => [backlogId, new Set(items.map(([index]) => index))]),
    )
    // The worker has returned these tasks, or they never arrived because the link broke.
    const unsent = this.#takeInFlight(workers.get(workerId)).filter(
      ([backlog, [index]]) => heldIndexes.get(backlog.spec.id)?.has(index) !== true,
    )
    for (const [backlog, item] of unsent.toReversed()) backlog.takeBack(item, workerId)
    const worker = new WorkerLoad(linked, node, this.#table)
    this.#table.add(worker)
    worker.linkedAtMs = nowMs
    let usesLimits = false
    for (const { backlogId, items } of held) {
      const backlog = this.#notices.wanted(backlogId, workerId)
      if (backlog === undefined) continue
      const unwanted: number[] = []
      for (const item of items) {
        const isElsewhere = this.#mayBeElsewhere(backlog, item, wasGivenUp)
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

  /** Whether to ignore a late result. It must not free a key or a limit while another worker may run the task. */
  ignoresLate(backlog: Backlog, item: Item): boolean {
    return isQueued(backlog) ? isExclusive(backlog.tenureOf(item)) : this.#mayBeElsewhere(backlog, item, true)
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
  #mayBeElsewhere(backlog: Backlog, item: Item, wasGivenUp: boolean): boolean {
    const { id, queue } = backlog.spec
    if (queue === undefined && backlog.isLimited !== true) return false
    const holders = this.#table.holders.of(id, item[0])
    if (!isExclusive(backlog.tenureOf(item))) return holders.some(({ linked }) => linked)
    if (holders.length > 0) return true
    return wasGivenUp && !backlog.isAssigned(item[0]) && this.#ownership.mayHideTasks(queue)
  }
}

export function isQueued({ spec }: Backlog): true | undefined {
  return spec.queue !== undefined || undefined
}

/** Notes an attempt that the worker already has, without a new assignment. */
export function hold(worker: WorkerLoad, backlog: Backlog, item: Item): void {
  worker.put(backlog.spec, item, backlog.optionsOf(item[0]).priority ?? 0)
}
