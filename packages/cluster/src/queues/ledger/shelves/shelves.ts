import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { KindEntry, QueueEntry } from '../catalogue/catalogue.ts'
import type { Row } from '../structures/columns.ts'
import { nameFingerprint, rangeFingerprint, type NameType } from '../catalogue/fingerprints.ts'
import { ShelfIndex } from './shelf-index.ts'
import { KeyReader, Shelf, type KeyType, type ShelfState } from '../tasks/shelf.ts'
import type { TaskTable } from '../tasks/task-table.ts'

/** The shelves of one kind, and how many tasks they have in each state. */
export interface KindShelves {
  readonly all: Set<Shelf>
  readonly counts: Record<ShelfState, number>
}

export type ShelfIndexes = Readonly<Record<'keys' | 'names' | 'ranges', ShelfIndex>>

/** The shelves of a ledger. It finds those that have an id or a key, and needs no store for that. */
export class Shelves {
  /** The size of the rows that stand for them. */
  rowBytes = 0
  readonly #tasks: TaskTable
  readonly #byRow = new Map<Row, Shelf>()
  readonly #byKind = new Map<KindEntry, KindShelves>()
  readonly #indexes: ShelfIndexes
  /** Shelves are indexed lazily, because a load finds them in any order and its log removes some. */
  readonly #unindexed = new Set<Shelf>()
  /** A shelf can have a thousand order keys, so this index is built separately, in steps. */
  readonly #orders = new ShelfIndex()
  readonly #unordered = new Set<Shelf>()
  #ordering: Generator<void> | undefined

  constructor(tasks: TaskTable) {
    this.#tasks = tasks
    this.#indexes = {
      keys: new ShelfIndex(row => tasks.details[row]!.shelf!.priority),
      names: new ShelfIndex(),
      ranges: new ShelfIndex(),
    }
  }

  get size(): number {
    return this.#byRow.size
  }

  get byKind(): ReadonlyMap<KindEntry, KindShelves> {
    return this.#byKind
  }

  get indexes(): ShelfIndexes {
    if (this.#unindexed.size > 0) this.#catchUp()
    return this.#indexes
  }

  /** The index of the order keys. */
  get orders(): ShelfIndex {
    this.indexOrders(Infinity)
    return this.#orders
  }

  /** Builds a part of `orders`, about a thousand keys in each step. Returns whether it is complete. */
  indexOrders(steps: number): boolean {
    for (let left = steps; this.#ordering !== undefined || this.#unordered.size > 0; left--) {
      if (left === 0) return false
      this.#ordering ??= this.#orders.addingAll(this.#keysOf(takeInOrder(this.#unordered), 'orders'))
      if (this.#ordering.next().done === true) this.#ordering = undefined
    }
    return true
  }

  values(): Iterable<Shelf> {
    return this.#byRow.values()
  }

  /** Returns the shelf that this row stands for. */
  at(row: Row): Shelf | undefined {
    return this.#byRow.get(row)
  }

  /** Whether the tasks of this shelf are still in the store. */
  has(shelf: Shelf): boolean {
    return this.#byRow.get(shelf.row) === shelf
  }

  /** Unlike `withName`, this has no false positives. */
  withId(id: TaskId): Shelf | undefined {
    if (this.size === 0) return undefined
    for (const row of this.indexes.ranges.all(rangeFingerprint(id)))
      if (this.at(row)!.has(id)) return this.at(row)
    return undefined
  }

  /** Returns all shelves that have this name, with very rare false positives. */
  withName(queue: QueueEntry, type: NameType, name: string): Shelf[] {
    if (queue.shelvedBytes === 0) return []
    return Array.from(this.indexes.names.all(nameFingerprint(queue, type, name)), row => this.at(row)!)
  }

  /** Call this for the row of a shelf that was added or loaded. */
  add(row: Row): Shelf {
    const tasks = this.#tasks
    const shelf = new Shelf(row, tasks.kinds[row]!, tasks.details[row]!.shelf!, tasks.inputOf(row))
    const counts = { waiting: 0, delayed: 0, dead: 0, remembered: 0 }
    if (!this.#byKind.has(shelf.kind)) this.#byKind.set(shelf.kind, { all: new Set(), counts })
    this.#byKind.get(shelf.kind)!.all.add(shelf)
    this.#byRow.set(row, shelf)
    this.#unindexed.add(shelf)
    if (shelf.mostKeys.orders > 0) this.#unordered.add(shelf)
    this.#count(shelf, 1)
    return shelf
  }

  /** Call this before its row leaves the table. */
  remove(shelf: Shelf): void {
    const { row, kind } = shelf
    if (!this.#unordered.delete(shelf)) this.#removeKeys(shelf, 'orders')
    if (!this.#unindexed.delete(shelf)) {
      this.#removeKeys(shelf, 'keys')
      this.#removeKeys(shelf, 'names')
      shelf.visitRanges(fingerprint => this.#indexes.ranges.remove(fingerprint, row))
    }
    this.#count(shelf, -1)
    this.#byRow.delete(row)
    const { all } = this.#byKind.get(kind)!
    if (all.delete(shelf) && all.size === 0) this.#byKind.delete(kind)
  }

  /** Stops the key queues from waiting for this shelf, until the next load. */
  leaveKeyQueues(shelf: Shelf): void {
    this.#catchUp()
    this.#removeKeys(shelf, 'keys')
  }

  #removeKeys({ row, summary, mostKeys }: Shelf, type: KeyType): void {
    if (mostKeys[type] === 0) return
    const index = type === 'orders' ? this.orders : this.#indexes[type]
    for (const keys = new KeyReader(this.#tasks.inputOf(row), type, summary.firstPlace); keys.next();)
      index.remove(keys.fingerprint, row)
  }

  #count({ row, kind, summary }: Shelf, sign: 1 | -1): void {
    this.#byKind.get(kind)!.counts[summary.state] += sign * summary.count
    kind.queue.shelvedBytes += sign * summary.bytes
    this.rowBytes += sign * this.#tasks.sizeOf(row)
  }

  #catchUp(): void {
    const { keys, names, ranges } = this.#indexes
    const shelves = takeInOrder(this.#unindexed)
    for (const [row, reader] of this.#keysOf(shelves, 'keys'))
      while (reader.next()) keys.add(reader.fingerprint, row, reader.place)
    // Names and ranges need no order, and entries with equal places are the cheapest to insert.
    for (const [row, keys] of this.#keysOf(shelves, 'names'))
      while (keys.next()) names.add(keys.fingerprint, row, 0)
    for (const shelf of shelves) shelf.visitRanges(fingerprint => ranges.add(fingerprint, shelf.row, 0))
  }

  /** Also makes room for the keys in their index. */
  *#keysOf(shelves: readonly Shelf[], type: KeyType): Generator<[Row, KeyReader]> {
    const some = shelves.filter(shelf => shelf.mostKeys[type] > 0)
    const index = type === 'orders' ? this.#orders : this.#indexes[type]
    index.reserve(some.reduce((sum, { mostKeys }) => sum + mostKeys[type], 0))
    for (const { row, summary } of some)
      yield [row, new KeyReader(this.#tasks.inputOf(row), type, summary.firstPlace)]
  }
}

function takeInOrder(shelves: Set<Shelf>): Shelf[] {
  const sorted = [...shelves].sort(
    ({ summary: a }, { summary: b }) => b.priority - a.priority || a.firstPlace - b.firstPlace,
  )
  shelves.clear()
  return sorted
}
