import type { Holder } from '../../dispatch/backlog.ts'
import { FIRST_LINKS_MS } from '../../dispatch/worker-table.ts'
import type { Begun } from '../../znodes/segment.ts'
import { ABORT_GRACE_MS } from '../../tasks/task-abort.ts'
import type { TaskId, Ticket } from '../../tasks/task-id.ts'
import type { KindEntry } from '../ledger/catalogue.ts'
import { grown, type Row } from '../ledger/columns.ts'
import { excessOf } from '../ledger/compaction.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { TaskTable } from '../ledger/task-table.ts'
import { FOLD_SHARE, WASTE_SHARE, type Capacity } from '../model/limits.ts'
import type { OutcomeStatus } from '../model/messages.ts'
import type { OldNodes } from '../model/old-nodes.ts'
import { Phase, ReadyTasks } from '../ready/ready-tasks.ts'
import { DeferredCommands } from '../shelf/deferred-commands.ts'
import { Pins } from '../shelf/pins.ts'
import { Subscribers } from './subscribers.ts'
import { ChangeFeeds } from './change-feeds.ts'
import { CommitLog, type PendingCommit, type LogPosition } from './commit-log.ts'
import type { QueueEffect } from './effects.ts'
import { FlowGate } from './flow-gate.ts'

/** Workers get no tasks while more than this waits to be written. They could be faster than the servers. */
const MAX_UNWRITTEN_BYTES = 8 * 1024 * 1024
/** Adds wait while the log is longer than this, because a takeover must replay all of it. */
const MAX_LOG_COMMITS = 20_000
/** For this long, an old node that has left may only be restarting, or its operator may go back to it. */
const OLD_NODE_AWAY_MS = 7 * 86_400_000

export interface QueuePorts {
  /** The time of the queues, in milliseconds. It follows the servers' clock, but never goes back. */
  readonly now: () => number
  /** How far `now` is ahead of the servers' clock, after somebody has set that clock. Default 0. */
  readonly leadMs?: () => number
  /** From 0 to 1, for the jitter of backoffs. */
  readonly random: () => number
  /** The dispatcher has changed something, so `takeEffects` must be called soon. */
  readonly onChange: () => void
  /** See `DispatchMachine.foresee`. */
  readonly foresee?: (backlogId: string, tickets: readonly Ticket[]) => Begun | undefined
  readonly holderOf?: (backlogId: string, ticket: Ticket) => Holder | undefined
}

/** Tells `ReadyTasks` and the dispatcher about the kinds of the catalogue. */
export interface KindRegistry {
  open(kind: KindEntry): void
  close(kind: KindEntry): void
}

/** What the parts of the `QueueMachine` share. */
export class QueueState {
  readonly ledger: Ledger
  readonly tasks: TaskTable
  readonly ports: QueuePorts
  readonly kinds: KindRegistry
  readonly capacity: Capacity
  readonly log: CommitLog
  readonly ready: ReadyTasks
  readonly flows: FlowGate
  readonly deferred = new DeferredCommands()
  readonly pins: Pins
  readonly subscribers = new Subscribers()
  readonly feeds: ChangeFeeds = new ChangeFeeds(this)
  effects: QueueEffect[] = []
  /** Set until a new leader has read the inbox. */
  isReadingInbox = false
  oldNodes: OldNodes = {}
  /** Set until a fold of `WayBack` is durable. The servers still have the mixed kinds that it has dropped. */
  isReturning = false
  /** See `TermObjects.obstacle`. */
  storeObstacle: string | undefined
  /** What the last fold has left for the next folds to take out of the pages. See `excessOf`. */
  excessBytes: number
  /** The zxid of the last commit that gave up an attempt. */
  fencingToken: bigint | undefined
  /** For each running attempt that has asked about its journal, by ticket: its worker, and how many ends it has got. */
  readonly listeners = new Map<Ticket, { readonly workerId: string; told: number }>()
  /** The ids of the jobs that each task has started, by the id of the task. */
  readonly jobsOfTasks = new Map<TaskId, Set<string>>()
  /** The serial of the last commit that each row must wait for. */
  #serials: Float64Array = new Float64Array(0)
  /** The serial of the commit with each `keep` that is not durable yet. */
  readonly #keeping = new Map<string, number>()
  /** Earlier leaders have given out the tickets below this one. By this time, the workers have said which they hold. */
  readonly #inherited: { readonly nextTicket: number; readonly untilMs: number }

  constructor(
    ledger: Ledger,
    position: LogPosition,
    ports: QueuePorts,
    kinds: KindRegistry,
    capacity: Capacity,
  ) {
    this.capacity = capacity
    this.excessBytes = excessOf(ledger.pages, capacity)
    this.kinds = kinds
    this.ledger = ledger
    this.tasks = ledger.tasks
    this.ports = ports
    this.log = new CommitLog(ledger, position, ports.now)
    this.#inherited = { nextTicket: ledger.nextTicket, untilMs: ports.now() + 2 * FIRST_LINKS_MS }
    this.ready = new ReadyTasks(ledger, ports.leadMs ?? (() => 0), this.reportedAtMs)
    this.pins = new Pins(ledger.tasks, this.deferred, ports.now)
    this.flows = new FlowGate(this)
    for (const name of ledger.keptKeys) this.#keep(name)
  }

  /** Whether the leader avoids format version 2 wherever that refuses nothing. */
  get expectsOldNode(): boolean {
    const { reason, seenAtMs } = this.oldNodes
    return reason !== undefined || (seenAtMs !== undefined && this.ports.now() < seenAtMs + OLD_NODE_AWAY_MS)
  }

  get isCongested(): boolean {
    return this.log.unwrittenBytes > MAX_UNWRITTEN_BYTES || this.isFoldFull
  }

  /** Whether the next fold has all the work that one fold should do. */
  get isFoldFull(): boolean {
    return this.log.bytes + this.tasks.unpagedBytes > FOLD_SHARE * this.capacity.bytes
  }

  /** Whether workers get no tasks at all. */
  get isOnHold(): boolean {
    return this.isReadingInbox || this.isCongested
  }

  get isFoldBehind(): boolean {
    const isSparse = this.excessBytes > WASTE_SHARE * this.capacity.bytes
    return this.isFoldFull || this.log.commits > MAX_LOG_COMMITS || isSparse
  }

  /** How full all queues together are. At 1, the leader refuses adds. */
  get fill(): number {
    return Math.max(this.tasks.bytes / this.capacity.bytes, this.tasks.count / this.capacity.tasks)
  }

  /** By this time, the workers have said which tasks they hold from earlier leaders. */
  get reportedAtMs(): number {
    return this.#inherited.untilMs
  }

  /** Whether a worker has the task, or may have it from an earlier leader. */
  mayRun(row: Row): boolean {
    const phase = this.ready.phaseOf(row)
    // An earlier leader may have passed a kept key on.
    const isKept = phase === Phase.delayed && this.ready.dueAtMsOf(row) <= this.ports.now()
    const isNext = phase === Phase.ready || phase === Phase.suspect || phase === Phase.roomless
    // Only this leader lacks the input, or does not know the order keys in the store yet.
    const isLoading = this.tasks.loans.isUnread(row) || this.ready.shelfWaits.isUndecided(row)
    const isHeld = phase === Phase.behind && isLoading && this.ready.order.firstBefore(row) === row
    if (!isNext && !isKept && !isHeld) return phase === Phase.running
    return this.isInherited(row) && this.ports.now() < this.#inherited.untilMs
  }

  /**
   * Whether a caller, a parent, a key or a limit may wait for the task's end. That includes each attempt that may be the last,
   * because a worker's death would fail the task for good.
   */
  isAwaited(row: Row): boolean {
    const { ids, kinds, details, orderKeys } = this.tasks
    const { parentId, dedupKey, ownId, attempts = 0 } = details[row] ?? {}
    const { concurrency, keyConcurrency } = kinds[row]!.queue.settings
    if ((orderKeys[row] ?? parentId ?? dedupKey ?? ownId ?? concurrency ?? keyConcurrency) !== undefined)
      return true
    return attempts + 1 >= this.tasks.optionsOf(row).attempts || this.subscribers.isWatched(ids[row]!)
  }

  /** Whether an earlier leader may have begun the task's present attempt. */
  isInherited(row: Row): boolean {
    return this.tasks.tickets[row]! < this.#inherited.nextTicket
  }

  /** The task's attempt will be aborted. No worker reports when it has stopped, so its order key waits for a time. */
  keepKey(row: Row): void {
    const name = this.ready.order.nameOf(row)
    if (name === undefined) return
    this.log.write(['keep', name])
    this.#keeping.set(name, this.log.open.serial)
  }

  /** Logs which order keys have waited for long enough. */
  passKeys(nowMs: number): void {
    for (const name of this.ready.order.pass(nowMs)) {
      this.log.beginGroup()
      if (!this.#keeping.has(name)) this.log.write(['pass', name])
    }
  }

  /** A worker aborts the attempt when its end is durable, or when it links to this leader. */
  #keep(name: string): void {
    this.ready.order.keep(name, Math.max(this.ports.now(), this.#inherited.untilMs) + 2 * ABORT_GRACE_MS)
  }

  /** Gives the effect out when the present state is durable. */
  whenDurable(effect: QueueEffect): void {
    ;(this.log.last?.effects ?? this.effects).push(effect)
  }

  /** Tells the watchers of a task its outcome when this group is durable. Later watchers find the outcome in the ledger. */
  announce(id: TaskId, status: OutcomeStatus, value: string): void {
    if (this.subscribers.isWatched(id)) this.log.open.ended.push({ id, status, value })
  }

  /** The task goes on when the records of this group are durable. */
  hold(row: Row): void {
    this.ready.hold(row)
    this.markUnwritten(row)
    this.log.open.held.push(row)
  }

  /** The task's journal has changed in this group. */
  markUnwritten(row: Row): void {
    if (row >= this.#serials.length) this.#serials = grown(this.#serials, this.tasks.capacity)
    this.#serials[row] = this.log.open.serial
  }

  isDurable(row: Row): boolean {
    return this.log.isDurable(this.#serials[row] ?? 0)
  }

  /** Lets the tasks go on that have waited for this commit, and for no later one. */
  placeHeld({ held, serial }: PendingCommit): void {
    const nowMs = this.ports.now()
    if (this.#keeping.size > 0)
      for (const [name, own] of this.#keeping)
        if (own === serial && this.#keeping.delete(name)) this.#keep(name)
    for (const row of held)
      if (this.#serials[row] === serial && this.ready.phaseOf(row) === Phase.unwritten)
        this.ready.place(row, nowMs)
  }

  /**
   * The task's ticket is about to lose its meaning. When this group is durable, workers drop their attempts at it. `workerId`
   * has reported the end of its attempt, and is empty otherwise.
   */
  release(row: Row, workerId: string): void {
    const isRunning = this.ready.phaseOf(row) === Phase.running
    if (!isRunning && workerId === '') return
    const { released } = this.log.open
    const kind: KindEntry = this.tasks.kinds[row]!
    const ticket = this.tasks.tickets[row]!
    let attempts = released.get(kind)
    if (attempts === undefined) released.set(kind, (attempts = { tickets: [], workerIds: [] }))
    attempts.tickets.push(ticket)
    attempts.workerIds.push(workerId)
    if (this.listeners.size > 0) this.listeners.delete(ticket)
  }
}
