import { NONE, type Row } from '../ledger/structures/columns.ts'
import { heapPush, heapRemove, heapUpdate, type HeapOrder } from './indexed-heap.ts'
import type { Positions } from './positions.ts'
import { RowHeaps, type RowHeap } from './row-heaps.ts'
import { RowLists, type RowList } from './row-lists.ts'

const OUT = -1

/** The ready tasks of one key and one kind: by priority, then by position. */
export interface KeyQueue<Owner> extends RowList, RowHeap {
  readonly roundRobin: RoundRobin<Owner>
  readonly owner: Owner
  length: number
  /** The row that has joined last, or `NONE`. Tasks return from a worker or a shelf together with their neighbours. */
  newest: Row
  /** The priority of `head`. */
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
  /** That of all its tasks, unless it is mixed. */
  readonly priority: number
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
  readonly #positions: Positions
  #lastTurn = 0

  constructor(priorityOf: (row: Row) => number, positions: Positions) {
    this.#positions = positions
    this.#heaps = new RowHeaps(priorityOf, positions.precedes)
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
      newest: NONE,
      priority: roundRobin.priority,
      turn,
      index: OUT,
    }
  }

  /** The row must have its position. */
  push(keyQueue: KeyQueue<Owner>, row: Row): void {
    if (keyQueue.roundRobin.isMixed) this.#heaps.push(keyQueue, row)
    else this.#lists.insertSorted(keyQueue, row, this.#positions.precedes, keyQueue.newest)
    keyQueue.newest = row
    this.#count(keyQueue, 1)
  }

  /** An empty key queue drops out. */
  remove(keyQueue: KeyQueue<Owner>, row: Row): void {
    if (keyQueue.roundRobin.isMixed) this.#heaps.remove(keyQueue, row)
    else this.#lists.remove(keyQueue, row)
    if (keyQueue.newest === row) keyQueue.newest = NONE
    this.#count(keyQueue, -1)
  }

  /** Compares the first tasks of two key queues. */
  precedes(a: KeyQueue<Owner>, b: KeyQueue<Owner>): boolean {
    return a.priority === b.priority ? this.#positions.precedes(a.head, b.head) : a.priority > b.priority
  }

  /**
   * The first task of a key queue has changed. Among the key queues of `all` its key's kinds, an earlier task must never
   * have a later turn.
   */
  align(keyQueue: KeyQueue<Owner>, all: readonly KeyQueue<Owner>[]): void {
    let [ofEarlier, ofLater] = [-Infinity, Infinity]
    for (const other of all) {
      if (other === keyQueue) continue
      if (this.precedes(other, keyQueue)) ofEarlier = Math.max(ofEarlier, other.turn)
      else ofLater = Math.min(ofLater, other.turn)
    }
    this.passTurn(keyQueue, Math.min(ofLater, Math.max(ofEarlier, keyQueue.turn)))
  }

  /**
   * The first task of a key queue starts, which uses up the turn of `all` key queues of its key. An earlier task keeps its turn: it waits for
   * other workers, and would starve otherwise. Returns whether there is no such task.
   */
  passSharedTurn(keyQueue: KeyQueue<Owner>, all: readonly KeyQueue<Owner>[], turn: number): boolean {
    let isFirst = true
    for (const other of all)
      if (other !== keyQueue && this.precedes(other, keyQueue)) isFirst = false
      else this.passTurn(other, turn)
    return isFirst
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
