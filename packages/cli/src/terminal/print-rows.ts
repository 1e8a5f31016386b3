import { print } from './line-writer.ts'
import { say, toJson } from './output.ts'
import { formatTable, type Column } from './table.ts'

interface RowsOptions {
  /** Prints the rows as JSON, for programs. */
  readonly json?: true
  /** The message to print if there are no rows. */
  readonly whenEmpty: string
}

/** Prints a list as a table. */
export async function printRows<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  { json, whenEmpty }: RowsOptions,
): Promise<void> {
  if (json === true) return print(toJson(rows))
  if (rows.length === 0) return say(whenEmpty)
  await print(formatTable(columns, rows))
}
