import { assert } from '@conclave/core'
import { LAZY_RESULTS_MS, nodeIdOf } from '../base/link/messages.ts'
import type { Begun } from '../base/znodes/segment.ts'
import { fullNameOf, handlerNameOf, type WantedTask } from '../base/tasks/task-names.ts'
import { functionNameOf, isTaskNamed } from '../base/tasks/task.ts'
import type { WaitTarget } from '../base/tasks/task-wait.ts'
import { AttemptTable, IN_SLOT } from './attempt-table.ts'
import type { BacklogSpec, Item } from './backlog.ts'
import type { LinkedWorker } from './dispatch-events.ts'
import type { TaskHolders } from './ownership/task-holders.ts'
import type { Wait } from './waits/waits.ts'
import { WorkerNode } from './ownership/worker-node.ts'

/**
 * How much work a worker holds beyond its running tasks. That is several chunks for each thread, so no thread
 * waits for the network, and few messages are needed.
 */
const WINDOW_TARGET_MS = 250
/**
 * The window for queued tasks. It is shorter, because a new task or key may have to come first. Tasks that
 * take longer than this get no window.
 */
export const QUEUE_WINDOW_MS = 50
const MAX_WINDOW_TASKS = 2048
/**
 * Limits a window by the size of its results. All of them reach the leader's memory, even while the servers
 * take no writes.
 */
const MAX_WINDOW_RESULT_CHARS = 8 * 1024 * 1024
/**
 * Limits the windows of queued tasks on all workers together. In a large cluster, long windows gain nothing,
 * because the leader would recall their tasks for idle workers.
 */
const MAX_CLUSTER_WINDOW_TASKS = 16_384
/**
 * An assignment to the leader's own node adds at least this share of the tasks that wait there. Each such
 * assignment writes the list of all the node's tasks.
 */
const MIN_OWN_REFILL = 1 / 8
/** A worker with at most this much work counts as idle, so the leader wakes no other worker. */
const NEGLIGIBLE_MS = 2

/** What decides whether a worker can run the tasks of a backlog. */
export type Demand = WantedTask & Pick<BacklogSpec, 'needs'> & Partial<Pick<BacklogSpec, 'order'>>

/** The tasks of one backlog on a worker. */
export interface InFlight {
  readonly spec: BacklogSpec
  readonly attempts: AttemptTable
  /** The priority of the latest task. */
  priority: number
}

interface SharedIndexes {
  readonly holders: TaskHolders<WorkerLoad>
  readonly precedence: { applies(demand: Demand): boolean }
}

/** What the leader knows about a worker: the tasks that it can run, and the tasks that it has. */
export class WorkerLoad {
  readonly workerId: string
  readonly incarnation: string
  readonly nodeId: string
  readonly node: WorkerNode
  slots: number
  /** The application has paused the worker, or is blocked. */
  isPaused: boolean
  readonly hasHandlers: boolean
  readonly labels: readonly string[]
  readonly codeVersion: string | undefined
  readonly isSelf: boolean
  readonly isReserve: boolean
  readonly withheldTasks: readonly string[]
  linkedAtMs = 0
  /** How many workers the leader has. */
  clusterSize = 1
  /** The worker finishes its tasks, and takes no more. */
  isLeaving = false
  /** Tasks fail only on this worker. It gets a single task, as a probe. */
  isSick = false
  /** The leader has recalled tasks from this worker. Until it ends a task, it gets only what its slots can run at once. */
  isCongested = false
  /**
   * How many strict recalls the worker has not answered. It gets no task meanwhile, which would overtake the
   * recalled tasks.
   */
  openRecalls = 0
  /** How many checks in a row have found tasks waiting here, and no new result. */
  stalledChecks = 0
  /** The index and the backlog of each suspect that it has. */
  readonly suspects = new Set<string>()
  /** Its last assignment was lazy, so it may hold results back. */
  isLazy = false
  /** When it last ended a task, or got one for an idle slot. */
  progressAtMs = 0
  /** When it last reported a result, or had no task. */
  reportedAtMs = 0
  /** When it last got a task. */
  assignedAtMs = 0
  /** When a task last failed on it, or 0. */
  failedAtMs = 0
  readonly #queues: readonly string[] | undefined
  readonly #helpsWith: readonly string[] | undefined
  readonly #table: SharedIndexes | undefined
  #tasks: readonly string[]
  /** The full names that each accepted name of a task means. */
  readonly #names = new Map<string, string[]>()
  /** The attempt of each task in flight, by backlog and index. */
  readonly #inFlight = new Map<string, InFlight>()
  #inFlightCount = 0
  #nextRank = 0
  /** The tasks in flight that wait for other tasks, by index and backlog. The newest wait comes last. */
  readonly #waits = new Map<string, Wait>()

  constructor(
    worker: Omit<LinkedWorker, 'held'>,
    node: WorkerNode = new WorkerNode(nodeIdOf(worker.workerId), 'linked'),
    table?: SharedIndexes,
  ) {
    this.#table = table
    this.#helpsWith = worker.helpsWith
    this.nodeId = nodeIdOf(worker.workerId)
    this.node = node
    this.workerId = worker.workerId
    this.incarnation = worker.incarnation
    this.slots = worker.slots
    this.labels = worker.labels
    this.codeVersion = worker.codeVersion
    this.isSelf = worker.isSelf
    this.isReserve = worker.isReserve === true
    this.isPaused = worker.isPaused === true
    this.hasHandlers = worker.hasHandlers === true
    this.#queues = worker.queues
    this.withheldTasks = worker.withheldTasks ?? []
    this.#tasks = worker.tasks
    for (const full of this.hasHandlers ? [] : worker.tasks) {
      for (const name of new Set([full, functionNameOf(full)]))
        this.#names.set(name, [...(this.#names.get(name) ?? []), full])
    }
  }

  /** Whether the leader can send it messages. */
  get linked(): boolean {
    return this.node.hasLink
  }

  /** Whether its node may get new tasks. */
  get isResponsive(): boolean {
    return this.node.state === 'linked'
  }

  get tasks(): readonly string[] {
    return this.#tasks
  }

  get inFlightCount(): number {
    return this.#inFlightCount
  }

  get usage(): number {
    return this.#inFlightCount / this.slots
  }

  get inFlight(): Iterable<InFlight> {
    return this.#inFlight.values()
  }

  /** Returns `false` if the worker lacks the task, or its start is known. */
  begin(backlogId: string, index: number): boolean {
    return this.#inFlight.get(backlogId)?.attempts.begin(index) === true
  }

  get hasIdleSlot(): boolean {
    return !this.isPaused && !this.isSick && this.#tasks.length > 0 && this.#inFlightCount < this.slots
  }

  /** Whether some of its tasks must be waiting for a slot. */
  get hasQueue(): boolean {
    return this.linked && this.#inFlightCount > this.slots && !this.isLending
  }

  get waits(): Wait[] {
    return [...this.#waits.values()]
  }

  get waitCount(): number {
    return this.#waits.size
  }

  /** Whether waiting attempts could hold all slots. Then the worker gets only the tasks that they wait for. */
  get isLending(): boolean {
    return this.#waits.size >= this.slots
  }

  /** Without targets, the attempt does not wait any more. */
  setWait(backlogId: string, index: number, targets: readonly WaitTarget[], sinceMs: number): void {
    const key = `${index} ${backlogId}`
    const tasks = this.#inFlight.get(backlogId)
    this.#waits.delete(key)
    if (targets.length > 0 && tasks?.attempts.has(index) === true)
      this.#waits.set(key, { spec: tasks.spec, index, targets, sinceMs })
  }

  get backlogIds(): string[] {
    return [...this.#inFlight.keys()]
  }

  isFreeAt(nowMs: number): boolean {
    return this.isResponsive && this.openRecalls === 0 && this.node.isolatedUntilMs <= nowMs
  }

  /** Whether its tasks have probably ended, and wait only for its next lazy report. An overdue report means that it is busy. */
  seemsIdle(averageRunMs: number, nowMs: number): boolean {
    const count = this.#inFlightCount + 1
    if (!this.isLazy || 2 * count > this.slots || this.#inFlight.size > 1) return false
    return count * averageRunMs < NEGLIGIBLE_MS && nowMs - this.reportedAtMs < 2 * LAZY_RESULTS_MS
  }

  /** Whether each slot has a task that has outlasted the window of queues. A further task could wait here for long. */
  isStalledAt(nowMs: number): boolean {
    return this.#inFlightCount === this.slots && nowMs - this.progressAtMs > QUEUE_WINDOW_MS
  }

  dismiss(): void {
    this.isLeaving = true
    this.#tasks = []
    this.#names.clear()
  }

  /**
   * How many more tasks of a backlog the worker can get. Its limit is one task per slot, plus the tasks that its slots finish
   * in `WINDOW_TARGET_MS`. Tasks of less important backlogs take no room. Otherwise, many short tasks would starve a more
   * important backlog with long tasks. Backlogs that take turns each get at least an equal share. Siblings have one share together.
   */
  roomFor(
    { id, order, queue }: BacklogSpec,
    averageRunMs: number,
    priority: number,
    hasSiblings = false,
    averageResultChars = 0,
  ): number {
    if (this.isLending) return 0
    if (this.isSick || this.isCongested) return this.idleSlots
    const windowMs = queue === undefined ? WINDOW_TARGET_MS : QUEUE_WINDOW_MS
    const more = Math.ceil(
      Math.min(
        (this.slots * windowMs) / Math.max(averageRunMs, 0.001),
        MAX_WINDOW_RESULT_CHARS / averageResultChars,
      ),
    )
    const share = Math.max(this.slots, Math.floor(MAX_CLUSTER_WINDOW_TASKS / this.clusterSize))
    let window = this.slots + Math.min(more, MAX_WINDOW_TASKS, queue === undefined ? Infinity : share)
    let [peers, takenByPeers, takenBySiblings] = [0, 0, 0]
    for (const { spec, attempts, priority: other } of this.#inFlight.values()) {
      if (spec.id === id || other < priority) continue
      if (other === priority && hasSiblings && spec.queue === queue) takenBySiblings += attempts.size
      else if (other === priority && (spec.order === undefined || order === undefined)) {
        peers++
        takenByPeers += attempts.size
      } else if (other > priority || spec.order! <= order!) window -= attempts.size
    }
    const ownTasks = this.#inFlight.get(id)
    const own = (ownTasks?.attempts.size ?? 0) + takenBySiblings
    // Give extra room to a task with a higher priority, so that it does not wait behind the tasks of its own backlog.
    const overtaking = priority > (ownTasks?.priority ?? priority) ? this.slots : 0
    const room = Math.max(window - takenByPeers, Math.ceil(window / (peers + 1))) - own + overtaking
    return this.isSelf && room < (own - this.slots) * MIN_OWN_REFILL ? 0 : room
  }

  /** How many more tasks would begin at once. */
  get idleSlots(): number {
    return (this.isSick ? 1 : this.slots) - this.#inFlightCount
  }

  /** The full names of the worker's tasks that this name means. */
  namesOf(wanted: WantedTask): readonly string[] {
    if (!this.hasHandlers) return this.#names.get(wanted.task) ?? []
    const name = this.#handlerIn(this.#tasks, wanted)
    return name === undefined ? [] : [fullNameOf(this.#queues![0]!, name)]
  }

  /** The names under which the tasks of this queue, or of jobs, reach the worker. */
  tasksFor(queue: string | undefined): readonly string[] {
    return this.helps(queue) ? this.#tasks.map(name => fullNameOf(this.#queues![0]!, name)) : this.#tasks
  }

  knows(demand: Demand): boolean {
    if (!this.hasHandlers) return this.#names.has(demand.task)
    if (this.#handlerIn(this.#tasks, demand) === undefined) return false
    return !this.helps(demand.queue) || this.#table?.precedence.applies(demand) !== true
  }

  /** Whether the worker has the task, but fails its health checks. */
  withholds(wanted: WantedTask): boolean {
    if (this.hasHandlers) return this.#handlerIn(this.withheldTasks, wanted) !== undefined
    return this.withheldTasks.some(full => isTaskNamed(full, wanted.task))
  }

  /** Whether the worker takes the tasks of this queue. Without a queue, whether it takes jobs. */
  serves(queue: string | undefined): boolean {
    return this.#hasChosen(queue) || this.helps(queue)
  }

  /**
   * Whether this is a pool of handlers that also takes the tasks of this other queue. Without a queue,
   * whether it takes jobs.
   */
  helps(queue: string | undefined): boolean {
    if (this.#helpsWith === undefined || this.#hasChosen(queue)) return false
    return queue === undefined || this.#helpsWith.includes(queue)
  }

  /** See `ModulePrecedence`. */
  hasFirstClaim(demand: Demand): boolean {
    return (
      this.#hasChosen(demand.queue) &&
      this.hasLabels(demand.needs) &&
      (this.knows(demand) || this.withholds(demand))
    )
  }

  #hasChosen(queue: string | undefined): boolean {
    if (queue === undefined) return this.workerId === this.nodeId
    return this.#queues === undefined || this.#queues.includes(queue)
  }

  #handlerIn(handlers: readonly string[], wanted: WantedTask): string | undefined {
    return handlerNameOf({ queue: this.#queues![0]!, handlers }, wanted)
  }

  hasLabels(needs: readonly string[]): boolean {
    return needs.every(label => this.labels.includes(label))
  }

  canRun(demand: Demand): boolean {
    const { needs, queue } = demand
    if (!this.isResponsive || this.isPaused) return false
    return this.serves(queue) && this.knows(demand) && this.hasLabels(needs)
  }

  /** The worker's tasks of a backlog. */
  begunOf(backlogId: string): Begun {
    const { workerId, incarnation } = this
    const slots = this.slots > 1 ? this.slots : undefined
    return { workerId, incarnation, slots, items: this.#inFlight.get(backlogId)?.attempts.items() ?? [] }
  }

  hasTasksOf(backlogId: string): boolean {
    return this.#inFlight.has(backlogId)
  }

  has(backlogId: string, index: number): boolean {
    return this.#inFlight.get(backlogId)?.attempts.has(index) === true
  }

  put(spec: BacklogSpec, [index, attempt]: Item, priority: number, hasSlot = false): void {
    let tasks = this.#inFlight.get(spec.id)
    if (tasks === undefined)
      this.#inFlight.set(spec.id, (tasks = { spec, attempts: new AttemptTable(), priority: 0 }))
    tasks.priority = priority
    const { size } = tasks.attempts
    tasks.attempts.set(index, attempt, hasSlot ? IN_SLOT : this.#nextRank++)
    if (tasks.attempts.size === size) return
    this.#table?.holders.add(spec.id, index, this)
    this.#inFlightCount++
    this.node.inFlightCount++
  }

  /** Returns whether the worker had the task. */
  remove(backlogId: string, index: number): boolean {
    const attempts = this.#inFlight.get(backlogId)?.attempts
    if (attempts?.delete(index) !== true) return false
    this.#table?.holders.delete(backlogId, index, this)
    if (attempts.size === 0) this.#inFlight.delete(backlogId)
    if (this.#waits.size > 0) this.setWait(backlogId, index, [], 0)
    if (this.suspects.size > 0) this.suspects.delete(`${index} ${backlogId}`)
    if (--this.node.inFlightCount === 0) this.node.isolatedUntilMs = 0
    if (--this.#inFlightCount === 0) this.isCongested = false
    return true
  }

  removeBacklog(backlogId: string): void {
    for (const [index] of this.#inFlight.get(backlogId)?.attempts.items() ?? []) this.remove(backlogId, index)
  }

  /** Removes all of the worker's tasks, and returns them by backlog. */
  takeAll(): [backlogId: string, items: Item[]][] {
    const all = [...this.#inFlight].map(([id, { attempts }]): [string, Item[]] => [id, attempts.items()])
    for (const [backlogId] of all) this.removeBacklog(backlogId)
    return all
  }

  validate(): void {
    let count = 0
    for (const { attempts } of this.#inFlight.values()) count += attempts.size
    assert(count === this.#inFlightCount, `worker ${this.workerId}: what it has in hand is counted`)
  }
}
