// Decides which task is next. `ReadyTasks` gives each task a phase. A task is ready when `OrderKeys`,
// `RowTimers` and `ShelfWaits` no longer hold it back. `Turns` then keeps it in one of the `KeyQueues`, and
// lets the keys take turns within their limits. The other files are data structures without an object per
// task.

import { assert } from '@conclave/core'
import { hasOneAttempt, isAtMostOnce, isSuspect } from '../../base/tasks/retry-rules.ts'
import type { Ticket } from '../../base/tasks/task-id.ts'
import type { KindEntry, QueueEntry } from '../ledger/catalogue/catalogue.ts'
import { FIRST_ROW, grown, NONE, type Row } from '../ledger/structures/columns.ts'
import { presentDueAtMs } from '../ledger/outcomes/expiry.ts'
import { nextDueAtMs, resumeAtMs } from '../ledger/tasks/journal.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import { OrderKeys } from './order-keys.ts'
import { RowTimers } from './row-timers.ts'
import { ShelfWaits } from './shelf-waits.ts'
import { ALL_ORDER_KEYS, debouncedKeyOf, NEW_ORDER_KEYS, Turns, type KindQueue } from './turns.ts'

/** What a task waits for. */
export const Phase = {
  /** The row is free, or the task is about to change. */
  none: 0,
  /** The commit with its last change. */
  unwritten: 1,
  /** An earlier task with its order key, a shelf with an earlier task of its key queue, the shelf of its deferred command, or its lent input. */
  behind: 2,
  delayed: 3,
  /** Its turn. */
  ready: 4,
  /** A worker with few other suspects, because it may have killed a worker. */
  suspect: 5,
  /** Its start. A worker has the task, but has not reported that it has begun. Users see it as waiting. */
  held: 6,
  running: 7,
  parked: 8,
  /** Room in a queue, because the task is a flow. */
  roomless: 9,
  dead: 10,
  remembered: 11,
  /** The row stands for a shelf. */
  shelved: 12,
} as const
export type Phase = (typeof Phase)[keyof typeof Phase]

/** The key queue of a task with an order key and no `key`, in a queue without limits per key. */
const Sharing = { allOrderKeys: 0, newOrderKeys: 1, none: 2 } as const

/** What `ReadyTasks` knows about the tasks of one kind. */
export interface Track {
  readonly kindQueue: KindQueue
  /** How many tasks are in each phase. */
  readonly phases: Int32Array
  readonly suspects: Set<Row>
  /** How many ready tasks must not begin twice. */
  atMostOnce: number
  /** How many tasks without an order key wait only because a shelf has earlier tasks. */
  behindShelves: number
  /** Some tasks wait for the first read of their loan. */
  awaitsInputs: boolean
}

/** Knows what each task of the ledger waits for. Nothing here is stored: a new leader derives it from the ledger. */
export class ReadyTasks {
  readonly turns: Turns
  readonly order: OrderKeys
  readonly timers: RowTimers
  readonly shelfWaits: ShelfWaits
  readonly tracks = new Map<KindEntry, Track>()
  /** These tasks wait in the phase `behind`, because an absent worker may have them. See `Reservations`. */
  readonly reserved = new Set<Ticket>()
  /** No task of these queues starts, because an absent worker may use their limits. */
  readonly reservedQueues = new Set<QueueEntry>()
  /** See `QueuePorts.leadMs`. */
  readonly leadMs: () => number
  /** By this time, the workers have said which tasks they hold from earlier leaders. */
  readonly reportedAtMs: number
  readonly #tasks: TaskTable
  /** The queues with limits per key. In all others, the order keys share one key queue. */
  readonly #withKeyLimits = new WeakSet<QueueEntry>()
  #phases: Uint8Array = new Uint8Array(0)
  #sharing: Uint8Array = new Uint8Array(0)
  /** 1 for each row that `Track.atMostOnce` counts. */
  #atMostOnce: Uint8Array = new Uint8Array(0)
  /** 1 for each row that `Track.behindShelves` counts. */
  #behindShelves: Uint8Array = new Uint8Array(0)
  /** Grows on demand, because most rows of a large backlog have never run. */
  #startedAtMs: Float64Array = new Float64Array(0)
  /** The turn that each held task has used up. */
  #usedTurns: Float64Array = new Float64Array(0)
  /** Caches the last lookup. Consecutive calls nearly always concern the same kind. */
  #lastTrack: Track | undefined

  constructor(
    { tasks, shelves }: Pick<Ledger, 'tasks' | 'shelves'>,
    leadMs: () => number,
    reportedAtMs: number,
  ) {
    this.leadMs = leadMs
    this.reportedAtMs = reportedAtMs
    this.#tasks = tasks
    this.turns = new Turns(row => tasks.optionsOf(row).priority ?? 0)
    this.order = new OrderKeys(tasks)
    this.shelfWaits = new ShelfWaits(tasks, shelves, row => this.keyOf(row))
    this.timers = new RowTimers((a, b) => tasks.tickets[a]! < tasks.tickets[b]!)
  }

  phaseOf(row: Row): Phase {
    return this.#phases[row] as Phase
  }

  /** Whether a worker has the task, begun or not. */
  isAssigned(row: Row): boolean {
    return this.#phases[row] === Phase.held || this.#phases[row] === Phase.running
  }

  isReserved(row: Row): boolean {
    return this.reserved.size > 0 && this.reserved.has(this.#tasks.tickets[row] as Ticket)
  }

  /** Whether the task is ready, and `runNow` has moved it before the others of its key. */
  isPutFirst(row: Row): boolean {
    return this.phaseOf(row) === Phase.ready && this.turns.positions.of(row) < 0
  }

  /** Whether a later task may have this task's order key, in the ledger or in the store. */
  hasFollower(row: Row): boolean {
    const key = this.#tasks.orderKeys[row]
    if (key === undefined) return false
    return (
      key.tail !== row || (this.#tasks.kinds[row]!.queue.shelvedBytes > 0 && !this.shelfWaits.overtakes(row))
    )
  }

  /** When the attempt at a running task began. */
  startedAtMsOf(row: Row): number {
    return this.#startedAtMs[row]!
  }

  /** Returns the task's `dueAtMs` by the clock of the queues. */
  dueAtMsOf(row: Row): number {
    const { dueAtMs, details } = this.#tasks
    if (details[row]?.state !== undefined) return presentDueAtMs(this.#tasks.fieldsOf(row))
    return details[row]?.hasFixedStart ? dueAtMs[row]! + this.leadMs() : dueAtMs[row]!
  }

  /** `leadMs` has changed. */
  moveFixedStarts(nowMs: number): void {
    const isMoved = (row: Row): boolean =>
      this.phaseOf(row) === Phase.delayed && this.#tasks.details[row]?.hasFixedStart === true
    for (const row of this.#rowsInOrder(isMoved)) this.place(row, nowMs)
  }

  /** The `periodChanges` of the queue have changed. */
  moveExpiries(queue: QueueEntry): void {
    const { kinds, details } = this.#tasks
    for (let row = FIRST_ROW; row < kinds.length; row++) {
      if (kinds[row]?.queue !== queue || this.phaseOf(row) < Phase.dead) continue
      const { state } = details[row]!.shelf ?? details[row]!
      if (state === 'dead' || state === 'remembered') this.timers.set(row, this.dueAtMsOf(row))
    }
  }

  /** Tasks take turns by this key. */
  keyOf(row: Row): string | undefined {
    const { details, orderKeys, kinds } = this.#tasks
    const key = details[row]?.key
    if (key !== undefined) return key
    if (orderKeys[row] === undefined) {
      const debounceKey = details[row]?.debounceKey
      const isLimited = debounceKey !== undefined && this.#withKeyLimits.has(kinds[row]!.queue)
      return isLimited ? debouncedKeyOf(debounceKey) : undefined
    }
    if (this.#sharing[row] === Sharing.none || this.#withKeyLimits.has(kinds[row]!.queue))
      return orderKeys[row].text
    return this.#sharing[row] === Sharing.newOrderKeys ? NEW_ORDER_KEYS : ALL_ORDER_KEYS
  }

  /** The settings of the queue have changed. */
  reconsider(queue: QueueEntry): void {
    const hasLimits = hasKeyLimits(queue)
    if (hasLimits !== this.#withKeyLimits.has(queue)) {
      const rows = this.#rowsInOrder(
        row =>
          this.#tasks.kinds[row]!.queue === queue &&
          (this.phaseOf(row) === Phase.ready || this.isAssigned(row)),
      )
      const keys = rows.map(row => this.keyOf(row))
      if (hasLimits) this.#withKeyLimits.add(queue)
      else this.#withKeyLimits.delete(queue)
      for (const [at, row] of rows.entries()) {
        const [from, to] = [keys[at], this.keyOf(row)]
        if (from !== to)
          this.turns.move(
            this.#trackOf(row).kindQueue,
            { from, to },
            this.phaseOf(row) === Phase.ready ? row : NONE,
            this.phaseOf(row) === Phase.held,
          )
      }
    }
    this.turns.reconsider(queue)
  }

  kindsOf(queue: QueueEntry): KindEntry[] {
    return [...this.tracks.keys()].filter(kind => kind.queue === queue)
  }

  open(kind: KindEntry): Track {
    const track = {
      kindQueue: this.turns.openKind(kind),
      phases: new Int32Array(Phase.shelved + 1),
      suspects: new Set<Row>(),
      atMostOnce: 0,
      behindShelves: 0,
      awaitsInputs: false,
    }
    this.tracks.set(kind, track)
    if (hasKeyLimits(kind.queue)) this.#withKeyLimits.add(kind.queue)
    return track
  }

  close(kind: KindEntry): void {
    this.turns.closeKind(this.tracks.get(kind)!.kindQueue)
    this.tracks.delete(kind)
    this.#lastTrack = undefined
  }

  /** Places all tasks of a ledger that was loaded. */
  restore(nowMs: number): void {
    this.#grow()
    for (const row of this.#rowsInOrder(() => true)) {
      if (this.#join(row)) this.place(row, nowMs)
      else this.#wait(row, Phase.behind, Infinity)
    }
  }

  /** A task is new in the ledger, or lives again. */
  enter(row: Row): void {
    this.#grow()
    this.#sharing[row] =
      this.#join(row) && this.shelfWaits.overtakes(row) ? Sharing.newOrderKeys : Sharing.allOrderKeys
  }

  /** Places the tasks of a shelf that has returned, and the rows that have waited for it. The tasks are in the order of their places. */
  enterAmong(rows: readonly Row[], waiting: readonly Row[], nowMs: number): void {
    this.#grow()
    this.order.joinAmong(rows.filter(row => this.#tasks.details[row]?.state === undefined))
    for (const row of rows) {
      this.#sharing[row] = Sharing.allOrderKeys
      this.#set(row, Phase.behind)
    }
    this.reconsiderBehind(waiting.length === 0 ? rows : [...new Set([...rows, ...waiting])], nowMs)
  }

  /** Checks whether these rows can leave the phase `behind`. */
  reconsiderBehind(rows: readonly Row[], nowMs: number): void {
    const behind = rows.filter(row => this.phaseOf(row) === Phase.behind)
    for (const row of behind.sort((a, b) => this.#tasks.placeOf(a) - this.#tasks.placeOf(b)))
      this.place(row, nowMs)
  }

  /** See `ShelfWaits.isIndexing`. */
  indexShelves(nowMs: number): void {
    if (!this.shelfWaits.isIndexing) return
    this.shelfWaits.index()
    if (this.shelfWaits.isIndexing) return
    const isFirstOfKey = (row: Row): boolean => this.#tasks.orderKeys[row]?.head === row
    this.reconsiderBehind(this.#rowsInOrder(isFirstOfKey), nowMs)
    this.shelfWaits.review()
  }

  /** No task of these kinds or of their siblings starts, unless the store is down. */
  awaitInputs(kinds: ReadonlySet<KindEntry>): void {
    const queues = new Set(Array.from(kinds, kind => kind.queue))
    for (const [kind, track] of this.tracks) {
      if (track.awaitsInputs) this.turns.changed.add(track.kindQueue)
      track.awaitsInputs = this.turns.hasSiblings(track.kindQueue) ? queues.has(kind.queue) : kinds.has(kind)
    }
  }

  /** Checks again which tasks must wait behind a shelf. Call this when shelves appear or become unreadable. */
  reviewKeyQueues(nowMs: number): void {
    for (const { awaitsInputs, kindQueue } of this.tracks.values())
      if (awaitsInputs) this.turns.changed.add(kindQueue)
    const { orderKeys } = this.#tasks
    const isMoved = (row: Row): boolean =>
      orderKeys[row] === undefined &&
      (this.phaseOf(row) === Phase.behind ||
        (this.phaseOf(row) === Phase.ready && !this.isPutFirst(row) && this.shelfWaits.holdsForKey(row)))
    for (const row of this.#rowsInOrder(isMoved)) {
      this.withdraw(row)
      this.place(row, nowMs)
    }
  }

  /** Takes the task out of its phase. It must get another phase, or leave the ledger. */
  withdraw(row: Row): void {
    this.timers.clear(row)
    const phase = this.phaseOf(row)
    const { kindQueue, suspects } = this.#trackOf(row)
    if (this.isAssigned(row)) this.turns.stop(kindQueue, this.keyOf(row), phase === Phase.held)
    else if (phase === Phase.ready) this.turns.remove(kindQueue, this.keyOf(row), row)
    else if (phase === Phase.suspect) suspects.delete(row)
    this.#set(row, Phase.none)
  }

  /** Withdraws a task that will not run again. Returns the next task of its order key, or `NONE`. */
  leave(row: Row): Row {
    this.withdraw(row)
    const [next, key] = [this.order.leave(row), this.#tasks.orderKeys[row]]
    if (key?.head === NONE) this.shelfWaits.onKeyEmpty(this.#tasks.kinds[row]!, key.text)
    return next
  }

  /** Counts the task towards the concurrency of its queue and key, until the returned function is called. */
  occupy(row: Row): () => void {
    return this.turns.occupyShare(this.#tasks.kinds[row]!.queue, this.keyOf(row))
  }

  /** The task must wait until its change is durable. */
  hold(row: Row): void {
    this.withdraw(row)
    this.#set(row, Phase.unwritten)
  }

  /** A ready task must wait until `place` is called again. */
  setAside(row: Row): void {
    this.withdraw(row)
    this.#wait(row, Phase.roomless, Infinity)
  }

  /** Delays the task without a record, so a new leader does not know of the delay. */
  delay(row: Row, untilMs: number): void {
    this.withdraw(row)
    this.#wait(row, Phase.delayed, untilMs)
  }

  /** Gives a task the phase that follows from the ledger. The task must not be ready, a suspect, or running. */
  place(row: Row, nowMs: number): void {
    const tasks = this.#tasks
    const details = tasks.details[row]
    const dueAtMs = this.dueAtMsOf(row)
    if (details?.state !== undefined) return this.#wait(row, Phase[details.state], dueAtMs)
    if (this.#waitsForOthers(row) || this.isReserved(row)) return this.#wait(row, Phase.behind, Infinity)
    if (details?.journal?.seen !== undefined) {
      const atMs = resumeAtMs(details.journal)
      if (atMs > nowMs) return this.#wait(row, Phase.parked, Math.min(atMs, nextDueAtMs(details.journal)))
    }
    if (tasks.deadlineOf(row) <= nowMs) return this.#wait(row, Phase.delayed, Infinity)
    const startsAtMs = Math.max(dueAtMs, this.order.keptUntilMs(row))
    if (startsAtMs > nowMs) return this.#wait(row, Phase.delayed, startsAtMs)
    if (tasks.loans.isUnread(row)) return this.#wait(row, Phase.behind, Infinity)
    const { kindQueue, suspects } = this.#trackOf(row)
    this.#joinNamesakes(row, kindQueue)
    if (details !== undefined && isSuspect(tasks.optionsOf(row), details)) {
      this.#wait(row, Phase.suspect, Infinity)
      suspects.add(row)
      return void this.turns.changed.add(kindQueue)
    }
    if (this.shelfWaits.holdsForKey(row)) {
      this.#wait(row, Phase.behind, Infinity)
      this.#behindShelves[row] = 1
      return void this.#trackOf(row).behindShelves++
    }
    this.turns.positions.set(row, this.#positionOf(row))
    this.#wait(row, Phase.ready, this.order.replacementOf(row) === NONE ? Infinity : this.reportedAtMs)
    this.turns.push(kindQueue, this.keyOf(row), row)
  }

  /** Lets a task overtake the shelves before it, because of `runNow`, or because a running attempt or a flow waits for it. */
  passShelves(row: Row): void {
    const { orderKeys, details, loans } = this.#tasks
    if (this.phaseOf(row) !== Phase.behind || (orderKeys[row] ?? details[row]?.errand) !== undefined) return
    if (loans.isUnread(row) || this.isReserved(row) || this.order.blockerOf(row) !== row) return
    this.#set(row, Phase.ready)
    this.turns.positions.set(row, this.#endOf(row))
    this.turns.push(this.#trackOf(row).kindQueue, this.keyOf(row), row)
  }

  /** A worker gets the task. */
  assign(row: Row): void {
    const isReady = this.phaseOf(row) === Phase.ready
    if (!isReady) {
      this.withdraw(row)
      this.turns.positions.set(row, this.#tasks.placeOf(row))
    }
    this.turns.positions.save(row)
    if (row >= this.#usedTurns.length) {
      this.#usedTurns = grown(this.#usedTurns, 2 * row + 1)
      this.#startedAtMs = grown(this.#startedAtMs, 2 * row + 1)
    }
    this.#usedTurns[row] = this.turns.assign(
      this.#trackOf(row).kindQueue,
      this.keyOf(row),
      isReady ? row : NONE,
    )
    this.#set(row, Phase.held)
    this.watchJournal(row)
  }

  /** A held task began at `atMs`. `isLogged`: an earlier leader has logged this start. */
  begin(row: Row, atMs: number, nowMs: number, isLogged: boolean): void {
    this.turns.begin(this.#trackOf(row).kindQueue, this.keyOf(row), nowMs, isLogged)
    this.#startedAtMs[row] = atMs
    this.#usedTurns[row] = Infinity
    this.#set(row, Phase.running)
  }

  /** A worker has had the task in vain. If it is ready, it gets its place back, and its turn unless it had begun. */
  putBack(row: Row): void {
    if (this.phaseOf(row) !== Phase.ready) return
    this.turns.putBack(this.#trackOf(row).kindQueue, this.keyOf(row), row, this.#usedTurns[row] ?? 0)
  }

  /** Sets the timer of a running flow, whose sleeps and waits may end during the attempt. */
  watchJournal(row: Row): void {
    const journal = this.#tasks.details[row]?.journal
    if (journal !== undefined)
      this.timers.set(row, Math.min(nextDueAtMs(journal), this.#tasks.deadlineOf(row)))
  }

  validate(): void {
    const { kinds, orderKeys, loans } = this.#tasks
    for (const [kind, { phases }] of this.tracks)
      assert(phases.reduce((sum, count) => sum + count) === kind.tasks, `each task of ${kind.id} has a phase`)
    for (let row = FIRST_ROW; row < kinds.length; row++) {
      const phase = this.phaseOf(row)
      if (
        kinds[row] === undefined ||
        orderKeys[row] === undefined ||
        phase === Phase.unwritten ||
        phase >= Phase.dead ||
        (this.isAssigned(row) && this.shelfWaits.isIndexing) ||
        (phase === Phase.behind && (loans.isUnread(row) || this.isReserved(row)))
      )
        continue
      assert(this.#waitsForOthers(row) === (phase === Phase.behind), 'only the first task of a key goes on')
    }
  }

  /** A task stands where it was added. It joins at the end if it has waited for a time, for its steps or for its order key. */
  #positionOf(row: Row): number {
    const { orderKeys, dueAtMs, details } = this.#tasks
    const place = this.#tasks.placeOf(row)
    const isFromShelf = this.phaseOf(row) === Phase.behind
    const isNew = dueAtMs[row] === 0 && details[row]?.journal === undefined
    return orderKeys[row] === undefined && (isNew || isFromShelf) ? place : Math.max(place, this.#endOf(row))
  }

  /** The position behind the tasks of this task's key queue that are in the ledger. */
  #endOf(row: Row): number {
    return Math.min(this.turns.positions.last, this.shelfWaits.storedFrom(row) - 1)
  }

  /** Returns `false` if the task is behind another task. */
  #join(row: Row): boolean {
    return this.#tasks.details[row]?.state !== undefined || this.order.join(row)
  }

  #waitsForOthers(row: Row): boolean {
    const isDeferred = this.#tasks.details[row]?.errand !== undefined
    return this.order.blockerOf(row) !== row || this.shelfWaits.holdsForOrder(row) || isDeferred
  }

  /** An order key is the default `key`. So it needs its own key queue while it has a hold, or while other tasks have it as their `key`. */
  #joinNamesakes(row: Row, kindQueue: KindQueue): void {
    const { orderKeys, details } = this.#tasks
    const { queue } = kindQueue.kind
    if (queue.orderKeys.size === 0) return
    const key = details[row]?.key
    if (key === undefined) {
      const text = orderKeys[row]?.text
      if (text !== undefined && (queue.holds.has(text) || this.turns.hasKey(kindQueue, text)))
        this.#sharing[row] = Sharing.none
      return
    }
    const first = this.order.firstOf(queue, key)
    if (first === NONE || this.phaseOf(first) !== Phase.ready) return
    const from = this.keyOf(first)
    this.#sharing[first] = Sharing.none
    const to = this.keyOf(first)
    if (from !== to) this.turns.move(this.#trackOf(first).kindQueue, { from, to }, first, false)
  }

  #grow(): void {
    const { capacity } = this.#tasks
    if (this.#phases.length >= capacity) return
    this.#phases = grown(this.#phases, capacity)
    this.#sharing = grown(this.#sharing, capacity)
    this.#atMostOnce = grown(this.#atMostOnce, capacity)
    this.#behindShelves = grown(this.#behindShelves, capacity)
    for (const part of [this.turns, this.order, this.timers]) part.grow(capacity)
  }

  #rowsInOrder(isWanted: (row: Row) => boolean): Row[] {
    const tasks = this.#tasks
    const rows = new Array<Row>(tasks.count)
    let [count, isSorted] = [0, true]
    for (let row = FIRST_ROW; row < tasks.kinds.length; row++) {
      if (tasks.kinds[row] === undefined || !isWanted(row)) continue
      isSorted &&= count === 0 || tasks.placeOf(rows[count - 1]!) < tasks.placeOf(row)
      rows[count++] = row
    }
    rows.length = count
    return isSorted ? rows : rows.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))
  }

  /** The timer also fires at the task's deadline. */
  #wait(row: Row, phase: Phase, untilMs: number): void {
    this.timers.set(row, Math.min(untilMs, this.#tasks.deadlineOf(row)))
    this.#set(row, phase)
  }

  #set(row: Row, phase: Phase): void {
    const track = this.#trackOf(row)
    const { phases } = track
    if (hasOneAttempt(track.kindQueue.kind.kind)) this.#countAtMostOnce(track, row, phase)
    const before = this.#phases[row]!
    if (before === Phase.behind) {
      track.behindShelves -= this.#behindShelves[row]!
      this.#behindShelves[row] = 0
    }
    if (before !== Phase.none) phases[before]!--
    if (phase !== Phase.none) phases[phase]!++
    this.#phases[row] = phase
    if (this.#tasks.kinds[row]!.queue.shelvedBytes > 0) this.shelfWaits.touch(row, phase === Phase.held)
  }

  #countAtMostOnce(track: Track, row: Row, phase: Phase): void {
    const tasks = this.#tasks
    const count = Number(phase === Phase.ready && isAtMostOnce(tasks.optionsOf(row), tasks.details[row]))
    track.atMostOnce += count - this.#atMostOnce[row]!
    this.#atMostOnce[row] = count
  }

  #trackOf(row: Row): Track {
    const kind = this.#tasks.kinds[row]!
    if (this.#lastTrack?.kindQueue.kind !== kind) this.#lastTrack = this.tracks.get(kind)!
    return this.#lastTrack
  }
}

function hasKeyLimits({ settings }: QueueEntry): boolean {
  return settings.keyConcurrency !== undefined || settings.keyRateLimit !== undefined
}
