import { assert } from '@conclave/core'
import { TaskHolders } from './ownership/task-holders.ts'
import { WorkerHealth } from './worker-health.ts'
import { nodeIdOf } from '../base/link/messages.ts'
import type { WorkerLoad } from './worker-load.ts'
import { WorkerNode } from './ownership/worker-node.ts'
import { ModulePrecedence } from './module-precedence.ts'

/** How long workers get to link to a new leader. Some workers may still hold tasks from an earlier leader. */
export const FIRST_LINKS_MS = 1_000

/** The workers of a leader, and which of them may get tasks. */
export class WorkerTable {
  readonly #workers = new Map<string, WorkerLoad>()
  readonly workers: ReadonlyMap<string, WorkerLoad> = this.#workers
  readonly holders = new TaskHolders<WorkerLoad>()
  readonly nodes = new Map<string, WorkerNode>()
  readonly precedence: ModulePrecedence = new ModulePrecedence(this.workers)
  readonly health = new WorkerHealth()
  /** Nodes that get no more tasks. */
  drained: ReadonlySet<string> = new Set()
  /** Set until the leader has read the registry. */
  isFinding = false
  /** The earlier leader has recorded all queued tasks that workers have. */
  isRecorded = false
  /** When all workers of earlier leaders were found. By then, all backlogs are loaded. */
  #foundAtMs: number | undefined
  /** Workers that were found at the beginning and are not linked yet. */
  readonly #awaited = new Set<string>()
  #aloneSinceMs: number | undefined

  /** When the leader's own node became the only worker. A new backlog need not wait for other workers again. */
  get aloneSinceMs(): number | undefined {
    return this.#aloneSinceMs
  }

  /** `Infinity` while the leader still loads its backlogs, or reads the registry. */
  get foundAtMs(): number {
    return this.#foundAtMs ?? Infinity
  }

  get hasUnlinked(): boolean {
    for (const { linked } of this.workers.values()) if (!linked) return true
    return false
  }

  /** Whether tasks must be waiting for a slot on some worker. */
  get hasQueue(): boolean {
    for (const { hasQueue } of this.workers.values()) if (hasQueue) return true
    return false
  }

  found(workerId: string, nowMs: number): void {
    if (!this.isFinding) this.#foundAtMs ??= nowMs
    if (this.isBeginning(nowMs) && this.workers.get(workerId)?.linked !== true) this.#awaited.add(workerId)
  }

  /** With `isKnown`, no worker can bring a task of which the leader is unaware. */
  foundAll(nowMs: number, isKnown: boolean): void {
    this.isFinding = false
    this.#foundAtMs = nowMs
    if (isKnown) this.#awaited.clear()
  }

  stopAwaiting(workerId: string): void {
    this.#awaited.delete(workerId)
  }

  isBeginning(nowMs: number): boolean {
    return this.isFinding || nowMs - (this.#foundAtMs ?? -Infinity) < FIRST_LINKS_MS
  }

  /** Whether a worker that has not linked yet may hold tasks of an earlier leader. */
  isIncomplete(nowMs: number): boolean {
    return this.isFinding || (this.#awaited.size > 0 && this.isBeginning(nowMs))
  }

  /** Returns the workers of the node that this worker belongs to. */
  neighboursOf(workerId: string): readonly WorkerLoad[] {
    return [...(this.nodes.get(nodeIdOf(workerId))?.workerIds ?? [])].map(id => this.#workers.get(id)!)
  }

  /** Returns the node of this worker. An unknown node starts as `recorded`. */
  addNode(workerId: string, nowMs: number): WorkerNode {
    const id = nodeIdOf(workerId)
    if (!this.nodes.has(id)) this.nodes.set(id, new WorkerNode(id, 'recorded', nowMs))
    return this.nodes.get(id)!
  }

  /** Replaces the worker with the same id, which must have no tasks left. */
  add(worker: WorkerLoad): void {
    this.#workers.set(worker.workerId, worker)
    worker.node.workerIds.add(worker.workerId)
  }

  remove(worker: WorkerLoad): void {
    worker.takeAll()
    for (const index of [this.#awaited, this.#workers, worker.node.workerIds]) index.delete(worker.workerId)
    this.health.forgetWorker(worker.workerId)
  }

  isInFlight(backlogId: string, index: number): boolean {
    return this.holders.of(backlogId, index).length > 0
  }

  /** Returns the workers that may get tasks. A sick worker gets a single task after its cooldown. */
  usable(nowMs: number): WorkerLoad[] {
    const usable: WorkerLoad[] = []
    let isAlone = true
    this.precedence.forget()
    for (const worker of this.workers.values()) {
      const { workerId, nodeId } = worker
      isAlone &&= worker.isSelf || worker.node.isAbsent
      worker.clusterSize = this.workers.size
      worker.isSick = this.health.isSick(workerId)
      const isResting = worker.isSick && this.health.isResting(workerId, nowMs)
      if (!isResting && (this.drained.size === 0 || !this.drained.has(nodeId))) usable.push(worker)
    }
    this.#aloneSinceMs = isAlone ? (this.#aloneSinceMs ?? nowMs) : undefined
    return usable
  }

  validate(): void {
    let count = 0
    for (const worker of this.workers.values()) {
      worker.validate()
      assert(worker.node === this.nodes.get(worker.nodeId), 'the workers of a node share its state')
      count += worker.inFlightCount
    }
    assert(count === this.holders.size, 'the index of holders lists each task in flight')
  }
}
