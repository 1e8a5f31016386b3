import { NONE, type Row } from './columns.ts'

const FIRST_BITS = 10

/**
 * Finds a row by a number that is unique in one column. A `Map` would need five times the memory, and would
 * take too long to fill at a takeover. This is a hash table with linear probing.
 */
export class RowIndex {
  /** The column of the keys. Its owner replaces it when it grows. */
  keys: Float64Array
  /** Each cell has a row plus 1, or 0. */
  #cells = new Int32Array(1 << FIRST_BITS)
  #shift = 32 - FIRST_BITS
  #size = 0

  constructor(keys: Float64Array) {
    this.keys = keys
  }

  /** Returns `NONE` if no row has this key. */
  find(key: number): Row {
    const mask = this.#cells.length - 1
    for (let at = this.#homeOf(key); ; at = (at + 1) & mask) {
      const row = (this.#cells[at]! - 1) as Row
      if (row === NONE || this.keys[row] === key) return row
    }
  }

  /** Makes room for this many rows. */
  reserve(size: number): void {
    if (2 * size <= this.#cells.length) return
    const old = this.#cells
    const bits = Math.ceil(Math.log2(2 * size))
    this.#cells = new Int32Array(1 << bits)
    this.#shift = 32 - bits
    for (const cell of old) if (cell !== 0) this.#put((cell - 1) as Row)
  }

  /** Call this after the row has its key. */
  add(row: Row): void {
    this.reserve(++this.#size)
    this.#put(row)
  }

  /** Call this while the row still has its key. */
  remove(row: Row): void {
    const cells = this.#cells
    const mask = cells.length - 1
    let hole = this.#homeOf(this.keys[row]!)
    while (cells[hole] !== row + 1) hole = (hole + 1) & mask
    // A search stops at an empty cell, so later cells must close the hole.
    for (let at = (hole + 1) & mask; cells[at] !== 0; at = (at + 1) & mask) {
      if (((at - this.#homeOf(this.keys[cells[at]! - 1]!)) & mask) < ((at - hole) & mask)) continue
      cells[hole] = cells[at]!
      hole = at
    }
    cells[hole] = 0
    this.#size--
  }

  forEach(visit: (row: Row) => void): void {
    for (const cell of this.#cells) if (cell !== 0) visit((cell - 1) as Row)
  }

  clear(): void {
    this.#cells.fill(0)
    this.#size = 0
  }

  #put(row: Row): void {
    const mask = this.#cells.length - 1
    let at = this.#homeOf(this.keys[row]!)
    while (this.#cells[at] !== 0) at = (at + 1) & mask
    this.#cells[at] = row + 1
  }

  #homeOf(key: number): number {
    return Math.imul(key ^ Math.imul(key / 2 ** 32, 0x85ebca6b), 0x9e3779b1) >>> this.#shift
  }
}
