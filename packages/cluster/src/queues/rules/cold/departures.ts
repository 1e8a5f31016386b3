import type { KindEntry } from '../../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { ShelfObject } from '../../ledger/shelves/shelf-object.ts'
import type { Shelf, ShelfState } from '../../ledger/tasks/shelf.ts'
import {
  describeShelved,
  type ShelfDescription,
  type ShelfDestination,
} from '../../ledger/shelves/shelved-tasks.ts'
import type { TaskId, Ticket } from '../../../base/tasks/task-id.ts'
import type { Demand } from '../../shelf/demand.ts'
import { REWRITE_MS, type ShelfLimits } from '../../shelf/shelf-limits.ts'
import { findSurplus, shelfStateOf, type LedgerView } from '../../shelf/surplus.ts'
import type { ColdState } from '../../state/queue-state.ts'

const MAX_WRITES = 4
/** A shelf begins to return this long before its first task is due. */
const LEAD_MS = 1_000
/** Once shelves exist, new tasks leave as soon as the ledger exceeds this multiple of `frontBytes`. */
const TAIL_FRONTS = 3

/** The tasks for one shelf. Their tickets and sizes show whether they have changed during the write. */
interface Departure {
  readonly state: ShelfState
  readonly rows: readonly Row[]
  readonly tickets: readonly Ticket[]
  readonly sizes: readonly number[]
}

/** Moves tasks onto shelves while the ledger is too large. */
export class Departures {
  readonly #state: ColdState
  readonly #demand: Demand
  readonly #limits: ShelfLimits
  /** Written from the end. Otherwise a later task could start while an earlier task is already on a shelf. */
  #planned: Departure[] = []
  #writes = 0
  #hasShelved = false
  /** The size of the tasks that the last plan could not move. */
  #restBytes = 0
  /** The next ticket at the last plan. */
  #plannedTicket = 0

  constructor(state: ColdState, demand: Demand, limits: ShelfLimits) {
    this.#state = state
    this.#demand = demand
    this.#limits = limits
  }

  get isMoving(): boolean {
    return this.#writes > 0
  }

  /** How much the tasks in the ledger may grow until the next plan. */
  get roomBytes(): number {
    const { ledgerBytes, frontBytes } = this.#limits
    this.#restBytes = Math.min(this.#restBytes, this.#bytes)
    return Math.max(ledgerBytes, 1.25 * this.#restBytes + frontBytes) - this.#bytes
  }

  /** When `advance` must be called. No task leaves before the workers have reported what they hold. */
  get wakeAtMs(): number {
    return this.#writes === 0 && (this.roomBytes < 0 || this.#hasLongTail)
      ? this.#state.running.foundAtMs
      : Infinity
  }

  advance(mayShelve: boolean): void {
    const { ready, ports } = this.#state
    if (!mayShelve) this.#planned.length = 0
    else if (this.#planned.length === 0 && this.wakeAtMs < Infinity && this.wakeAtMs <= ports.now())
      this.#plan()
    while (this.#writes < MAX_WRITES && this.#planned.length > 0) this.#write(this.#planned.pop()!)
    if (!this.#hasShelved || this.#writes > 0) return
    this.#hasShelved = false
    // Tasks that were added meanwhile must go behind the new shelves.
    ready.reviewKeyQueues(ports.now())
  }

  get #bytes(): number {
    return this.#state.tasks.bytes - this.#state.ledger.shelves.rowBytes
  }

  /** Whether many new tasks wait behind shelves. They will not run soon, and would slow down a takeover. */
  get #hasLongTail(): boolean {
    const { ledger, tasks } = this.#state
    if (ledger.shelves.size === 0) return false
    const newShare = (ledger.nextTicket - this.#plannedTicket) / (tasks.count - ledger.shelves.size)
    return this.#bytes > TAIL_FRONTS * this.#limits.frontBytes && newShare > 0.5
  }

  get #view(): LedgerView {
    const { tasks, ready, pins, ports } = this.#state
    return { tasks, ready, pins, limits: this.#limits, nowMs: ports.now() }
  }

  #plan(): void {
    const { tasks, ledger } = this.#state
    // While there is room, tasks that have returned stay. Otherwise they would go back and forth.
    const fromPlace = this.roomBytes < 0 ? 0 : this.#plannedTicket
    this.#plannedTicket = ledger.nextTicket
    const bundles = findSurplus(this.#view, busy => this.#demand.shareFront(busy), fromPlace)
    this.#planned = bundles.map(({ state, rows }) => ({
      state,
      rows,
      tickets: rows.map(row => tasks.tickets[row]!),
      sizes: rows.map(row => tasks.sizeOf(row)),
    }))
    this.#restBytes = this.#bytes
    for (const { sizes } of this.#planned) for (const size of sizes) this.#restBytes -= size
  }

  /** Returns those rows that are still as they were, in the order of their places. */
  #unchanged({ state, rows, tickets, sizes }: Departure): Row[] {
    const view = this.#view
    const { tasks } = view
    const isSame = (row: Row, at: number): boolean =>
      tasks.tickets[row] === tickets[at] &&
      tasks.sizeOf(row) === sizes[at] &&
      shelfStateOf(view, row) === state
    return rows.filter(isSame).sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))
  }

  #write(departure: Departure): void {
    const rows = this.#unchanged(departure)
    if (rows.length === 0) return
    const written = new Set(rows)
    const done = (object: string): void => {
      const state = this.#state
      const leaving = this.#unchanged(departure).filter(row => written.has(row))
      const rewrite = leaving.length < rows.length && {
        rewriteAtMs: Math.floor(state.ports.now()) + REWRITE_MS,
      }
      if (leaving.length > 0) shelve(state, leaving, { object, state: departure.state, ...rewrite })
      else state.effects.push({ type: 'removeObjects', names: [object] })
      this.#writes--
      this.#hasShelved = true
    }
    this.#writes++
    this.#state.effects.push({ type: 'writeObject', data: ShelfObject.encode(this.#state.tasks, rows), done })
  }
}

function shelve(state: ColdState, rows: readonly Row[], place: ShelfDestination): void {
  const { tasks, ready, ports } = state
  const kind = tasks.kinds[rows[0]!]!
  const description = describeShelved(tasks, rows, place)
  const orderKeys = new Set<string>()
  for (const row of rows) {
    ready.withdraw(row)
    // `withdraw` omits this for the first shelf of a queue.
    ready.shelfWaits.touch(row)
    if (tasks.orderKeys[row] === undefined || tasks.details[row]?.state !== undefined) continue
    ready.order.leave(row)
    orderKeys.add(tasks.orderKeys[row].text)
  }
  writeShelf(state, kind, description)
  for (const key of orderKeys) {
    const first = ready.order.firstOf(kind.queue, key)
    if (first === NONE) ready.shelfWaits.onKeyEmpty(kind, key)
    else ready.reconsiderBehind([first], ports.now())
  }
}

/** Logs a shelf, and sets its timer. */
export function writeShelf(
  { tasks, ready, log, ledger, ports }: ColdState,
  kind: KindEntry,
  { summary, header }: ShelfDescription,
): Shelf {
  log.beginGroup()
  const id = (0 - ledger.nextTicket) as TaskId
  const leadMs = summary.state === 'delayed' ? LEAD_MS : 0
  log.write(
    ['shelve', id, kind.number, summary.state === 'waiting' ? 0 : summary.dueAtMs - leadMs, summary],
    header,
  )
  const row = tasks.rowOf(id)
  ready.enter(row)
  ready.place(row, ports.now())
  return ledger.shelves.at(row)!
}
