import { grown, NONE } from '../ledger/columns.ts'

export interface SlotList {
  head: number
  tail: number
}

/** Doubly linked lists of slots. A slot is in at most one of them. */
export class SlotLists {
  #next: Int32Array = new Int32Array(0)
  #previous: Int32Array = new Int32Array(0)

  grow(capacity: number): void {
    this.#next = grown(this.#next, capacity)
    this.#previous = grown(this.#previous, capacity)
  }

  push(list: SlotList, slot: number): void {
    this.#previous[slot] = list.tail
    this.#next[slot] = NONE
    if (list.tail === NONE) list.head = slot
    else this.#next[list.tail] = slot
    list.tail = slot
  }

  unshift(list: SlotList, slot: number): void {
    this.#previous[slot] = NONE
    this.#next[slot] = list.head
    if (list.head === NONE) list.tail = slot
    else this.#previous[list.head] = slot
    list.head = slot
  }

  remove(list: SlotList, slot: number): void {
    const previous = this.#previous[slot]!
    const next = this.#next[slot]!
    if (previous === NONE) list.head = next
    else this.#next[previous] = next
    if (next === NONE) list.tail = previous
    else this.#previous[next] = previous
  }
}
