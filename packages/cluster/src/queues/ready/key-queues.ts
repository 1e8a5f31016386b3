import { NONE, type Row } from '../ledger/columns.ts'
import { heapPush, heapRemove, heapUpdate, type HeapOrder } from './indexed-heap.ts'
import { RowHeaps, type RowHeap } from './row-heaps.ts'
import { RowLists, type RowList } from './row-lists.ts'

const OUT = -1
/** Bounds the work for each returned task. */
const MAX_PASSED = 1_024

/** The ready tasks of one key and one kind: by priority, then the oldest first. */
export interface KeyQueue<Owner> extends RowList, RowHeap {
  readonly roundRobin: RoundRobin<Owner>
  readonly owner: Owner
  length: number
  /** The priority of `head`. It stays 0 unless the kind is mixed. */
  priority: number
  /** Among key queues of equal priority, the lowest number goes first. Numbers of different round robins can be compared. */
  turn: number
  /** Its place in the heap of its round robin, or `OUT`. */
  index: number
}

/** The key queues of one kind that wait for their turn. A key queue whose key is at a limit drops out. */
export interface RoundRobin<Owner> {
  /** Whether its tasks differ in their priority. */
  readonly isMixed: boolean
  /** A heap. */
  readonly keyQueues: KeyQueue<Owner>[]
  /** The tasks in these key queues. */
  ready: number
}

const TURN_ORDER: HeapOrder<KeyQueue<unknown>> = {
  precedes: (a, b) => (a.priority === b.priority ? a.turn < b.turn : a.priority > b.priority),
  indexOf: keyQueue => keyQueue.index,
  setIndex: (keyQueue, index) => void (keyQueue.index = index),
}

/** Keeps the tasks of each key queue in order, and the key queues of each round robin. It knows nothing about limits. */
export class KeyQueues<Owner> {
  readonly #lists = new RowLists()
  readonly #heaps: RowHeaps
  #lastTurn = 0

  constructor(priorityOf: (row: Row) => number) {
    this.#heaps = new RowHeaps(priorityOf)
  }

  grow(capacity: number): void {
    this.#lists.grow(capacity)
  }

  newTurn(): number {
    return ++this.#lastTurn
  }

  /** Returns an empty key queue, whose turn comes after all others. */
  open(roundRobin: RoundRobin<Owner>, owner: Owner): KeyQueue<Owner> {
    const turn = this.newTurn()
    return {
      roundRobin,
      owner,
      head: NONE,
      tail: NONE,
      rows: undefined,
      length: 0,
      priority: 0,
      turn,
      index: OUT,
    }
  }

  push(keyQueue: KeyQueue<Owner>, row: Row): void {
    this.#rowsOf(keyQueue).push(keyQueue, row)
    this.#count(keyQueue, 1)
  }

  /** An empty key queue drops out. */
  remove(keyQueue: KeyQueue<Owner>, row: Row): void {
    this.#rowsOf(keyQueue).remove(keyQueue, row)
    this.#count(keyQueue, -1)
  }

  /** Moves a task before the others of its priority. */
  putFirst(keyQueue: KeyQueue<Owner>, row: Row): void {
    this.#rowsOf(keyQueue).remove(keyQueue, row)
    this.#rowsOf(keyQueue).unshift(keyQueue, row)
  }

  /** Moves a task that a worker has returned to the front, but behind the returned tasks that `precede` it. */
  putBack(keyQueue: KeyQueue<Owner>, row: Row, precedes: (other: Row) => boolean): void {
    const rows = this.#rowsOf(keyQueue)
    const earlier: Row[] = []
    rows.remove(keyQueue, row)
    while (keyQueue.head !== NONE && earlier.length < MAX_PASSED && precedes(keyQueue.head)) {
      earlier.push(keyQueue.head)
      rows.remove(keyQueue, keyQueue.head)
    }
    rows.unshift(keyQueue, row)
    for (const each of earlier.reverse()) rows.unshift(keyQueue, each)
  }

  isOut(keyQueue: KeyQueue<Owner>): boolean {
    return keyQueue.index === OUT
  }

  /** Lets a key queue with tasks wait for its turn. Returns `false` if it waits already. */
  enter(keyQueue: KeyQueue<Owner>): boolean {
    if (keyQueue.index !== OUT) return false
    heapPush(keyQueue.roundRobin.keyQueues, TURN_ORDER, keyQueue)
    keyQueue.roundRobin.ready += keyQueue.length
    return true
  }

  dropOut(keyQueue: KeyQueue<Owner>): void {
    heapRemove(keyQueue.roundRobin.keyQueues, TURN_ORDER, keyQueue)
    keyQueue.index = OUT
    keyQueue.roundRobin.ready -= keyQueue.length
  }

  /** The key queue's next turn has this number. By default, it comes after all others. */
  passTurn(keyQueue: KeyQueue<Owner>, turn: number = this.newTurn()): void {
    keyQueue.turn = turn
    if (keyQueue.index !== OUT) heapUpdate(keyQueue.roundRobin.keyQueues, TURN_ORDER, keyQueue)
  }

  #rowsOf({ roundRobin }: KeyQueue<Owner>): RowLists | RowHeaps {
    return roundRobin.isMixed ? this.#heaps : this.#lists
  }

  #count(keyQueue: KeyQueue<Owner>, change: number): void {
    const { roundRobin, index } = keyQueue
    keyQueue.length += change
    if (roundRobin.isMixed && keyQueue.length > 0) keyQueue.priority = this.#heaps.topPriority(keyQueue)
    if (index === OUT) return
    roundRobin.ready += change
    if (keyQueue.length === 0) this.dropOut(keyQueue)
    else if (roundRobin.isMixed) heapUpdate(roundRobin.keyQueues, TURN_ORDER, keyQueue)
  }
}
