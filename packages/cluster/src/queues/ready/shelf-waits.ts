import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import { grown, NONE, type Row } from '../ledger/structures/columns.ts'
import { keyFingerprint, orderFingerprint } from '../ledger/catalogue/fingerprints.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import type { Shelves } from '../ledger/shelves/shelves.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import { ALL_ORDER_KEYS, NEW_ORDER_KEYS } from './turns.ts'

/** About ten milliseconds of work. */
const INDEX_STEPS = 32

/** Knows which tasks wait behind a shelf, and which shelves have a task that could go on. */
export class ShelfWaits {
  /** The shelves that contain the next task of some key. */
  readonly wanted = new Map<KindEntry, Set<Shelf>>()
  /** The shelves for which a worker with room waits, instead of taking a later task of another kind. */
  readonly blocking = new Set<Shelf>()
  /** The keys that may be running out of ready tasks, and whether a task has started. `Demand` clears this. */
  readonly touched = new Map<KindEntry, Map<string | undefined, boolean>>()
  /** While the store does not answer, only order keys wait for it. */
  isStoreDown = false
  readonly #tasks: TaskTable
  readonly #shelves: Shelves
  readonly #keyOf: (row: Row) => string | undefined
  /** For each row, the row of the shelf that it has last waited for, plus 1. */
  #awaited: Int32Array = new Int32Array(0)
  /** Set until the order keys on shelves are indexed. A task from this place on may be behind a shelf. */
  #unknownFrom: number | undefined

  /** `keyOf` returns the key of a task's key queue. */
  constructor(tasks: TaskTable, shelves: Shelves, keyOf: (row: Row) => string | undefined) {
    this.#keyOf = keyOf
    this.#tasks = tasks
    this.#shelves = shelves
    for (const { mostKeys, summary } of shelves.values())
      if (mostKeys.orders > 0) this.#unknownFrom = Math.min(this.#unknownFrom ?? Infinity, summary.firstPlace)
  }

  /** A new leader indexes the order keys on shelves in slices, because millions would block it for seconds. */
  get isIndexing(): boolean {
    return this.#unknownFrom !== undefined
  }

  /** Whether the task must wait until the order keys on shelves are indexed. */
  isUndecided(row: Row): boolean {
    const tasks = this.#tasks
    return this.isIndexing && tasks.orderKeys[row] !== undefined && tasks.placeOf(row) >= this.#unknownFrom!
  }

  /** Indexes one slice. After the last slice, the caller must place the waiting tasks and call `review`. */
  index(): void {
    if (this.#shelves.indexOrders(INDEX_STEPS)) this.#unknownFrom = undefined
  }

  /** Whether the first task of an order key in the ledger must wait. */
  holdsForOrder(row: Row): boolean {
    const [{ queue }, key] = [this.#tasks.kinds[row]!, this.#tasks.orderKeys[row]]
    if (key === undefined || queue.shelvedBytes === 0) return false
    if (this.isIndexing) return this.isUndecided(row)
    const { orders } = this.#shelves
    const fingerprint = orderFingerprint(queue, key.text)
    if (!this.#hold(row, orders.before(fingerprint, 0, this.#tasks.placeOf(row)))) return false
    this.want(orders.first(fingerprint))
    return true
  }

  /** Whether the task's queue has shelves, but none with the task's order key. */
  overtakes(row: Row): boolean {
    const [{ queue }, key] = [this.#tasks.kinds[row]!, this.#tasks.orderKeys[row]]
    if (key === undefined || queue.shelvedBytes === 0 || this.isIndexing) return false
    return this.#shelves.orders.first(orderFingerprint(queue, key.text)) === NONE
  }

  /** Returns the shelf with the first task of this task's order key. */
  firstOfOrder(row: Row): Shelf | undefined {
    if (!this.holdsForOrder(row)) return undefined
    const fingerprint = orderFingerprint(this.#tasks.kinds[row]!.queue, this.#tasks.orderKeys[row]!.text)
    return this.#shelves.at(this.#shelves.orders.first(fingerprint))
  }

  /** Whether a task that is due must wait, so that it overtakes no task of its key queue. */
  holdsForKey(row: Row): boolean {
    const tasks = this.#tasks
    const kind = tasks.kinds[row]!
    if (kind.queue.shelvedBytes === 0 || tasks.orderKeys[row] !== undefined || this.isStoreDown) return false
    const [fingerprint, priority] = [
      keyFingerprint(kind, tasks.details[row]?.key),
      tasks.optionsOf(row).priority ?? 0,
    ]
    return this.#hold(row, this.#shelves.indexes.keys.before(fingerprint, priority, tasks.placeOf(row)))
  }

  /** Returns the first shelf of another kind that has a task with this task's key before `place`. */
  precedingOf(kind: KindEntry, row: Row, place: number): Shelf | undefined {
    const tasks = this.#tasks
    if (!this.#shelves.byKind.has(kind) || tasks.orderKeys[row] !== undefined || this.isStoreDown)
      return undefined
    const { keys } = this.#shelves.indexes
    const fingerprint = keyFingerprint(kind, tasks.details[row]?.key)
    const before = keys.before(fingerprint, tasks.optionsOf(row).priority ?? 0, place)
    return before === NONE ? undefined : this.#shelves.at(keys.first(fingerprint))
  }

  /** The place from which the task's key queue continues on shelves, or `Infinity`. */
  storedFrom(row: Row): number {
    const { kinds, orderKeys, details } = this.#tasks
    if (kinds[row]!.queue.shelvedBytes === 0 || orderKeys[row] !== undefined) return Infinity
    return this.#shelves.indexes.keys.firstPlace(keyFingerprint(kinds[row]!, details[row]?.key))
  }

  /** Notes the task's key in `touched`. Call this at each change of its phase. */
  touch(row: Row, isStart = false): void {
    const tasks = this.#tasks
    const kind = tasks.kinds[row]!
    const key = this.#keyOf(row)
    // `onKeyEmpty` requests the shelves of order keys.
    if (tasks.details[row]?.state !== undefined || key === ALL_ORDER_KEYS || key === NEW_ORDER_KEYS) return
    if (!this.touched.has(kind)) this.touched.set(kind, new Map())
    const keys = this.touched.get(kind)!
    if (isStart || !keys.has(key)) keys.set(key, isStart)
  }

  /** The ledger has no further live task with this order key. */
  onKeyEmpty({ queue }: KindEntry, orderKey: string): void {
    if (queue.shelvedBytes > 0 && !this.isIndexing)
      this.want(this.#shelves.orders.first(orderFingerprint(queue, orderKey)))
  }

  /** Requests a shelf of waiting tasks. Timers bring the other shelves back. */
  want(row: Row): void {
    const shelf = this.#shelves.at(row)
    if (shelf?.summary.state === 'waiting') this.add(shelf)
  }

  add(shelf: Shelf): void {
    if (!this.wanted.has(shelf.kind)) this.wanted.set(shelf.kind, new Set())
    this.wanted.get(shelf.kind)!.add(shelf)
  }

  /** Requests the first shelf of each key that has no live task in the ledger, since nothing else would. */
  review(): void {
    if (this.#shelves.size === 0) return
    const { kinds, details, orderKeys } = this.#tasks
    const present = new Set<number>()
    for (const [row, kind] of kinds.entries()) {
      if (kind === undefined || kind.queue.shelvedBytes === 0 || details[row]?.state !== undefined) continue
      const key = orderKeys[row]
      if (key === undefined) this.touch(row as Row)
      else if (key.head === row && !this.holdsForOrder(key.head))
        present.add(orderFingerprint(kind.queue, key.text))
    }
    for (const [kind, keys] of this.touched)
      for (const key of keys.keys()) present.add(keyFingerprint(kind, key))
    const { keys } = this.#shelves.indexes
    for (const index of this.isIndexing ? [keys] : [this.#shelves.orders, keys])
      index.visitFirsts((fingerprint, row) => void (present.has(fingerprint) || this.want(row)))
  }

  /** Forgets a shelf, and returns the rows that have waited for it. Some rows may have been reused since. */
  release(shelf: Shelf): Row[] {
    this.blocking.delete(shelf)
    const wanted = this.wanted.get(shelf.kind)
    if (wanted?.delete(shelf) === true && wanted.size === 0) this.wanted.delete(shelf.kind)
    const [rows, mark] = [[] as Row[], shelf.row + 1]
    for (let row = this.#awaited.indexOf(mark); row >= 0; row = this.#awaited.indexOf(mark, row + 1)) {
      this.#awaited[row] = 0
      rows.push(row as Row)
    }
    return rows
  }

  #hold(row: Row, shelf: Row): boolean {
    if (shelf === NONE) return false
    if (row >= this.#awaited.length) this.#awaited = grown(this.#awaited, this.#tasks.capacity)
    this.#awaited[row] = shelf + 1
    return true
  }
}
