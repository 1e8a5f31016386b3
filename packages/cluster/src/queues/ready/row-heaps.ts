import { grown, NONE, type Row } from '../ledger/structures/columns.ts'
import { heapPush, heapRemove, type HeapOrder } from './indexed-heap.ts'

export interface RowHeap {
  /** The row with the highest priority. Among equals, it has the first position. */
  head: Row
  rows: Row[] | undefined
}

/** Like `RowLists`, for tasks with different priorities. The columns stay empty until a heap is used. */
export class RowHeaps {
  #priorities = new Float64Array(0)
  #indexes = new Int32Array(0)
  readonly #precedes: (a: Row, b: Row) => boolean
  readonly #priorityOf: (row: Row) => number
  readonly #order: HeapOrder<Row> = {
    precedes: (a, b) =>
      this.#priorities[a] === this.#priorities[b]
        ? this.#precedes(a, b)
        : this.#priorities[a]! > this.#priorities[b]!,
    indexOf: row => this.#indexes[row]!,
    setIndex: (row, index) => void (this.#indexes[row] = index),
  }

  constructor(priorityOf: (row: Row) => number, precedes: (a: Row, b: Row) => boolean) {
    this.#precedes = precedes
    this.#priorityOf = priorityOf
  }

  /** The heap must not be empty. */
  topPriority({ head }: RowHeap): number {
    return this.#priorities[head]!
  }

  remove(heap: RowHeap, row: Row): void {
    heapRemove(heap.rows!, this.#order, row)
    heap.head = heap.rows![0] ?? NONE
  }

  push(heap: RowHeap, row: Row): void {
    if (row >= this.#indexes.length) {
      const length = 2 ** Math.ceil(Math.log2(row + 1))
      this.#priorities = grown(this.#priorities, length)
      this.#indexes = grown(this.#indexes, length)
    }
    this.#priorities[row] = this.#priorityOf(row)
    heapPush((heap.rows ??= []), this.#order, row)
    heap.head = heap.rows[0]!
  }
}
