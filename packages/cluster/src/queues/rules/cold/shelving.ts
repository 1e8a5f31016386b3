// Moves tasks between the ledger and the store. `Departures` writes shelves, and `Shelving` reads them back.
// After a takeover, `LoanReader` reads the inputs that returned tasks have left in the store.
// `name-lookup.ts` and `reach.ts` find tasks on shelves. `deferring.ts` logs the commands for such tasks, and
// `run-deferred.ts` applies them when the shelf is back.

import type { Found } from '../../../storage/store/term-objects.ts'
import { CHANGED } from '../../../base/znodes/damage.ts'
import { changeSinceShelving } from '../../ledger/outcomes/expiry.ts'
import type { ColdState } from '../../state/queue-state.ts'
import { announce } from '../tasks/endings.ts'
import { pick, unshelve, type Picking } from './picking.ts'
import { runDeferred } from './run-deferred.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import { LOAN_MS } from '../../ledger/fold.ts'
import { isGoneIn } from '../../ledger/structures/page.ts'
import { ShelfObject } from '../../ledger/shelves/shelf-object.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import { goneRowsOf, type ShelfContent } from '../../ledger/shelves/shelved-tasks.ts'
import { RESERVE } from '../../model/limits.ts'
import { Demand } from '../../shelf/demand.ts'
import { Departures } from './departures.ts'
import { LoanReader } from './loan-reader.ts'
import { LOOK_AGAIN_MS, lostError, unlessDamaged } from '../../shelf/lost-objects.ts'
import type { ShelfLimits } from '../../shelf/shelf-limits.ts'

const MAX_READS = 4
/** Each pick describes all other tasks of its shelf again. Beyond this many in all, a return is cheaper. */
const MAX_DESCRIBED = 65_536

/** See `TermObjects`. */
export interface StoreState {
  readonly isOpen: boolean
  readonly isClosing: boolean
  readonly isDown: boolean
  readonly obstacle?: string | undefined
}

/** Moves tasks to the store and back. It has no I/O: it asks for each read and write by an effect. */
export class Shelving {
  /** The size of the tasks that have returned since the last fold. */
  returnedBytes = 0
  readonly loans: LoanReader
  readonly #state: ColdState
  readonly #limits: ShelfLimits
  readonly #demand: Demand
  readonly #departures: Departures
  readonly #returning = new Set<Shelf>()
  /** The shelves whose reads keep failing. They block only their own tasks and order keys. */
  readonly #unreadable = new Set<Shelf>()
  readonly #asked = new Map<Shelf, Set<() => void>>()
  /** What is wrong with the object of a shelf. */
  readonly #problems = new Map<Shelf, string>()
  /** How many tasks the picks from a shelf's object have described. */
  readonly #described = new WeakMap<Shelf, number>()
  #store: StoreState = { isOpen: false, isClosing: false, isDown: false }

  /** `ReadyTasks` must have placed the tasks. */
  constructor(state: ColdState, limits: ShelfLimits) {
    this.#state = state
    this.#limits = limits
    this.#demand = new Demand(state.ledger.shelves, state.ready, limits)
    this.#departures = new Departures(state, this.#demand, limits)
    this.loans = new LoanReader(state)
    state.ready.shelfWaits.review()
  }

  get store(): StoreState {
    return this.#store
  }

  set store(store: StoreState) {
    const { ready, ports } = this.#state
    this.#store = store
    this.#state.load.storeObstacle = store.obstacle
    if (store.isDown === ready.shelfWaits.isStoreDown) return
    ready.shelfWaits.isStoreDown = store.isDown
    ready.reviewKeyQueues(ports.now())
  }

  /** Whether tasks are on their way to the store or back. */
  get isBusy(): boolean {
    const { isIndexing } = this.#state.ready.shelfWaits
    return this.#returning.size + this.loans.reads > 0 || this.#departures.isMoving || isIndexing
  }

  get wakeAtMs(): number {
    if (this.#state.ready.shelfWaits.isIndexing) return 0
    return Math.min(this.#mayShelve ? this.#departures.wakeAtMs : Infinity, this.loans.wakeAtMs)
  }

  /** When a fold must copy lent inputs into the pages. Loans take memory, and slow down a takeover. */
  get foldAtMs(): number {
    const { loans } = this.#state.tasks
    if (loans.size === 0) return Infinity
    if (this.returnedBytes >= this.#limits.ledgerBytes) return 0
    let atMs = Infinity
    for (const loan of loans.values()) if (!loan.isUnread) atMs = Math.min(atMs, loan.atMs + 2 * LOAN_MS)
    return atMs
  }

  /** Returns what is wrong with the object of a shelf, if the leader has tried to read it. */
  problemOf(shelf: Shelf): string | undefined {
    return this.#problems.get(shelf)
  }

  /**
   * Brings the tasks of a shelf back into the ledger. Calls `done` as soon as they are there, or the shelf has a problem or is
   * dropped. Returns a function that withdraws the request.
   */
  bring(shelf: Shelf, done: () => void): () => void {
    if (this.#state.ledger.shelves.has(shelf) && !this.#problems.has(shelf))
      this.#asked.set(shelf, (this.#asked.get(shelf) ?? new Set<() => void>()).add(done))
    else done()
    return () => {
      const callers = this.#asked.get(shelf)
      if (callers?.delete(done) === true && callers.size === 0) this.#asked.delete(shelf)
    }
  }

  isAsked(shelf: Shelf): boolean {
    return this.#asked.has(shelf)
  }

  /** Whether `pick` may take tasks off the shelf. If not, the shelf must return. */
  mayPick(shelf: Shelf): boolean {
    const { deferred, load } = this.#state
    const troubled = [this.#returning, this.#unreadable, this.#asked, this.#problems, this.#demand.urgent]
    if (troubled.some(shelves => shelves.has(shelf)) || deferred.waitFor(shelf)) return false
    return !load.isCongested && (this.#described.get(shelf) ?? 0) < MAX_DESCRIBED
  }

  /** See `picking.ts`. */
  pick(shelf: Shelf, picking: Picking): Shelf | undefined {
    const rest = pick(this.#state, shelf, picking)
    if (rest !== undefined) this.#described.set(rest, (this.#described.get(shelf) ?? 0) + rest.summary.count)
    return rest
  }

  /** The timer of a shelf's row has fired. */
  onDue(row: Row): void {
    const shelf = this.#state.ledger.shelves.at(row)!
    const { state, dueAtMs } = shelf.summary
    const isCurrent = changeSinceShelving(this.#state.tasks.fieldsOf(row)) === undefined
    const isExpired = state === 'remembered' && isCurrent && dueAtMs <= this.#state.ports.now()
    if (isExpired && !this.#state.deferred.waitFor(shelf)) return this.drop(shelf)
    this.#demand.urgent.add(shelf)
    this.#state.ready.shelfWaits.add(shelf)
  }

  /** Gives up the tasks of a shelf, without an outcome. */
  drop(shelf: Shelf): void {
    const state = this.#state
    const waiting = unshelve(state, shelf)
    if (shelf.isLive) for (const id of shelf.ids()) announce(state, id, 'failed', lostError(id))
    state.ready.reconsiderBehind(waiting, state.ports.now())
    // A review is expensive, and dead letters block no task. So skip it for their shelves.
    if (shelf.isLive) state.ready.shelfWaits.review()
    state.effects.whenDurable({ type: 'removeObjects', names: [shelf.summary.object] })
    this.#finish(shelf)
  }

  /** Begins the reads and writes that are due. */
  advance(): void {
    this.#departures.advance(this.#mayShelve)
    this.loans.advance(MAX_READS)
    if (this.#state.ledger.shelves.size === 0) return
    this.#demand.update()
    // The servers must keep up with the tasks that return.
    if (this.#state.load.isCongested || this.#state.load.fill >= RESERVE) return
    for (
      let shelf;
      this.#returning.size + this.loans.reads < MAX_READS && (shelf = this.#next()) !== undefined;
    )
      this.#read(shelf)
  }

  get #mayShelve(): boolean {
    return this.#store.isOpen && !this.#store.isClosing && !this.#state.ready.shelfWaits.isIndexing
  }

  get #hasRoom(): boolean {
    return this.#departures.roomBytes > -this.#limits.frontBytes
  }

  /** Whether reads should wait for the writes in flight. Failing writes would block them for ever. */
  get #isMakingRoom(): boolean {
    return this.#departures.isMoving && this.#store.obstacle === undefined
  }

  get #mayGrow(): boolean {
    return this.#hasRoom || (!this.#isMakingRoom && this.#state.load.fill < 1)
  }

  #next(): Shelf | undefined {
    const { ledger, deferred, load, ready } = this.#state
    const isBusy = (shelf: Shelf): boolean =>
      this.#returning.has(shelf) ||
      this.#unreadable.has(shelf) ||
      (this.#problems.has(shelf) && !this.#demand.urgent.has(shelf))
    const firstOf = (shelves: Iterable<Shelf>): Shelf | undefined => {
      for (const shelf of shelves) if (!isBusy(shelf)) return shelf
      return undefined
    }
    // In a full ledger, even requested shelves wait until the writes in flight have made room.
    return (
      (this.#hasRoom || !this.#isMakingRoom
        ? (firstOf(this.#asked.keys()) ?? firstOf(deferred.shelves) ?? firstOf(ready.shelfWaits.blocking))
        : undefined) ??
      this.#demand.next(this.#returning, isBusy) ??
      (this.#mayGrow ? firstOf(this.#demand.urgent) : undefined) ??
      (this.#store.isClosing && load.fill < 1 ? firstOf(ledger.shelves.values()) : undefined)
    )
  }

  #read(shelf: Shelf): void {
    this.#returning.add(shelf)
    const done = (found: Found): void => {
      this.#returning.delete(shelf)
      const wasUnreadable = this.#unreadable.delete(shelf)
      if (!this.#state.ledger.shelves.has(shelf)) return
      // After an outage, thousands of reads may succeed at once. Those that do not fit are read again later.
      if (wasUnreadable && (!this.#mayGrow || this.#state.load.isCongested)) return this.onDue(shelf.row)
      const content = contentOf(shelf, found)
      if (typeof content === 'string') this.#lose(shelf, content)
      else this.#return(shelf, content)
    }
    const onUnreadable = (): void => {
      if (!this.#returning.delete(shelf) || !this.#state.ledger.shelves.has(shelf)) return
      this.#unreadable.add(shelf)
      this.#leaveKeyQueues(shelf)
    }
    this.#state.effects.push({ type: 'readObject', name: shelf.summary.object, done, onUnreadable })
  }

  #return(shelf: Shelf, { object, goneRows }: ShelfContent): void {
    const state = this.#state
    const { tasks, log, ready, ports } = state
    const waiting = unshelve(state, shelf)
    // A damaged log may have given the kind another number than the object has.
    log.write(['return', shelf.summary.object, shelf.kind.number, goneRows], object.header)
    tasks.loans.named(shelf.summary.object)!.content = object
    const isGone = isGoneIn(goneRows)
    const rows = object.ids.filter((_, at) => !isGone(at)).map(id => tasks.rowOf(id))
    for (const row of rows) state.unwritten.mark(row)
    ready.enterAmong(rows, waiting, ports.now())
    this.returnedBytes += shelf.summary.bytes
    this.#finish(shelf)
  }

  #finish(shelf: Shelf): void {
    this.#demand.urgent.delete(shelf)
    this.#problems.delete(shelf)
    runDeferred(this.#state, shelf)
    this.#answer(shelf)
  }

  /** The object is missing or damaged. Only the shelf's order keys wait, until it is back or dropped. */
  #lose(shelf: Shelf, problem: string): void {
    const { ready, ports, effects } = this.#state
    this.#demand.urgent.delete(shelf)
    ready.timers.set(shelf.row, ports.now() + LOOK_AGAIN_MS)
    if (this.#problems.has(shelf)) return
    this.#problems.set(shelf, problem)
    this.#leaveKeyQueues(shelf)
    effects.push({ type: 'shelfLost', shelf, problem })
    this.#answer(shelf)
  }

  #leaveKeyQueues(shelf: Shelf): void {
    const { ledger, ready, ports } = this.#state
    ledger.shelves.leaveKeyQueues(shelf)
    ready.reviewKeyQueues(ports.now())
    ready.shelfWaits.review()
  }

  #answer(shelf: Shelf): void {
    const callers = this.#asked.get(shelf) ?? []
    this.#asked.delete(shelf)
    for (const done of callers) done()
  }
}

/** Returns the content, or what is wrong with the object. */
export function contentOf(shelf: Shelf, found: Found): ShelfContent | string {
  if ('problem' in found) return found.problem
  const content = unlessDamaged(() => {
    const object = new ShelfObject(shelf.summary.object, found.data)
    return { object, goneRows: goneRowsOf(shelf, object) }
  })
  return content ?? CHANGED
}
