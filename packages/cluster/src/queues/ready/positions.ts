import { grown, type Row } from '../ledger/structures/columns.ts'

/**
 * Orders the ready tasks of one key and priority, whatever their kinds. A position is the place of a task. Tasks
 * that join at the end share the last position, in the order of their arrival.
 */
export class Positions {
  /** The highest position so far. */
  last = 0
  #positions: Float64Array = new Float64Array(0)
  /** These numbers wrap around. */
  #arrivals: Int32Array = new Int32Array(0)
  /** Both numbers of each task that a worker has got. It grows on demand, because most rows have never run. */
  #saved: Float64Array = new Float64Array(0)
  #arrived = 0

  grow(capacity: number): void {
    this.#positions = grown(this.#positions, capacity)
    this.#arrivals = grown(this.#arrivals, capacity)
  }

  of(row: Row): number {
    return this.#positions[row]!
  }

  arrivalOf(row: Row): number {
    return this.#arrivals[row]!
  }

  /** The row must be in no key queue. The same holds for `setFirst` and `restore`. */
  set(row: Row, position: number): void {
    this.#positions[row] = position
    this.#arrivals[row] = ++this.#arrived
    if (position > this.last) this.last = position
  }

  setFirst(row: Row): void {
    this.set(row, -1 - this.#arrived)
  }

  save(row: Row): void {
    if (2 * row >= this.#saved.length) this.#saved = grown(this.#saved, 4 * row + 2)
    this.#saved[2 * row] = this.#positions[row]!
    this.#saved[2 * row + 1] = this.#arrivals[row]!
  }

  restore(row: Row): void {
    this.#positions[row] = this.#saved[2 * row] ?? 0
    this.#arrivals[row] = this.#saved[2 * row + 1] ?? 0
  }

  readonly precedes = (a: Row, b: Row): boolean =>
    (this.#positions[a]! - this.#positions[b]! || (this.#arrivals[a]! - this.#arrivals[b]!) | 0) < 0
}
