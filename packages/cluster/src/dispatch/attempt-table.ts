import type { Item } from './backlog.ts'

const FIRST_BITS = 3
const EMPTY = -1
/** The rank of an attempt whose start is known. */
export const BEGUN = -2
/** The rank of an attempt that has got an idle slot. Attempts that must wait have ranks from 0, in their order. */
export const IN_SLOT = -1

/**
 * A hash table with linear probing, which has the attempt and the rank of each task. A `Map` would copy
 * itself again and again as entries come and go, and those copies would fill the old generation of the heap.
 */
export class AttemptTable {
  size = 0
  /** How many attempts have the rank `BEGUN`. */
  begun = 0
  /** Each cell has an index, or `EMPTY`, an attempt, a rank, and padding. */
  #cells: number[] = emptyCells(FIRST_BITS)
  #bits = FIRST_BITS

  has(index: number): boolean {
    return this.#cells[this.#placeOf(index)] === index
  }

  rankOf(index: number): number {
    return this.#cells[this.#placeOf(index) + 2]!
  }

  /** Returns `false` if the table lacks the index, or knows of its start. */
  begin(index: number): boolean {
    const at = this.#placeOf(index)
    if (this.#cells[at] !== index || this.#cells[at + 2] === BEGUN) return false
    this.#cells[at + 2] = BEGUN
    this.begun++
    return true
  }

  /** If the table already has the index, its rank stays unchanged. */
  set(index: number, attempt: number, rank = 0): void {
    if (2 * this.size >= 1 << this.#bits) this.#grow()
    const at = this.#placeOf(index)
    if (this.#cells[at] === EMPTY) {
      this.size++
      this.#cells[at + 2] = rank
    }
    this.#cells[at] = index
    this.#cells[at + 1] = attempt
  }

  /** Returns whether the table had the index. */
  delete(index: number): boolean {
    const cells = this.#cells
    const mask = cells.length - 1
    let hole = this.#placeOf(index)
    if (cells[hole] !== index) return false
    if (cells[hole + 2] === BEGUN) this.begun--
    // A search stops at an empty cell, so later cells must close the hole.
    for (let at = (hole + 4) & mask; cells[at] !== EMPTY; at = (at + 4) & mask) {
      if (((at - this.#homeOf(cells[at]!)) & mask) < ((at - hole) & mask)) continue
      cells[hole] = cells[at]!
      cells[hole + 1] = cells[at + 1]!
      cells[hole + 2] = cells[at + 2]!
      hole = at
    }
    cells[hole] = EMPTY
    this.size--
    return true
  }

  /** In the order of the indexes. */
  items(): Item[] {
    const items: Item[] = []
    for (let at = 0; at < this.#cells.length; at += 4)
      if (this.#cells[at] !== EMPTY) items.push([this.#cells[at]!, this.#cells[at + 1]!])
    return items.sort(([a], [b]) => a - b)
  }

  /** Returns the cell that has the index, or would get it. */
  #placeOf(index: number): number {
    const cells = this.#cells
    let at = this.#homeOf(index)
    while (cells[at] !== index && cells[at] !== EMPTY) at = (at + 4) & (cells.length - 1)
    return at
  }

  #homeOf(index: number): number {
    return (Math.imul(index, 0x9e3779b1) >>> (32 - this.#bits)) << 2
  }

  #grow(): void {
    const old = this.#cells
    this.#cells = emptyCells((this.#bits += 2))
    this.size = 0
    for (let at = 0; at < old.length; at += 4)
      if (old[at] !== EMPTY) this.set(old[at]!, old[at + 1]!, old[at + 2])
  }
}

function emptyCells(bits: number): number[] {
  return new Array<number>(4 << bits).fill(EMPTY)
}
