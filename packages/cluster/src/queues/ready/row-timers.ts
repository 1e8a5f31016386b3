import { grown, type Row } from '../ledger/structures/columns.ts'

/**
 * At most one time for each row, in a binary min-heap. Unlike a `TimeQueue`, it can remove a time. Otherwise each event that
 * arrives would leave its timeout of several days behind.
 */
export class RowTimers {
  readonly #rows: Row[] = []
  readonly #times: number[] = []
  /** The position of each row in the heap plus 1, or 0. */
  #positions: Int32Array = new Int32Array(0)
  readonly #isEarlierRow: (a: Row, b: Row) => boolean

  /** `isEarlierRow` orders rows with the same time. */
  constructor(isEarlierRow: (a: Row, b: Row) => boolean) {
    this.#isEarlierRow = isEarlierRow
  }

  get nextAtMs(): number {
    return this.#times[0] ?? Infinity
  }

  /** The row of `nextAtMs`. */
  get first(): Row {
    return this.#rows[0]!
  }

  /** Returns the earliest time among the rows that match. `at` is the root of the part of the heap to search. */
  nextAtMsOf(matches: (row: Row) => boolean, at = 0): number {
    if (at >= this.#rows.length) return Infinity
    if (matches(this.#rows[at]!)) return this.#times[at]!
    return Math.min(this.nextAtMsOf(matches, 2 * at + 1), this.nextAtMsOf(matches, 2 * at + 2))
  }

  grow(capacity: number): void {
    this.#positions = grown(this.#positions, capacity)
  }

  /** Replaces the time of the row. `Infinity` removes it. */
  set(row: Row, atMs: number): void {
    this.clear(row)
    if (atMs < Infinity) this.#sift(this.#rows.length, row, atMs)
  }

  clear(row: Row): void {
    const at = this.#positions[row]! - 1
    if (at < 0) return
    this.#positions[row] = 0
    const last = this.#rows.pop()!
    const lastAtMs = this.#times.pop()!
    if (last !== row) this.#sift(at, last, lastAtMs)
  }

  /** Fills the hole at `at`, and moves the row up or down to its place. */
  #sift(at: number, row: Row, atMs: number): void {
    const rows = this.#rows
    const times = this.#times
    for (let parent = (at - 1) >> 1; at > 0 && !this.#precedes(parent, row, atMs); parent = (at - 1) >> 1) {
      this.#put(at, rows[parent]!, times[parent]!)
      at = parent
    }
    for (let child = 2 * at + 1; child < rows.length; child = 2 * at + 1) {
      if (child + 1 < rows.length && this.#precedes(child + 1, rows[child]!, times[child]!)) child++
      if (!this.#precedes(child, row, atMs)) break
      this.#put(at, rows[child]!, times[child]!)
      at = child
    }
    this.#put(at, row, atMs)
  }

  #precedes(at: number, row: Row, atMs: number): boolean {
    const ownAtMs = this.#times[at]!
    return ownAtMs < atMs || (ownAtMs === atMs && this.#isEarlierRow(this.#rows[at]!, row))
  }

  #put(at: number, row: Row, atMs: number): void {
    this.#rows[at] = row
    this.#times[at] = atMs
    this.#positions[row] = at + 1
  }
}
