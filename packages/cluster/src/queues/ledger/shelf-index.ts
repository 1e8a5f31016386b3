import { grown, NONE, rowColumn, type Row, type RowColumn } from './columns.ts'
import type { Fingerprint } from './fingerprints.ts'
import { RowIndex } from './row-index.ts'

const FIRST_CAPACITY = 16

/**
 * For each fingerprint, the rows of the shelves that have it: by priority, then by place. There can be millions of entries, so they are
 * rings in typed arrays. Most come and go at the ends of their ring.
 */
export class ShelfIndex {
  #prints: Float64Array = new Float64Array(FIRST_CAPACITY)
  #places: Float64Array = new Float64Array(FIRST_CAPACITY)
  /** `NONE` in a free entry. */
  #shelves: RowColumn = rowColumn(FIRST_CAPACITY)
  #next: RowColumn = rowColumn(FIRST_CAPACITY)
  #previous: RowColumn = rowColumn(FIRST_CAPACITY)
  #firsts = new RowIndex(this.#prints)
  readonly #priorityOf: (shelf: Row) => number
  #free: Row = NONE
  #unused = 0
  size = 0

  constructor(priorityOf: (shelf: Row) => number = () => 0) {
    this.#priorityOf = priorityOf
  }

  add(print: Fingerprint, shelf: Row, place: number): void {
    const entry = this.#take()
    this.#prints[entry] = print
    this.#places[entry] = place
    this.#shelves[entry] = shelf
    const first = this.#firsts.find(print)
    if (first === NONE) {
      this.#next[entry] = this.#previous[entry] = entry
      return this.#firsts.add(entry)
    }
    const priority = this.#priorityOf(shelf)
    const isFirst = !this.#precedes(first, priority, place)
    let before = this.#previous[first]!
    if (!isFirst) while (!this.#precedes(before, priority, place)) before = this.#previous[before]!
    const after = this.#next[before]!
    this.#next[before] = this.#previous[after] = entry
    this.#previous[entry] = before
    this.#next[entry] = after
    if (!isFirst) return
    this.#firsts.remove(first)
    this.#firsts.add(entry)
  }

  remove(print: Fingerprint, shelf: Row): void {
    const first = this.#firsts.find(print)
    if (first === NONE) return
    let entry = first
    while (this.#shelves[entry] !== shelf) if ((entry = this.#next[entry]!) === first) return
    const [before, after] = [this.#previous[entry]!, this.#next[entry]!]
    this.#next[before] = after
    this.#previous[after] = before
    if (entry === first) this.#firsts.remove(entry)
    if (entry === first && after !== entry) this.#firsts.add(after)
    this.#shelves[entry] = NONE
    this.#next[entry] = this.#free
    this.#free = entry
    if (--this.size === 0) this.#resize(FIRST_CAPACITY)
  }

  /** Returns `NONE` if no shelf has this fingerprint. */
  first(print: Fingerprint): Row {
    const entry = this.#firsts.find(print)
    return entry === NONE ? NONE : this.#shelves[entry]!
  }

  *all(print: Fingerprint): Generator<Row> {
    const first = this.#firsts.find(print)
    for (let entry = first; entry !== NONE; entry = this.#next[entry] === first ? NONE : this.#next[entry]!)
      yield this.#shelves[entry]!
  }

  /** Returns a shelf that comes before a task, or `NONE`. It prefers the last, so that most tasks need only one look. */
  before(print: Fingerprint, priority: number, place: number): Row {
    const first = this.#firsts.find(print)
    if (first === NONE || !this.#precedes(first, priority, place)) return NONE
    const last = this.#previous[first]!
    return this.#shelves[this.#precedes(last, priority, place) ? last : first]!
  }

  /** Visits each fingerprint with its first shelf. */
  visitFirsts(visit: (print: Fingerprint, shelf: Row) => void): void {
    this.#firsts.forEach(entry => visit(this.#prints[entry] as Fingerprint, this.#shelves[entry]!))
  }

  /** Makes room for this many further entries at once. */
  reserve(count: number): void {
    if (this.size + count > this.#prints.length) this.#resize(Math.ceil(1.25 * (this.size + count)))
  }

  #precedes(entry: Row, priority: number, place: number): boolean {
    const own = this.#priorityOf(this.#shelves[entry]!)
    return own === priority ? this.#places[entry]! <= place : own > priority
  }

  #take(): Row {
    if (this.size === this.#prints.length) this.reserve(1)
    this.size++
    const entry = this.#free
    if (entry === NONE) return this.#unused++ as Row
    this.#free = this.#next[entry]!
    return entry
  }

  #resize(capacity: number): void {
    if (this.size === 0) [this.#free, this.#unused] = [NONE, 0]
    const used = this.#unused
    this.#prints = grown(this.#prints.subarray(0, used), capacity)
    this.#places = grown(this.#places.subarray(0, used), capacity)
    this.#shelves = grown(this.#shelves.subarray(0, used) as RowColumn, capacity)
    this.#next = grown(this.#next.subarray(0, used) as RowColumn, capacity)
    this.#previous = grown(this.#previous.subarray(0, used) as RowColumn, capacity)
    if (this.size === 0) this.#firsts = new RowIndex(this.#prints)
    else this.#firsts.keys = this.#prints
  }
}
