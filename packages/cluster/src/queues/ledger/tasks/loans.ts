import { grown, type Row } from '../structures/columns.ts'

/** The object of a returned shelf. The rows read their inputs from it, so the log need not repeat them. */
export class Loan {
  readonly object: string
  /** When its tasks have returned, by the time of the ledger. */
  atMs: number
  /** How many rows have their inputs here, now and at the peak. */
  rows = 0
  mostRows = 0
  /** Absent until this leader has read the object. */
  content: { inputAt(position: number): string } | undefined

  constructor(object: string, atMs: number) {
    this.object = object
    this.atMs = atMs
  }

  get isUnread(): boolean {
    return this.content === undefined && this.rows > 0
  }
}

/** Knows which rows have their inputs in the store. */
export class Loans {
  readonly #byObject = new Map<string, Loan>()
  #byRow: (Loan | undefined)[] = []
  /** The position of each input in its object. */
  #positions: Uint16Array = new Uint16Array(0)

  /** A loan without rows counts until a fold closes it. */
  get size(): number {
    return this.#byObject.size
  }

  values(): MapIterator<Loan> {
    return this.#byObject.values()
  }

  named(object: string): Loan | undefined {
    return this.#byObject.get(object)
  }

  of(row: Row): Loan | undefined {
    return row >= 0 && row < this.#byRow.length ? this.#byRow[row] : undefined
  }

  positionOf(row: Row): number {
    return this.#positions[row]!
  }

  isUnread(row: Row): boolean {
    return this.of(row)?.isUnread === true
  }

  rowsOf(loan: Loan): Row[] {
    const rows: Row[] = []
    for (let row = -1; rows.length < loan.rows;) rows.push((row = this.#byRow.indexOf(loan, row + 1)) as Row)
    return rows
  }

  open(object: string, atMs: number): Loan {
    if (!this.#byObject.has(object)) this.#byObject.set(object, new Loan(object, atMs))
    return this.#byObject.get(object)!
  }

  add(row: Row, loan: Loan, position: number): void {
    if (row >= this.#byRow.length) {
      this.#byRow.length = 2 * row + 1
      this.#positions = grown(this.#positions, this.#byRow.length)
    }
    this.#byRow[row] = loan
    this.#positions[row] = position
    loan.mostRows = Math.max(loan.mostRows, ++loan.rows)
  }

  remove(row: Row): void {
    const loan = this.of(row)
    if (loan === undefined) return
    this.#byRow[row] = undefined
    if (--loan.rows === 0) loan.content = undefined
  }

  /** Forgets the loans without rows, and returns their objects. */
  closeEmpty(): string[] {
    const objects = [...this.values()].filter(({ rows }) => rows === 0).map(({ object }) => object)
    for (const object of objects) this.#byObject.delete(object)
    if (this.size === 0) [this.#byRow, this.#positions] = [[], new Uint16Array(0)]
    return objects
  }
}
