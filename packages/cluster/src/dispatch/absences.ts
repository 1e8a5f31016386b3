// A broken link is no death. An absent worker keeps its exclusive tasks until its lease ends or it is gone, and its other tasks
// until another worker can run them. A new leader does not know the tasks of an absent worker, so queues and jobs reserve what it may have.

import { servesQueue, type WorkerPayload } from '../base/members/worker-payload.ts'
import type { Loss } from '../base/tasks/retry-rules.ts'
import type { Agenda } from './agenda.ts'
import type { Backlog, BacklogSpec } from './backlog.ts'
import type { Lapse } from './dispatch-events.ts'
import { lossesOf, type HeldTask } from './held-tasks.ts'
import type { WorkerLoad } from './worker-load.ts'
import { FIRST_LINKS_MS, type WorkerTable } from './worker-table.ts'

/** How long a worker with recorded tasks has to link to a new leader, or to appear in the registry. */
const MISSING_MS = 2_000

/** A node that was in the registry at the start of the term, and has not linked since. */
export interface Absentee {
  readonly payload: WorkerPayload
  /** The node is probably dead, so only exclusive tasks wait for it. */
  isSuspected: boolean
  /** Set once its lease has ended: the queues whose longer leases still run. */
  onlyQueues?: readonly string[]
}

/** Whether the absentee may have tasks of this queue. Without a queue, tasks of a job. */
export function mayHaveTasksOf({ payload, onlyQueues }: Absentee, queue: string | undefined): boolean {
  if (queue === undefined) return onlyQueues === undefined
  return onlyQueues?.includes(queue) !== false && servesQueue(payload, queue)
}

export interface AbsencePorts {
  /** Replaces the reservations. This may change any backlog. */
  readonly reserveFor: (absentees: readonly Absentee[]) => void
  /**
   * Whether this leader stands in for a leader that may be alive. Leaders leave the registry, so a missing
   * entry then proves no death.
   */
  readonly isStandIn: boolean
  /** Called when the worker has lost attempts that do not count against their tasks. */
  readonly onSpared: (worker: WorkerLoad, backlog: Backlog) => void
}

/** The part of the `DispatchMachine` for workers without a link. */
export class Absences {
  readonly #agenda: Agenda
  readonly #table: WorkerTable
  readonly #ports: AbsencePorts
  readonly #registered = new Set<string>()
  readonly #absentees = new Map<string, Absentee>()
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

  constructor(agenda: Agenda, table: WorkerTable, ports: AbsencePorts) {
    this.#agenda = agenda
    this.#table = table
    this.#ports = ports
  }

  get absentees(): ReadonlyMap<string, Absentee> {
    return this.#absentees
  }

  /** The ids of the jobs that hold tasks back. */
  get reservedJobs(): string[] {
    return [...this.#reservedJobs].filter(id => this.#agenda.peek(id)?.backlog.isReserved)
  }

  /** Whether a worker may have tasks of this queue of which the leader is unaware. Without a queue, tasks of a job. */
  mayHideTasks(queue: string | undefined): boolean {
    if (this.#table.isFinding) return true
    for (const absentee of this.#absentees.values()) if (mayHaveTasksOf(absentee, queue)) return true
    return false
  }

  onBacklog({ spec, isReserved }: Backlog): void {
    if (isReserved === true) this.#reservedJobs.add(spec.id)
  }

  get needsCheck(): boolean {
    return this.#reservations !== 'current' || this.#table.hasUnlinked
  }

  /** With `payload`, the node may have tasks that no leader has recorded. */
  onFound(nodeId: string, payload: WorkerPayload | undefined): void {
    if (payload !== undefined && !this.#registered.has(nodeId)) {
      this.#absentees.set(nodeId, { payload, isSuspected: false })
      this.#reservations = 'due'
    }
    this.#registered.add(nodeId)
  }

  onAllFound(): void {
    this.#reservations = 'due'
  }

  /** The leader has learned which tasks this node has, or that it has none. */
  onKnown(nodeId: string): void {
    if (!this.#absentees.delete(nodeId) || this.#reservations === 'due') return
    this.#reservations = this.#absentees.size === 0 ? 'due' : 'outdated'
  }

  onAbsent(nodeId: string, isSuspected: boolean, nowMs: number): void {
    const absentee = this.#absentees.get(nodeId)
    if (absentee !== undefined && isSuspected) [absentee.isSuspected, this.#reservations] = [true, 'due']
    const workers = this.#table.neighboursOf(nodeId).filter(({ linked }) => !linked)
    for (const worker of workers) worker.isAbsent = true
    this.#loseMovable(workers, spec => isSuspected || this.#hasTaker(spec, nowMs))
  }

  onLapsed(nodeId: string, { except, hasGrace }: Lapse, nowMs: number): void {
    const absentee = this.#absentees.get(nodeId)
    if (absentee !== undefined) [absentee.onlyQueues, this.#reservations] = [except, 'due']
    if (except.length === 0) this.onKnown(nodeId)
    this.#table.stopAwaiting(nodeId)
    const isLost = ({ spec, item }: HeldTask): boolean => {
      const backlog = this.#agenda.peek(spec.id)?.backlog
      if (backlog?.isExclusive(item) !== true || backlog.outlastsLease(item[0])) return false
      return !hasGrace && !except.some(queue => queue === spec.queue)
    }
    this.lose(this.#table.neighboursOf(nodeId), isLost, true)
    this.onAbsent(nodeId, false, nowMs)
  }

  /** Removes a worker. The pools of a node go with it. */
  onGone(workerId: string): void {
    const gone = this.#table
      .neighboursOf(workerId)
      .filter(each => each.workerId === workerId || each.nodeId === workerId)
    this.#registered.delete(workerId)
    this.onKnown(workerId)
    this.#table.stopAwaiting(workerId)
    for (const worker of gone) this.#table.remove(worker.workerId)
    this.lose(gone)
  }

  check(nowMs: number): void {
    if (this.#reservations === 'outdated') this.#reservations = 'due'
    for (const worker of [...this.#table.workers.values()]) {
      const missingMs = nowMs - Math.max(worker.missingSinceMs ?? Infinity, this.#table.foundAtMs)
      if (worker.isAbsent) this.#loseMovable([worker], spec => this.#hasTaker(spec, nowMs))
      else if (missingMs < MISSING_MS || this.#registered.has(worker.nodeId)) continue
      else if (this.#ports.isStandIn) this.onAbsent(worker.nodeId, true, nowMs)
      else this.onGone(worker.workerId)
    }
  }

  /** Call this before each assignment. */
  reserve(nowMs: number): void {
    if (this.#reservedJobs.size > 0) this.#freeJobs(nowMs)
    if (this.#reservations !== 'due') return
    this.#reservations = 'current'
    this.#ports.reserveFor([...this.#absentees.values()])
    for (const { backlog } of this.#agenda.all()) this.#agenda.touch(backlog.spec.id)
    this.#agenda.update(nowMs)
  }

  /** Gives up the tasks of these workers, which must all belong to one node. */
  lose(
    workers: readonly WorkerLoad[],
    isLost: (task: HeldTask) => boolean = () => true,
    isLapse: boolean = false,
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
        if (!worker.has(spec.id, item[0]) || !isLost(task)) continue
        worker.remove(spec.id, item[0])
        const entry = this.#agenda.touch(spec.id)
        if (entry?.backlog.isAssigned(item[0]) !== true || this.#table.isInFlight(spec.id, item[0])) continue
        if (loss !== 'lostAlone' && !isAtMostOnce(task)) spared.add(entry.backlog)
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

  #freeJobs(nowMs: number): void {
    if (this.#table.foundAtMs === Infinity || this.mayHideTasks(undefined)) return
    for (const id of this.#reservedJobs) this.#agenda.touch(id)?.backlog.endReservation?.()
    this.#reservedJobs.clear()
    this.#agenda.update(nowMs)
  }

  #loseMovable(workers: readonly WorkerLoad[], isWanted: (spec: BacklogSpec) => boolean): void {
    const specs = workers.flatMap(({ inFlight }) => [...inFlight].map(({ spec }) => spec))
    const wanted = new Set(specs.filter(isWanted).map(({ id }) => id))
    this.lose(
      workers,
      ({ spec, item }) =>
        wanted.has(spec.id) && this.#agenda.peek(spec.id)?.backlog.isExclusive(item) !== true,
    )
    for (const { workerId, inFlightCount } of workers) if (inFlightCount === 0) this.#table.remove(workerId)
  }

  /**
   * Whether a worker is ready to take over tasks of this backlog. After a common outage, the first worker
   * that returns must not take the tasks of all others.
   */
  #hasTaker(spec: BacklogSpec, nowMs: number): boolean {
    for (const worker of this.#table.workers.values())
      if (worker.canRun(spec) && nowMs - worker.linkedAtMs >= FIRST_LINKS_MS) return true
    return false
  }
}
