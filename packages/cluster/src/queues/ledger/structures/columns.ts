/** The index of a task in every column of the `TaskTable`. Rows are reused. */
export type Row = number & { readonly kind: 'row' }

type Numbers = Float64Array | Int32Array | Uint32Array | Uint16Array | Uint8Array

/** A typed array of one kind of number. */
export type Column<Value extends number, Array extends Numbers = Float64Array> = Array & {
  [index: number]: Value
}
export type RowColumn = Column<Row, Int32Array>

export const FIRST_ROW = 0 as Row
/** Stands for no row. */
export const NONE = -1 as Row

export function rowColumn(length: number): RowColumn {
  return new Int32Array(length) as RowColumn
}

/** Returns a copy of the column with this length. */
export function grown<T extends Numbers>(column: T, length: number): T {
  const larger = new (column.constructor as new (length: number) => T)(length)
  larger.set(column)
  return larger
}
