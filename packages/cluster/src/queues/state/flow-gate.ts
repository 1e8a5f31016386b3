import { Fifo } from '../../dispatch/fifo.ts'
import { ALWAYS_INLINE_BYTES } from '../../base/tasks/journal-entry.ts'
import type { StepRequest } from '../../base/tasks/step-request.ts'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import type { KindEntry, QueueEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { Effects } from './effects.ts'
import { Overdraft, type OverdraftState } from './overdraft.ts'
import { journalRoomOf, roomOf, slackOf, Tier } from './room.ts'

/** What a flow waits to do, in the order in which the flows get room. `spawn` waits for the queue of a child. */
const WISHES = ['resume', 'spawn', 'begin'] as const
type Wish = (typeof WISHES)[number]

/** Bounds the work of `release`, which visits each released flow. */
const MAX_RELEASED = 4_096

interface GateState extends OverdraftState {
  readonly ports: { readonly now: () => number; readonly onChange: () => void }
  readonly effects: Effects
}

/** The flows that wait for room in one queue. */
interface Shortage {
  readonly queue: QueueEntry
  /** Stale tickets stay until they reach the head. */
  readonly waitLists: Record<Wish, Fifo<Ticket>>
  readonly overdraft: Overdraft
  /** How many flows have left the wait lists, and may still grow in that attempt. */
  released: number
}

/**
 * Holds flows back while their queue is full. They wait before an attempt, where they take no slot and lose
 * no work. Plain tasks never wait here, because they only free room. A new leader rebuilds this state.
 */
export class FlowGate {
  readonly #state: GateState
  /** The kinds whose tasks have used steps. */
  readonly #flowKinds = new WeakSet<KindEntry>()
  readonly #shortages = new Map<QueueEntry, Shortage>()
  readonly #released = new Map<Ticket, Shortage>()
  /** The queues that had no room for the child of each task. */
  readonly #refusedBy = new Map<TaskId, QueueEntry>()
  /** The queues whose flows have grown since the last `release`, each with its earlier `#closedGates`. */
  readonly #grown = new Map<QueueEntry, number>()

  constructor(state: GateState) {
    this.#state = state
    const { details, kinds } = state.tasks
    for (let row = 0; row < details.length; row++)
      if (details[row]?.journal?.entries.length) this.#flowKinds.add(kinds[row]!)
  }

  /** Returns whether a ready task may start. Otherwise it waits for room from now on. */
  admits(row: Row): boolean {
    const { tasks, ready, ports } = this.#state
    const kind = tasks.kinds[row]!
    if (!this.#flowKinds.has(kind) || this.#released.has(tasks.tickets[row]!)) return true
    const refusing = this.#refusedBy.get(tasks.ids[row]!)
    const { journal, parentId } = tasks.details[row] ?? {}
    const hasBegun = parentId !== undefined || (journal?.entries.length ?? 0) > 0
    const [queue, wish]: [QueueEntry, Wish] =
      refusing !== undefined ? [refusing, 'spawn'] : [kind.queue, hasBegun ? 'resume' : 'begin']
    this.#refusedBy.delete(tasks.ids[row]!)
    if (!this.#shortages.get(queue)?.waitLists[wish].length && this.#roomFor(queue, wish) > 0) return true
    ready.setAside(row)
    this.#shortageOf(queue).waitLists[wish].push(tasks.tickets[row]!)
    ports.onChange()
    return false
  }

  /** Returns the queue that has no room for this request of a running attempt, if there is one. */
  refuses(row: Row, request: StepRequest): QueueEntry | undefined {
    const state = this.#state
    const kind = state.tasks.kinds[row]!
    this.#flowKinds.add(kind)
    if (!this.#grown.has(kind.queue)) this.#grown.set(kind.queue, this.#closedGates(kind.queue))
    if (request.kind !== 'child')
      return journalRoomOf(state.load, kind.queue, Tier.record) > 0 || this.#overdraw(row)
        ? undefined
        : kind.queue
    const queue = state.ledger.catalogue.queues.get(request.child.queue)
    if (queue === undefined || roomOf(state.load, queue, Tier.record) > 0 || this.#overdraw(row, true))
      return undefined
    this.#refusedBy.set(state.tasks.ids[row]!, queue)
    return queue
  }

  /** Charges a child in a full queue to the overdraft, because it may outlive its parent. */
  onChild(row: Row): void {
    const { queue } = this.#state.tasks.kinds[row]!
    if (roomOf(this.#state.load, queue, Tier.record) < 0) this.#shortageOf(queue).overdraft.charge(row)
  }

  /** Whether a task has room for an event. An awaited event may exceed the limit, since it lets the flow end. */
  takesEvent(row: Row, event: string, value: string): boolean {
    const { kinds, details } = this.#state.tasks
    const { queue } = kinds[row]!
    if (journalRoomOf(this.#state.load, queue, Tier.resume) > 0) return true
    const entries = details[row]?.journal?.entries ?? []
    if (!entries.some(({ kind, subject, end }) => kind === 'event' && subject === event && !end)) return false
    if (value.length <= ALWAYS_INLINE_BYTES || journalRoomOf(this.#state.load, queue, Tier.record) > 0)
      return true
    const { overdraft } = this.#shortageOf(queue)
    if (overdraft.hasVacancy(slackOf(queue))) overdraft.admit(row)
    return this.#overdraw(row)
  }

  /** How large the result of a child may be in the queue of its parent. The running children share the room. */
  resultBytesOf(child: Row, parent: Row): number {
    const { tasks, ready } = this.#state
    const { phases } = ready.tracks.get(tasks.kinds[child]!)!
    const running = phases[Phase.held]! + phases[Phase.running]!
    const room = journalRoomOf(this.#state.load, tasks.kinds[parent]!.queue, Tier.resume)
    return Math.max(ALWAYS_INLINE_BYTES, Math.floor(room / Math.max(1, running)))
  }

  /** Starts a flow without room, because a running attempt waits for it and would never end otherwise. */
  urge(row: Row): void {
    this.#release(row, this.#shortageOf(this.#state.tasks.kinds[row]!.queue))
    this.#state.ports.onChange()
  }

  /** Lets the flows go on that have room, or an overdraft. */
  release(): void {
    if (this.#grown.size > 0) {
      for (const [queue, before] of this.#grown) if (this.#closedGates(queue) > before) this.#recall(queue)
      this.#grown.clear()
    }
    if (this.#shortages.size === 0) return
    const { tasks, ready, ledger } = this.#state
    for (const id of this.#refusedBy.keys()) if (ledger.findLive(id) === NONE) this.#refusedBy.delete(id)
    for (const [ticket, shortage] of this.#released) {
      const row = tasks.rowOfTicket(ticket)
      if (row !== NONE && ready.phaseOf(row) !== Phase.roomless) continue
      this.#released.delete(ticket)
      shortage.released--
    }
    let isWaiting = false
    for (const shortage of this.#shortages.values()) isWaiting = this.#serve(shortage) || isWaiting
    if (!isWaiting) return
    // A holder of an overdraft may wait for a flow in another full queue. Release that flow too.
    for (const shortage of this.#shortages.values())
      for (const last of shortage.overdraft.chains().map(chain => chain.at(-1)!)) {
        if (ready.phaseOf(last) !== Phase.roomless) continue
        shortage.overdraft.charge(last)
        this.#release(last, shortage)
      }
  }

  /** Returns whether flows still wait. */
  #serve(shortage: Shortage): boolean {
    const { queue, waitLists, overdraft } = shortage
    const averageBytes = Math.max(1, queue.journalBytes / Math.max(1, queue.journals))
    let isWaiting = false
    for (const wish of WISHES) {
      const waitList = waitLists[wish]
      const room = this.#roomFor(queue, wish)
      // Releasing all at once would let each slot of the cluster record beyond the limit.
      const most = Math.min(room / averageBytes, MAX_RELEASED)
      while (shortage.released < most && this.#headOf(waitList) !== NONE)
        this.#release(this.#headOf(waitList), shortage)
      if (this.#headOf(waitList) === NONE) continue
      isWaiting = true
      // A flow that has not begun gets the overdraft only if no other flow holds it.
      if (room > 0 || !overdraft.hasVacancy(wish === 'begin' ? 0 : slackOf(queue))) continue
      overdraft.admit(this.#headOf(waitList))
      waitList.push(waitList.shift()!)
    }
    if (roomOf(this.#state.load, queue, Tier.begin) <= 0) return isWaiting
    overdraft.clear()
    if (!isWaiting && shortage.released === 0) this.#shortages.delete(queue)
    return isWaiting
  }

  #closedGates(queue: QueueEntry): number {
    return Number(this.#roomFor(queue, 'begin') <= 0) + Number(this.#roomFor(queue, 'resume') <= 0)
  }

  /** Workers hold tasks in advance. They must return them when a gate closes. */
  #recall(queue: QueueEntry): void {
    const kinds = this.#state.ready.kindsOf(queue)
    const backlogIds = kinds.flatMap(kind => (this.#flowKinds.has(kind) ? kind.id : []))
    this.#state.effects.dispatch({ type: 'backlogsRestricted', backlogIds })
  }

  /** Returns whether an overdraft lets the task grow. With `isLast`, the task must be the end of its chain. */
  #overdraw(row: Row, isLast = false): boolean {
    for (const { overdraft } of this.#shortages.values()) {
      if (!overdraft.chains().some(chain => (isLast ? chain.at(-1) === row : chain.includes(row)))) continue
      overdraft.charge(row)
      return true
    }
    return false
  }

  #release(row: Row, shortage: Shortage): void {
    const { tasks, ready, ports } = this.#state
    if (!this.#released.has(tasks.tickets[row]!)) {
      this.#released.set(tasks.tickets[row]!, shortage)
      shortage.released++
    }
    ready.place(row, ports.now())
  }

  #roomFor(queue: QueueEntry, wish: Wish): number {
    if (wish === 'spawn') return roomOf(this.#state.load, queue, Tier.resume)
    return journalRoomOf(this.#state.load, queue, Tier[wish])
  }

  /** Returns the first flow of a wait list that still waits, or `NONE`. */
  #headOf(waitList: Fifo<Ticket>): Row {
    const { tasks, ready } = this.#state
    for (; waitList.length > 0; waitList.shift()) {
      const row = tasks.rowOfTicket(waitList.first!)
      if (row !== NONE && ready.phaseOf(row) === Phase.roomless) return row
    }
    return NONE
  }

  #shortageOf(queue: QueueEntry): Shortage {
    let shortage = this.#shortages.get(queue)
    if (shortage === undefined) {
      const waitLists = { resume: new Fifo<Ticket>(), spawn: new Fifo<Ticket>(), begin: new Fifo<Ticket>() }
      shortage = { queue, waitLists, overdraft: new Overdraft(this.#state), released: 0 }
      this.#shortages.set(queue, shortage)
    }
    return shortage
  }
}
