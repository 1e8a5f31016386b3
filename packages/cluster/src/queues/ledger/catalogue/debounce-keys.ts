import { NONE, type Row } from '../structures/columns.ts'

const NO_ROWS: readonly Row[] = []

/** The tasks of each debounce key in one queue. */
export class DebounceKeys {
  /** In the order of their places. Mostly one has begun, and one waits. */
  readonly #live = new Map<string, Row[]>()
  /** The dead letters after which no task of their key has succeeded. */
  readonly #dead = new Map<string, Set<Row>>()

  liveOf(key: string): readonly Row[] {
    return this.#live.get(key) ?? NO_ROWS
  }

  deadOf(key: string): Iterable<Row> {
    return this.#dead.get(key) ?? NO_ROWS
  }

  /** Returns the live task that waits for this first task of its key, or `NONE`. */
  after(key: string, row: Row): Row {
    const [first, next = NONE] = this.liveOf(key)
    return first === row ? next : NONE
  }

  addLive(key: string, row: Row, placeOf: (row: Row) => number): void {
    const rows = this.#live.get(key)
    if (rows === undefined) this.#live.set(key, [row])
    else if (!rows.includes(row))
      rows.splice(rows.findLastIndex(other => placeOf(other) < placeOf(row)) + 1, 0, row)
  }

  addDead(key: string, row: Row): void {
    this.delete(key, row)
    this.#dead.set(key, (this.#dead.get(key) ?? new Set<Row>()).add(row))
  }

  delete(key: string, row: Row): void {
    const [live = [], dead] = [this.#live.get(key), this.#dead.get(key)]
    if (live.includes(row)) live.splice(live.indexOf(row), 1)
    if (live.length === 0) this.#live.delete(key)
    if (dead?.delete(row) === true && dead.size === 0) this.#dead.delete(key)
  }
}
