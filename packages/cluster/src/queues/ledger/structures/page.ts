import { NONE, rowColumn, type RowColumn } from './columns.ts'
import type { PackedInputs } from './packed-inputs.ts'

/**
 * The live tasks that a fold has packed into one znode. The znode never changes. A task that changes leaves
 * its page, and the manifest marks its row as gone.
 */
export class Page {
  readonly number: number
  /** For each task of the page, its row in the table, or `NONE` if it is gone. */
  readonly rows: RowColumn
  liveRows = 0
  liveBytes = 0
  readonly inputs: PackedInputs
  /** The size of the znode. */
  readonly storedBytes: number

  constructor(number: number, length: number, inputs: PackedInputs, storedBytes: number) {
    this.number = number
    this.rows = rowColumn(length).fill(NONE)
    this.inputs = inputs
    this.storedBytes = storedBytes
  }

  /** The space in the znode that belongs to tasks which have left the page. */
  get wasteBytes(): number {
    return this.liveRows === this.rows.length ? 0 : Math.max(0, this.storedBytes - this.liveBytes)
  }

  /** One bit for each row that is gone, as base64. Empty if all rows are live. */
  goneRows(): string {
    return this.liveRows === this.rows.length
      ? ''
      : encodeGone(this.rows.length, at => this.rows[at] === NONE)
  }
}

export function encodeGone(length: number, isGone: (at: number) => boolean): string {
  const bits = Buffer.alloc(Math.ceil(length / 8))
  for (let at = 0; at < length; at++) if (isGone(at)) bits[at >> 3]! |= 1 << (at & 7)
  return bits.toString('base64')
}

/** Reads what `encodeGone` returns. */
export function isGoneIn(goneRows: string): (at: number) => boolean {
  const bits = Buffer.from(goneRows, 'base64')
  return at => at >> 3 < bits.length && (bits[at >> 3]! & (1 << (at & 7))) !== 0
}
