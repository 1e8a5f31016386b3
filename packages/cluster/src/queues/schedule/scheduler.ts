import { assert } from '@conclave/core'
import type { KindEntry, QueueEntry } from '../ledger/catalogue.ts'
import { grown, NONE } from '../ledger/columns.ts'
import { nextDueAtMs, resumeAtMs } from '../ledger/journal.ts'
import type { TaskTable } from '../ledger/task-table.ts'
import { OrderKeys } from './order-keys.ts'
import { SlotTimers } from './slot-timers.ts'
import { ALL_ORDER_KEYS, Turns, type Lane } from './turns.ts'

/** What a task waits for. */
export const Phase = {
  /** The slot is free, or the task is about to change. */
  none: 0,
  /** The commit with its last change. */
  unwritten: 1,
  /** An earlier task with its order key. */
  behind: 2,
  delayed: 3,
  /** Its turn. */
  ready: 4,
  /** A worker of its own, because it may have killed a worker. */
  suspect: 5,
  running: 6,
  parked: 7,
  dead: 8,
  remembered: 9,
} as const
export type Phase = (typeof Phase)[keyof typeof Phase]

/** What the scheduler knows about the tasks of one kind. */
export interface Track {
  readonly lane: Lane
  /** How many tasks are in each phase. */
  readonly phases: Int32Array
  readonly suspects: Set<number>
}

/** Knows what each task of the ledger waits for. Nothing here is stored: a new leader derives it from the ledger. */
export class Scheduler {
  readonly turns = new Turns()
  readonly order: OrderKeys
  readonly timers: SlotTimers
  readonly tracks = new Map<KindEntry, Track>()
  readonly #tasks: TaskTable
  /** Only in these queues does each order key have a line of its own. */
  readonly #withKeyLimits = new WeakSet<QueueEntry>()
  #phases: Uint8Array = new Uint8Array(0)
  /** A task needs its track about ten times, and its neighbours mostly have the same. */
  #lastTrack: Track | undefined

  constructor(tasks: TaskTable) {
    this.#tasks = tasks
    this.order = new OrderKeys(tasks)
    this.timers = new SlotTimers((a, b) => tasks.tickets[a]! < tasks.tickets[b]!)
  }

  phaseOf(slot: number): Phase {
    return this.#phases[slot] as Phase
  }

  /** Tasks take turns by this key. */
  keyOf(slot: number): string | undefined {
    const { details, orderKeys, kinds } = this.#tasks
    const key = details[slot]?.key
    if (key !== undefined || orderKeys[slot] === undefined) return key
    return this.#withKeyLimits.has(kinds[slot]!.queue) ? orderKeys[slot].text : ALL_ORDER_KEYS
  }

  /** The settings of the queue have changed. */
  reconsider(queue: QueueEntry): void {
    const hasLimits = hasKeyLimits(queue)
    if (hasLimits !== this.#withKeyLimits.has(queue)) {
      const slots = this.#slotsInOrder(
        slot =>
          this.#tasks.kinds[slot]!.queue === queue &&
          (this.phaseOf(slot) === Phase.ready || this.phaseOf(slot) === Phase.running),
      )
      const keys = slots.map(slot => this.keyOf(slot))
      if (hasLimits) this.#withKeyLimits.add(queue)
      else this.#withKeyLimits.delete(queue)
      for (const [at, slot] of slots.entries()) {
        const [from, to] = [keys[at], this.keyOf(slot)]
        if (from !== to)
          this.turns.move(
            this.#trackOf(slot).lane,
            { from, to },
            this.phaseOf(slot) === Phase.ready ? slot : NONE,
          )
      }
    }
    this.turns.reconsider(queue)
  }

  open(kind: KindEntry): Track {
    const track = {
      lane: this.turns.openLane(kind),
      phases: new Int32Array(Phase.remembered + 1),
      suspects: new Set<number>(),
    }
    this.tracks.set(kind, track)
    if (hasKeyLimits(kind.queue)) this.#withKeyLimits.add(kind.queue)
    return track
  }

  close(kind: KindEntry): void {
    this.turns.closeLane(this.tracks.get(kind)!.lane)
    this.tracks.delete(kind)
    this.#lastTrack = undefined
  }

  /** Places all tasks of a ledger that was loaded. */
  restore(nowMs: number): void {
    for (const slot of this.#slotsInOrder(() => true)) {
      if (this.enter(slot)) this.place(slot, nowMs)
      else this.#set(slot, Phase.behind)
    }
  }

  /** A task is new in the ledger, or lives again. Returns `false` if it is behind another task. */
  enter(slot: number): boolean {
    const { capacity } = this.#tasks
    if (this.#phases.length < capacity) {
      this.#phases = grown(this.#phases, capacity)
      for (const part of [this.turns, this.order, this.timers]) part.grow(capacity)
    }
    return this.#tasks.details[slot]?.state !== undefined || this.order.join(slot)
  }

  /** Takes the task out of its phase. It must get another phase, or leave the ledger. */
  withdraw(slot: number): void {
    this.timers.clear(slot)
    const phase = this.phaseOf(slot)
    const { lane, suspects } = this.#trackOf(slot)
    if (phase === Phase.running) this.turns.stop(lane, this.keyOf(slot))
    else if (phase === Phase.ready) this.turns.remove(lane, this.keyOf(slot), slot)
    else if (phase === Phase.suspect) suspects.delete(slot)
    this.#set(slot, Phase.none)
  }

  /** Keeps a place within the limits of the task's queue and key, until the returned function is called. */
  occupy(slot: number): () => void {
    const [{ lane }, key] = [this.#trackOf(slot), this.keyOf(slot)]
    this.turns.occupy(lane, key)
    return () => this.turns.stop(lane, key)
  }

  /** The task must wait until its change is durable. */
  hold(slot: number): void {
    this.withdraw(slot)
    this.#set(slot, Phase.unwritten)
  }

  /** Gives a task the phase that follows from the ledger. The task must not be ready, a suspect, or running. */
  place(slot: number, nowMs: number): void {
    const tasks = this.#tasks
    const details = tasks.details[slot]
    const dueAtMs = tasks.dueAtMs[slot]!
    if (details?.state !== undefined) return this.#wait(slot, Phase[details.state], dueAtMs)
    if (this.order.firstBefore(slot) !== slot) return this.#wait(slot, Phase.behind, Infinity)
    if (details?.journal?.seen !== undefined) {
      const atMs = resumeAtMs(details.journal)
      if (atMs > nowMs) return this.#wait(slot, Phase.parked, Math.min(atMs, nextDueAtMs(details.journal)))
    }
    const startsAtMs = Math.max(dueAtMs, this.order.keptUntilMs(slot))
    if (startsAtMs > nowMs) return this.#wait(slot, Phase.delayed, startsAtMs)
    const { lane, suspects } = this.#trackOf(slot)
    const isSuspect = details?.doubts !== undefined && (details.attempts ?? 0) + 1 >= lane.kind.kind.attempts
    this.#wait(slot, isSuspect ? Phase.suspect : Phase.ready, Infinity)
    if (!isSuspect) return this.turns.push(lane, this.keyOf(slot), slot)
    suspects.add(slot)
    this.turns.changed.add(lane)
  }

  /** A worker has the task. */
  start(slot: number, nowMs: number): void {
    const isReady = this.phaseOf(slot) === Phase.ready
    if (!isReady) this.withdraw(slot)
    this.turns.start(this.#trackOf(slot).lane, this.keyOf(slot), isReady ? slot : NONE, nowMs)
    this.#set(slot, Phase.running)
    this.watchJournal(slot)
  }

  /** Sleeps also end while their task runs. */
  watchJournal(slot: number): void {
    const journal = this.#tasks.details[slot]?.journal
    if (journal !== undefined) this.timers.set(slot, nextDueAtMs(journal))
  }

  validate(): void {
    const { kinds, orderKeys } = this.#tasks
    for (const [kind, { phases }] of this.tracks)
      assert(phases.reduce((sum, count) => sum + count) === kind.tasks, `each task of ${kind.id} has a phase`)
    for (const [slot, kind] of kinds.entries()) {
      const phase = this.phaseOf(slot)
      if (
        kind === undefined ||
        orderKeys[slot] === undefined ||
        phase === Phase.unwritten ||
        phase >= Phase.dead
      )
        continue
      assert(
        (this.order.firstBefore(slot) !== slot) === (phase === Phase.behind),
        'only the first task of a key goes on',
      )
    }
  }

  #slotsInOrder(isWanted: (slot: number) => boolean): number[] {
    const tasks = this.#tasks
    const slots = new Array<number>(tasks.count)
    let [count, isSorted] = [0, true]
    for (let slot = 0; slot < tasks.kinds.length; slot++) {
      if (tasks.kinds[slot] === undefined || !isWanted(slot)) continue
      isSorted &&= count === 0 || tasks.placeOf(slots[count - 1]!) < tasks.placeOf(slot)
      slots[count++] = slot
    }
    slots.length = count
    return isSorted ? slots : slots.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))
  }

  #wait(slot: number, phase: Phase, untilMs: number): void {
    this.timers.set(slot, untilMs)
    this.#set(slot, phase)
  }

  #set(slot: number, phase: Phase): void {
    const { phases } = this.#trackOf(slot)
    const before = this.#phases[slot]!
    if (before !== Phase.none) phases[before]!--
    if (phase !== Phase.none) phases[phase]!++
    this.#phases[slot] = phase
  }

  #trackOf(slot: number): Track {
    const kind = this.#tasks.kinds[slot]!
    if (this.#lastTrack?.lane.kind !== kind) this.#lastTrack = this.tracks.get(kind)!
    return this.#lastTrack
  }
}

function hasKeyLimits({ settings }: QueueEntry): boolean {
  return settings.keyConcurrency !== undefined || settings.keyRateLimit !== undefined
}
