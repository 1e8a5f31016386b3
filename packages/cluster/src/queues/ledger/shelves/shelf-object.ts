import type { TaskId } from '../../../base/tasks/task-id.ts'
import { encodeLines, splitHeader } from '../../model/stored-lines.ts'
import type { Row } from '../structures/columns.ts'
import { columnsOf, idsOf, type TaskColumns } from '../tasks/task-columns.ts'
import type { TaskTable } from '../tasks/task-table.ts'

/** The content of a shelf's object: a header with the columns, and one line for each input. */
export class ShelfObject {
  readonly columns: TaskColumns
  readonly ids: readonly TaskId[]
  readonly #data: Buffer
  /** Where each input begins, and where a further input would begin. */
  readonly #offsets: Uint32Array

  /** Throws `CorruptQueueError` and `NewerFormatError`. */
  constructor(name: string, data: Buffer) {
    const { header, body } = splitHeader<TaskColumns>(data, name)
    this.columns = header
    this.ids = idsOf(header)
    this.#data = data
    const offsets = (this.#offsets = new Uint32Array(header.ids.length + 1))
    offsets[0] = data.length - body.length
    for (let at = 0; at < header.ids.length; at++) offsets[at + 1] = offsets[at]! + header.inputBytes[at]! + 1
  }

  /** The rows must be in the order of their places. */
  static encode(tasks: TaskTable, rows: readonly Row[]): Buffer {
    const sizes = rows.map(row => tasks.inputBytesOf(row))
    const inputs = rows.map(row => tasks.inputOf(row))
    return encodeLines(columnsOf(tasks, rows, sizes), inputs)
  }

  /** The columns as JSON. */
  get header(): string {
    return this.#data.toString('utf8', 0, this.#offsets[0]! - 1)
  }

  inputAt(position: number): string {
    return this.#data.toString('utf8', this.#offsets[position], this.#offsets[position + 1]! - 1)
  }
}
