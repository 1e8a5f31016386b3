// Who may run a task? Each node has one `NodeState`, and each task has one `Tenure`. Only a `linked` node gets
// tasks, and any other node keeps a task until its tenure ends. This file applies that rule. `Adoptions` decides
// what a returning node keeps, and `Holdings` answers questions. See docs/state-machines/ownership.md.

import type { RegisteredWorker } from '../../base/members/presence.ts'
import type { Loss } from '../../base/tasks/retry-rules.ts'
import { isExclusive, type Tenure } from '../../base/tasks/tenure.ts'
import type { Agenda } from '../agenda.ts'
import type { Backlog, BacklogSpec } from '../backlog.ts'
import { lossesOf, type HeldTask } from './held-tasks.ts'
import type { WorkerLoad } from '../worker-load.ts'
import type { Lapse, WorkerNode } from './worker-node.ts'
import { FIRST_LINKS_MS, type WorkerTable } from '../worker-table.ts'

/** How long a worker with recorded tasks has to link to a new leader, or to appear in the registry. */
const MISSING_MS = 2_000
/** With more absentees, their losses share one update of the reservations. */
const MAX_EAGER_ABSENTEES = 16

/** The slots that one pass over the absent nodes can hand out. */
interface Offer {
  /** Returns `undefined` if no worker can take over the tasks of this backlog. */
  slotsFor(spec: BacklogSpec): number | undefined
  usedSlots: number
}

export interface OwnershipPorts {
  /** Replaces the reservations. This may change any backlog. */
  readonly reserveFor: (absentees: readonly WorkerNode[]) => void
  /**
   * Whether this leader stands in for a leader that may be alive. Leaders leave the registry, so a missing
   * entry then proves no death.
   */
  readonly isStandIn: boolean
  /** Called when the worker has lost attempts that do not count against their tasks. */
  readonly onSpared: (worker: WorkerLoad, backlog: Backlog) => void
}

/** The part of the `DispatchMachine` that follows the states of nodes, and takes tasks from them. */
export class Ownership {
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #ports: OwnershipPorts
  readonly #absentees = new Set<WorkerNode>()
  /** The absent nodes whose `deadline` tasks wait for a slot elsewhere. Each check rebuilds this. */
  readonly #awaitingSlots = new Map<BacklogSpec, Set<WorkerNode>>()
  readonly #reservedJobs = new Set<string>()
  /**
   * The `Loss` of each task of an absent worker. It is computed only once, or the tasks that move last would seem to
   * have run alone.
   */
  readonly #losses = new WeakMap<WorkerLoad, readonly [HeldTask, Loss][]>()
  /**
   * Most changes of the reservations wait for the next check, because a thousand workers may return one by
   * one.
   */
  #reservations: 'current' | 'outdated' | 'due' = 'current'

  constructor(agenda: Agenda, table: WorkerTable, ports: OwnershipPorts) {
    this.#agenda = agenda
    this.#table = table
    this.#ports = ports
  }

  /** The nodes that may have unrecorded tasks from an earlier leader. Queues and jobs reserve such tasks. */
  get absentees(): ReadonlySet<WorkerNode> {
    return this.#absentees
  }

  /** The ids of the jobs that hold tasks back. */
  get reservedJobs(): string[] {
    return [...this.#reservedJobs].filter(id => this.#agenda.peek(id)?.backlog.isReserved)
  }

  /** Whether a worker may have tasks of this queue of which the leader is unaware. Without a queue, tasks of a job. */
  mayHideTasks(queue: string | undefined): boolean {
    if (this.#table.isFinding) return true
    for (const absentee of this.#absentees) if (absentee.mayHideTasks(queue)) return true
    return false
  }

  onBacklog({ spec, isReserved }: Backlog): void {
    if (isReserved === true) this.#reservedJobs.add(spec.id)
  }

  get needsCheck(): boolean {
    return this.#reservations !== 'current' || this.#table.hasUnlinked
  }

  onFound(nodeId: string, registered: RegisteredWorker | undefined, nowMs: number): void {
    const node = this.#table.addNode(nodeId, nowMs)
    if (node.state !== 'recorded') return
    node.enter('expected')
    if (!this.#table.isFinding) return
    node.isInherited = true
    node.payload = registered
    // A leader records its own tasks, and a stopping hub records all tasks.
    if (registered !== undefined && registered.presence.isLeader !== true && !this.#table.isRecorded)
      this.#absentees.add(node)
  }

  onAllFound(): void {
    this.#reservations = 'due'
  }

  /** The leader has learned which tasks this node has, or that it has none. */
  onKnown(nodeId: string): void {
    const node = this.#table.nodes.get(nodeId)
    if (node === undefined || !this.#absentees.delete(node) || this.#reservations === 'due') return
    this.#reservations = this.#absentees.size === 0 ? 'due' : 'outdated'
  }

  onSilence(nodeId: string, isSilent: boolean): void {
    const node = this.#table.nodes.get(nodeId)
    if (node?.hasLink === true) node.enter(isSilent ? 'silent' : 'linked')
  }

  onUnlinked(nodeId: string): void {
    this.#table.nodes.get(nodeId)?.enter('expected')
  }

  onAbsent(nodeId: string, isSuspected: boolean, nowMs: number): void {
    const node = this.#table.nodes.get(nodeId)
    if (node === undefined || node.hasLink) return
    node.enter('absent')
    node.isSuspected ||= isSuspected
    if (isSuspected) this.#reviewReservations(node)
    this.#moveTasks(node, this.#idleSlots(nowMs))
  }

  onLapsed(nodeId: string, lapse: Lapse, nowMs: number): void {
    const node = this.#table.nodes.get(nodeId)
    if (node === undefined) return
    node.enter('lapsed', lapse)
    this.#reviewReservations(node)
    if (lapse.except.length === 0) this.onKnown(nodeId)
    this.#table.stopAwaiting(nodeId)
    this.#moveTasks(node, this.#idleSlots(nowMs))
  }

  /** Removes a pool, or a node with its pools. */
  onGone(workerId: string): void {
    const gone = this.#table
      .neighboursOf(workerId)
      .filter(each => each.workerId === workerId || each.nodeId === workerId)
    this.onKnown(workerId)
    this.#table.stopAwaiting(workerId)
    // A new process may reuse the id before the next check.
    const node = this.#table.nodes.get(workerId)
    if (node !== undefined) for (const nodes of this.#awaitingSlots.values()) nodes.delete(node)
    this.#table.nodes.delete(workerId)
    this.lose(gone)
    for (const worker of gone) this.#table.remove(worker)
  }

  check(nowMs: number): void {
    if (this.#reservations === 'outdated') this.#reservations = 'due'
    const offer = this.#idleSlots(nowMs)
    this.#awaitingSlots.clear()
    for (const node of this.#table.nodes.values()) {
      const missingMs = nowMs - Math.max(node.knownSinceMs, this.#table.foundAtMs)
      if (node.isAbsent) this.#moveTasks(node, offer)
      else if (node.state !== 'recorded' || missingMs < MISSING_MS) continue
      else if (this.#ports.isStandIn) this.onAbsent(node.id, true, nowMs)
      else this.onGone(node.id)
    }
  }

  /** A busy cluster never shows an idle slot, so a `deadline` task moves when another task finishes. */
  onFinished(worker: WorkerLoad, count: number, nowMs: number): void {
    for (const [spec, nodes] of this.#awaitingSlots) {
      if (!canTakeOver(worker, spec, nowMs)) continue
      const offer: Offer = { slotsFor: ({ id }) => (id === spec.id ? count : undefined), usedSlots: 0 }
      for (const node of nodes) {
        if (node.isAbsent) this.#moveTasks(node, offer)
        if (offer.usedSlots === count) return
        nodes.delete(node)
      }
      count -= offer.usedSlots
    }
  }

  /** Call this before each assignment. */
  reserve(nowMs: number): void {
    if (this.#reservedJobs.size > 0) this.#freeJobs(nowMs)
    if (this.#reservations !== 'due') return
    this.#reservations = 'current'
    this.#ports.reserveFor([...this.#absentees])
    for (const { backlog } of this.#agenda.all()) this.#agenda.touch(backlog.spec.id)
    this.#agenda.update(nowMs)
  }

  /** Gives up the tasks of these workers, which must all belong to one node. */
  lose(
    workers: readonly WorkerLoad[],
    isLost: (task: HeldTask, tenure: Tenure) => boolean = () => true,
  ): void {
    const hasSuspect = workers.some(({ suspects }) => suspects.size > 0)
    const isAtMostOnce = ({ spec, item }: HeldTask): boolean =>
      this.#agenda.peek(spec.id)?.backlog.isAtMostOnce(item[0]) === true
    for (const worker of workers)
      if (!this.#losses.has(worker))
        this.#losses.set(worker, lossesOf(worker, hasSuspect, isAtMostOnce).reverse())
    for (const worker of workers) {
      const spared = new Set<Backlog>()
      for (const [task, loss] of this.#losses.get(worker)!) {
        const { spec, item } = task
        if (!worker.has(spec.id, item[0])) continue
        const tenure = this.#agenda.peek(spec.id)?.backlog.tenureOf(item) ?? 'link'
        if (!isLost(task, tenure)) continue
        worker.remove(spec.id, item[0])
        const entry = this.#agenda.touch(spec.id)
        if (entry?.backlog.isAssigned(item[0]) !== true || this.#table.isInFlight(spec.id, item[0])) continue
        if (loss !== 'lostAlone' && !isAtMostOnce(task)) spared.add(entry.backlog)
        const isLapse = tenure !== 'link' && worker.node.hasForfeited(tenure, spec.queue)
        entry.backlog.lose(item, worker.workerId, loss, worker.codeVersion, isLapse)
        // Give the next starts only idle slots. The lost tasks come first, but other tasks may start while
        // their loss is being recorded.
        entry.cautiousStarts += 2
      }
      // Remove the attempts that did not count from the worker's record, or the next leader would count them
      // as lost.
      for (const backlog of spared) this.#ports.onSpared(worker, backlog)
    }
  }

  #reviewReservations(node: WorkerNode): void {
    if (!this.#absentees.has(node) || this.#reservations === 'due') return
    this.#reservations = this.#absentees.size > MAX_EAGER_ABSENTEES ? 'outdated' : 'due'
  }

  #freeJobs(nowMs: number): void {
    if (this.#table.foundAtMs === Infinity || this.mayHideTasks(undefined)) return
    for (const id of this.#reservedJobs) this.#agenda.touch(id)?.backlog.endReservation?.()
    this.#reservedJobs.clear()
    this.#agenda.update(nowMs)
  }

  /** Takes each task whose tenure has ended from an absent node. */
  #moveTasks(node: WorkerNode, offer: Offer): void {
    const workers = this.#table.neighboursOf(node.id)
    this.lose(workers, ({ spec, item }, tenure) => {
      const hasForfeited = node.hasForfeited(tenure, spec.queue)
      if (isExclusive(tenure)) return hasForfeited
      const slots = offer.slotsFor(spec)
      if (tenure === 'link' || hasForfeited) return slots !== undefined || node.isSuspected
      if (this.#agenda.peek(spec.id)!.backlog.canRestartInTime?.(item[0]) !== true) return false
      const hasSlot = offer.usedSlots < (slots ?? 0)
      if (hasSlot) offer.usedSlots++
      else this.#awaitingSlots.set(spec, (this.#awaitingSlots.get(spec) ?? new Set<WorkerNode>()).add(node))
      return hasSlot || node.isSuspected
    })
    for (const worker of workers) if (worker.inFlightCount === 0) this.#table.remove(worker)
  }

  #idleSlots(nowMs: number): Offer {
    const counts = new Map<string, number | undefined>()
    const slotsFor = (spec: BacklogSpec): number | undefined => {
      if (counts.has(spec.id)) return counts.get(spec.id)
      let slots: number | undefined
      for (const worker of this.#table.workers.values())
        if (canTakeOver(worker, spec, nowMs)) slots = (slots ?? 0) + Math.max(0, worker.idleSlots)
      counts.set(spec.id, slots)
      return slots
    }
    return { slotsFor, usedSlots: 0 }
  }
}

/** After a common outage, the first worker that returns must not take the tasks of all others. */
function canTakeOver(worker: WorkerLoad, spec: BacklogSpec, nowMs: number): boolean {
  return worker.canRun(spec) && nowMs - worker.linkedAtMs >= FIRST_LINKS_MS
}
