import { grown, NONE, rowColumn, type Row, type RowColumn } from '../ledger/columns.ts'

export interface RowList {
  head: Row
  tail: Row
}

/** Doubly linked lists of rows. A row is in at most one of them. */
export class RowLists {
  #next: RowColumn = rowColumn(0)
  #previous: RowColumn = rowColumn(0)

  grow(capacity: number): void {
    this.#next = grown(this.#next, capacity)
    this.#previous = grown(this.#previous, capacity)
  }

  push(list: RowList, row: Row): void {
    this.#previous[row] = list.tail
    this.#next[row] = NONE
    if (list.tail === NONE) list.head = row
    else this.#next[list.tail] = row
    list.tail = row
  }

  /** Puts the row before another one, or at the end if that is `NONE`. */
  insert(list: RowList, row: Row, next: Row): void {
    if (next === NONE) return this.push(list, row)
    if (next === list.head) return this.unshift(list, row)
    const previous = this.#previous[next]!
    this.#next[previous] = this.#previous[next] = row
    this.#previous[row] = previous
    this.#next[row] = next
  }

  after(row: Row): Row {
    return this.#next[row]!
  }

  unshift(list: RowList, row: Row): void {
    this.#previous[row] = NONE
    this.#next[row] = list.head
    if (list.head === NONE) list.tail = row
    else this.#previous[list.head] = row
    list.head = row
  }

  remove(list: RowList, row: Row): void {
    const previous = this.#previous[row]!
    const next = this.#next[row]!
    if (previous === NONE) list.head = next
    else this.#next[previous] = next
    if (next === NONE) list.tail = previous
    else this.#previous[next] = previous
  }
}
