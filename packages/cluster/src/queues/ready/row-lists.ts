import { grown, NONE, rowColumn, type Row, type RowColumn } from '../ledger/structures/columns.ts'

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

  /** Keeps the list sorted. The search begins at both ends, and at `near`, which is in the list or `NONE`. */
  insertSorted(list: RowList, row: Row, precedes: (a: Row, b: Row) => boolean, near: Row): void {
    if (list.tail === NONE || !precedes(row, list.tail)) return this.push(list, row)
    let [low, high] = [list.head, list.tail]
    if (near !== NONE && precedes(row, near)) high = near
    else if (near !== NONE) low = near
    for (; !precedes(row, low); low = this.#next[low]!, high = this.#previous[high]!)
      if (!precedes(row, high)) return this.insert(list, row, this.#next[high]!)
    this.insert(list, row, low)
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
