import { grown, NONE, rowColumn, type Row, type RowColumn } from '../structures/columns.ts'
import type { Fingerprint } from '../catalogue/fingerprints.ts'
import { RingEnds } from '../structures/ring-ends.ts'
import { RowIndex } from '../structures/row-index.ts'

const FIRST_CAPACITY = 16
const LINKS_PER_STEP = 512

/** See `KeyReader`. */
export interface KeyCursor {
  readonly fingerprint: Fingerprint
  readonly place: number
  next(): boolean
}

/**
 * For each fingerprint, the rows of the shelves that have it: by priority, then by place. There can be
 * millions of entries, so they are rings in typed arrays. Most come and go at the ends of their ring.
 */
export class ShelfIndex {
  /** Valid only for the first entry of each ring. */
  #fingerprints: Float64Array = new Float64Array(FIRST_CAPACITY)
  #places: Float64Array = new Float64Array(FIRST_CAPACITY)
  /** `NONE` in a free entry. */
  #shelves: RowColumn = rowColumn(FIRST_CAPACITY)
  #next: RowColumn = rowColumn(FIRST_CAPACITY)
  #previous: RowColumn = rowColumn(FIRST_CAPACITY)
  #firsts = new RowIndex(this.#fingerprints)
  readonly #priorityOf: (shelf: Row) => number
  #free: Row = NONE
  #unused = 0
  size = 0

  constructor(priorityOf: (shelf: Row) => number = () => 0) {
    this.#priorityOf = priorityOf
  }

  add(fingerprint: Fingerprint, shelf: Row, place: number): void {
    const entry = this.#take()
    this.#fingerprints[entry] = fingerprint
    this.#places[entry] = place
    this.#shelves[entry] = shelf
    this.#link(entry)
  }

  /**
   * Adds the keys of shelves that have one priority. They should be in the order of their first places. `add`
   * would miss the processor's caches several times for each entry, so an empty index keeps the ends of its
   * rings in a small table meanwhile. It yields between short steps, and nothing may use the index before its
   * end.
   */
  *addingAll(shelves: Iterable<readonly [shelf: Row, keys: KeyCursor]>): Generator<void> {
    const ends = this.size === 0 ? new RingEnds() : undefined
    const others: Row[] = []
    for (const [shelf, keys] of shelves) yield this.#append(shelf, keys, ends, others)
    yield* ends?.visiting((fingerprint, first, last) => this.#closeRing(fingerprint, first, last)) ?? []
    for (const [at, entry] of others.entries()) {
      this.#link(entry)
      if (at % LINKS_PER_STEP === 0) yield
    }
  }

  remove(fingerprint: Fingerprint, shelf: Row): void {
    const first = this.#firsts.find(fingerprint)
    if (first === NONE) return
    let entry = first
    while (this.#shelves[entry] !== shelf) if ((entry = this.#next[entry]!) === first) return
    const [before, after] = [this.#previous[entry]!, this.#next[entry]!]
    this.#next[before] = after
    this.#previous[after] = before
    if (entry === first) this.#firsts.remove(entry)
    if (entry === first && after !== entry) {
      this.#fingerprints[after] = fingerprint
      this.#firsts.add(after)
    }
    this.#shelves[entry] = NONE
    this.#next[entry] = this.#free
    this.#free = entry
    if (--this.size === 0) this.#resize(FIRST_CAPACITY)
  }

  /** Returns `NONE` if no shelf has this fingerprint. */
  first(fingerprint: Fingerprint): Row {
    const entry = this.#firsts.find(fingerprint)
    return entry === NONE ? NONE : this.#shelves[entry]!
  }

  /** The place of the first task with this fingerprint on its first shelf, or `Infinity`. */
  firstPlace(fingerprint: Fingerprint): number {
    const entry = this.#firsts.find(fingerprint)
    return entry === NONE ? Infinity : this.#places[entry]!
  }

  *all(fingerprint: Fingerprint): Generator<Row> {
    const first = this.#firsts.find(fingerprint)
    for (let entry = first; entry !== NONE; entry = this.#next[entry] === first ? NONE : this.#next[entry]!)
      yield this.#shelves[entry]!
  }

  /** Returns a shelf that precedes a task, or `NONE`. It prefers the last, which saves further look-ups. */
  before(fingerprint: Fingerprint, priority: number, place: number): Row {
    const first = this.#firsts.find(fingerprint)
    if (first === NONE || !this.#precedes(first, priority, place)) return NONE
    const last = this.#previous[first]!
    return this.#shelves[this.#precedes(last, priority, place) ? last : first]!
  }

  /** Visits each fingerprint with its first shelf. */
  visitFirsts(visit: (fingerprint: Fingerprint, shelf: Row) => void): void {
    this.#firsts.forEach(entry => visit(this.#fingerprints[entry] as Fingerprint, this.#shelves[entry]!))
  }

  /** Makes room for this many further entries at once. */
  reserve(count: number): void {
    if (this.size + count > this.#fingerprints.length) this.#resize(Math.ceil(1.25 * (this.size + count)))
  }

  #closeRing(fingerprint: number, first: Row, last: Row): void {
    this.#fingerprints[first] = fingerprint
    this.#next[last] = first
    this.#previous[first] = last
    this.#firsts.add(first)
  }

  #link(entry: Row): void {
    const first = this.#firsts.find(this.#fingerprints[entry]!)
    if (first === NONE) {
      this.#next[entry] = this.#previous[entry] = entry
      return this.#firsts.add(entry)
    }
    const [priority, place] = [this.#priorityOf(this.#shelves[entry]!), this.#places[entry]!]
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

  /** Leaves the entries that `ends` does not take in `others`. */
  #append(shelf: Row, keys: KeyCursor, ends: RingEnds | undefined, others: Row[]): void {
    while (keys.next()) {
      const entry = this.#take()
      this.#places[entry] = keys.place
      this.#shelves[entry] = shelf
      const last = ends === undefined ? NONE : ends.extend(keys, entry)
      if (last === NONE) {
        this.#fingerprints[entry] = keys.fingerprint
        others.push(entry)
      } else {
        this.#next[last] = entry
        this.#previous[entry] = last
      }
    }
  }

  #precedes(entry: Row, priority: number, place: number): boolean {
    const own = this.#priorityOf(this.#shelves[entry]!)
    return own === priority ? this.#places[entry]! <= place : own > priority
  }

  #take(): Row {
    if (this.size === this.#fingerprints.length) this.reserve(1)
    this.size++
    const entry = this.#free
    if (entry === NONE) return this.#unused++ as Row
    this.#free = this.#next[entry]!
    return entry
  }

  #resize(capacity: number): void {
    if (this.size === 0) [this.#free, this.#unused] = [NONE, 0]
    const used = this.#unused
    this.#fingerprints = grown(this.#fingerprints.subarray(0, used), capacity)
    this.#places = grown(this.#places.subarray(0, used), capacity)
    this.#shelves = grown(this.#shelves.subarray(0, used) as RowColumn, capacity)
    this.#next = grown(this.#next.subarray(0, used) as RowColumn, capacity)
    this.#previous = grown(this.#previous.subarray(0, used) as RowColumn, capacity)
    if (this.size === 0) this.#firsts = new RowIndex(this.#fingerprints)
    else this.#firsts.keys = this.#fingerprints
  }
}
