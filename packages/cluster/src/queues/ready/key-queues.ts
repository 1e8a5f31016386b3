import { NONE, type Row } from '../ledger/columns.ts'
import { heapPush, heapRemove, heapUpdate, type HeapOrder } from './indexed-heap.ts'
import { RowHeaps, type RowHeap } from './row-heaps.ts'
import { RowLists, type RowList } from './row-lists.ts'

const OUT = -1

/** The ready tasks of one key and one kind: by priority, then the oldest first. */
export interface Line<Owner> extends RowList, RowHeap {
  readonly rota: Rota<Owner>
  readonly owner: Owner
  length: number
  /** That of `head`. It stays 0 unless the rota is mixed. */
  priority: number
  /** Among lines of equal priority, the lowest number goes first. Numbers of different rotas can be compared. */
  turn: number
  /** Its place in the heap of its rota, or `OUT`. */
  index: number
}

/** The lines of one kind that wait for their turn. A line whose key is at a limit drops out. */
export interface Rota<Owner> {
  /** Whether its tasks differ in their priority. */
  readonly isMixed: boolean
  /** A heap. */
  readonly lines: Line<Owner>[]
  /** The tasks in these lines. */
  ready: number
}

const LINE_ORDER: HeapOrder<Line<unknown>> = {
  precedes: (a, b) => (a.priority === b.priority ? a.turn < b.turn : a.priority > b.priority),
  indexOf: line => line.index,
  setIndex: (line, index) => void (line.index = index),
}

/** Keeps the tasks of each line in order, and the lines of each rota. It knows nothing about limits. */
export class Lines<Owner> {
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

  /** Returns an empty line, whose turn comes after all others. */
  open(rota: Rota<Owner>, owner: Owner): Line<Owner> {
    const turn = this.newTurn()
    return { rota, owner, head: NONE, tail: NONE, rows: undefined, length: 0, priority: 0, turn, index: OUT }
  }

  push(line: Line<Owner>, row: Row): void {
    this.#rowsOf(line).push(line, row)
    this.#count(line, 1)
  }

  /** An empty line drops out. */
  remove(line: Line<Owner>, row: Row): void {
    this.#rowsOf(line).remove(line, row)
    this.#count(line, -1)
  }

  /** Moves a task before the others of its priority. */
  putFirst(line: Line<Owner>, row: Row): void {
    this.#rowsOf(line).remove(line, row)
    this.#rowsOf(line).unshift(line, row)
  }

  isOut(line: Line<Owner>): boolean {
    return line.index === OUT
  }

  /** Lets a line with tasks wait for its turn. Returns `false` if it waits already. */
  enter(line: Line<Owner>): boolean {
    if (line.index !== OUT) return false
    heapPush(line.rota.lines, LINE_ORDER, line)
    line.rota.ready += line.length
    return true
  }

  dropOut(line: Line<Owner>): void {
    heapRemove(line.rota.lines, LINE_ORDER, line)
    line.index = OUT
    line.rota.ready -= line.length
  }

  /** The line's next turn comes after all others. */
  passTurn(line: Line<Owner>): void {
    line.turn = this.newTurn()
    if (line.index !== OUT) heapUpdate(line.rota.lines, LINE_ORDER, line)
  }

  #rowsOf({ rota }: Line<Owner>): RowLists | RowHeaps {
    return rota.isMixed ? this.#heaps : this.#lists
  }

  #count(line: Line<Owner>, change: number): void {
    const { rota, index } = line
    line.length += change
    if (rota.isMixed && line.length > 0) line.priority = this.#heaps.topPriority(line)
    if (index === OUT) return
    rota.ready += change
    if (line.length === 0) this.dropOut(line)
    else if (rota.isMixed) heapUpdate(rota.lines, LINE_ORDER, line)
  }
}
