import { assert } from '@conclave/core'
import { nodeIdOf } from '../link/messages.ts'
import type { Begun } from '../znodes/segment.ts'
import { ANY_TASK, functionNameOf } from '../tasks/task.ts'
import type { WaitTarget } from '../tasks/task-wait.ts'
import { AttemptTable, IN_SLOT } from './attempt-table.ts'
import type { BacklogSpec, Item } from './backlog.ts'
import type { LinkedWorker } from './dispatch-events.ts'
import type { Wait } from './waits.ts'

/**
 * How much work each worker has beyond its running tasks. It covers several chunks of a thread, so that no thread waits for
 * the network, and messages are few.
 */
const WINDOW_TARGET_MS = 250
/** The window of queues is shorter, because a new task or key may have to come first. Longer tasks get no window. */
export const QUEUE_WINDOW_MS = 50
const MAX_WINDOW_TASKS = 2048
/** Each assignment to the leader's own node writes the list of all its tasks. So it adds at least this share of the waiting tasks. */
const MIN_OWN_REFILL = 1 / 8

/** What the workers of one node share. A task that kills their process takes the tasks of all of them along. */
export class NodeLoad {
  inFlightCount = 0
  /** The node runs a suspect, and gets no other task until this time. */
  exclusiveUntilMs = 0
}

/** The tasks of one backlog on a worker. */
export interface InFlight {
  readonly spec: BacklogSpec
  readonly attempts: AttemptTable
  /** That of the latest task. */
  priority: number
}

/** What the leader knows about a worker: the tasks that it can run, and the tasks that it has. */
export class WorkerLoad {
  readonly workerId: string
  readonly incarnation: string
  readonly nodeId: string
  readonly node: NodeLoad
  slots: number
  /** The application has paused the worker, or is blocked. */
  isPaused: boolean
  readonly hasHandlers: boolean
  readonly labels: readonly string[]
  readonly codeVersion: string | undefined
  readonly isSelf: boolean
  readonly isReserve: boolean
  readonly withheldTasks: readonly string[]
  linked = true
  /** Tasks fail only on this worker. It gets a single task, as a probe. */
  isSick = false
  /** The leader has recalled tasks from this worker. Until it ends a task, it gets only what its slots can run at once. */
  isCongested = false
  /** How many strict recalls it has not answered. A new task would overtake the tasks that are on their way back. */
  openRecalls = 0
  /** How many checks in a row have found tasks waiting here, and no new result. */
  stalledChecks = 0
  /** The index and the backlog of each suspect that it has. */
  readonly suspects = new Set<string>()
  readonly reportsStarts: boolean
  /** Its last assignment was lazy, so it may hold results back. */
  isLazy = false
  /** When it last got a task. */
  assignedAtMs = 0
  /** Set while the leader knows the worker only from a record of its tasks. */
  missingSinceMs: number | undefined = undefined
  readonly runsQueues: boolean
  readonly #queues: readonly string[] | undefined
  #tasks: readonly string[]
  /** The full names that each accepted name of a task means. */
  readonly #names = new Map<string, string[]>()
  /** The attempt of each task in flight, by backlog and index. */
  readonly #inFlight = new Map<string, InFlight>()
  #inFlightCount = 0
  #nextRank = 0
  /** The tasks in flight that wait for other tasks, by index and backlog. The newest wait comes last. */
  readonly #waits = new Map<string, Wait>()

  constructor(worker: Omit<LinkedWorker, 'held'>, node: NodeLoad = new NodeLoad()) {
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
    this.runsQueues = worker.runsQueues === true
    this.reportsStarts = worker.reportsStarts === true
    this.#tasks = worker.tasks
    for (const full of worker.tasks) {
      for (const name of new Set([full, functionNameOf(full)]))
        this.#names.set(name, [...this.namesOf(name), full])
    }
  }

  /** A worker whose tasks an earlier leader has recorded. Until it links, only its id is known. */
  static missing({ workerId, incarnation, slots = 1 }: Begun, nowMs: number): WorkerLoad {
    const worker = new WorkerLoad({ workerId, incarnation, slots, tasks: [], labels: [], isSelf: false })
    worker.linked = false
    worker.missingSinceMs = nowMs
    return worker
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
    return this.linked && this.openRecalls === 0 && this.node.exclusiveUntilMs <= nowMs
  }

  /** The worker takes no more tasks. */
  dismiss(): void {
    this.#tasks = []
    this.#names.clear()
  }

  /**
   * How many more tasks of a backlog the worker can get. Its limit is one task per slot, plus the tasks that its slots finish
   * in `WINDOW_TARGET_MS`. Tasks of less important backlogs take no room. Otherwise, many short tasks would starve a more
   * important backlog with long tasks. Backlogs that take turns each get at least an equal share.
   */
  roomFor({ id, order, queue }: BacklogSpec, averageRunMs: number, priority: number): number {
    if (this.isLending) return 0
    if (this.isSick || this.isCongested) return this.idleSlots
    const windowMs = queue === undefined ? WINDOW_TARGET_MS : QUEUE_WINDOW_MS
    const more = Math.ceil((this.slots * windowMs) / Math.max(averageRunMs, 0.001))
    let window = this.slots + Math.min(more, MAX_WINDOW_TASKS)
    let [peers, takenByPeers] = [0, 0]
    for (const { spec, attempts, priority: other } of this.#inFlight.values()) {
      if (spec.id === id || other < priority) continue
      if (other === priority && (spec.order === undefined || order === undefined)) {
        peers++
        takenByPeers += attempts.size
      } else if (other > priority || spec.order! <= order!) window -= attempts.size
    }
    const ownTasks = this.#inFlight.get(id)
    const own = ownTasks?.attempts.size ?? 0
    // An urgent task must not wait for room behind the other tasks of its own backlog.
    const overtaking = priority > (ownTasks?.priority ?? priority) ? this.slots : 0
    const room = Math.max(window - takenByPeers, Math.ceil(window / (peers + 1))) - own + overtaking
    return this.isSelf && room < (own - this.slots) * MIN_OWN_REFILL ? 0 : room
  }

  /** How many more tasks would begin at once. */
  get idleSlots(): number {
    return (this.isSick ? 1 : this.slots) - this.#inFlightCount
  }

  /** The full names of the worker's tasks that this name means. */
  namesOf(task: string): readonly string[] {
    return this.#names.get(task) ?? []
  }

  knows(task: string): boolean {
    if (!this.hasHandlers) return this.#names.has(task)
    return this.#names.has(task) || this.#names.has(ANY_TASK) || this.#names.has(functionNameOf(task))
  }

  /** Whether the worker has chosen this queue. Without a queue, whether it takes jobs, which pools do not. */
  serves(queue: string | undefined): boolean {
    if (queue === undefined) return this.workerId === this.nodeId
    return this.#queues === undefined || this.#queues.includes(queue)
  }

  hasLabels(needs: readonly string[]): boolean {
    return needs.every(label => this.labels.includes(label))
  }

  canRun({ task, needs, queue }: Pick<BacklogSpec, 'task' | 'needs' | 'queue'>): boolean {
    if (!this.linked || this.isPaused || (queue !== undefined && !this.runsQueues)) return false
    return this.serves(queue) && this.knows(task) && this.hasLabels(needs)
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
    this.#inFlightCount += tasks.attempts.size - size
    this.node.inFlightCount += tasks.attempts.size - size
  }

  /** Returns whether the worker had the task. */
  remove(backlogId: string, index: number): boolean {
    const attempts = this.#inFlight.get(backlogId)?.attempts
    if (attempts?.delete(index) !== true) return false
    if (attempts.size === 0) this.#inFlight.delete(backlogId)
    if (this.#waits.size > 0) this.setWait(backlogId, index, [], 0)
    if (this.suspects.size > 0) this.suspects.delete(`${index} ${backlogId}`)
    this.#subtract(1)
    return true
  }

  removeBacklog(backlogId: string): void {
    for (const [key, { spec }] of this.#waits) if (spec.id === backlogId) this.#waits.delete(key)
    for (const key of this.suspects) if (key.endsWith(` ${backlogId}`)) this.suspects.delete(key)
    this.#subtract(this.#inFlight.get(backlogId)?.attempts.size ?? 0)
    this.#inFlight.delete(backlogId)
  }

  /** Removes all of the worker's tasks, and returns them by backlog. */
  takeAll(): [backlogId: string, items: Item[]][] {
    const all = [...this.#inFlight].map(([id, { attempts }]): [string, Item[]] => [id, attempts.items()])
    this.#inFlight.clear()
    this.#waits.clear()
    this.#subtract(this.#inFlightCount)
    return all
  }

  #subtract(count: number): void {
    this.#inFlightCount -= count
    this.node.inFlightCount -= count
    if (this.node.inFlightCount === 0) this.node.exclusiveUntilMs = 0
    if (this.#inFlightCount === 0) this.isCongested = false
  }

  validate(): void {
    let count = 0
    for (const { attempts } of this.#inFlight.values()) count += attempts.size
    assert(count === this.#inFlightCount, `worker ${this.workerId}: what it has in hand is counted`)
  }
}
