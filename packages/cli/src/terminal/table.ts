import { forOneLine } from '@conclave/core'
import { hasColors, paint, type Shown, type Tone } from './shown.ts'

/** A column of a table. Numbers are right-aligned. */
export interface Column<Row> {
  readonly title: string
  readonly isNumber?: boolean
  readonly text: (row: Row) => string
  /** The colour on a terminal. Default none. */
  readonly tone?: (row: Row) => Tone | undefined
}

/** How a table looks. */
export interface TableStyle {
  /** Default: whether standard output is a terminal with colours. */
  readonly isColored?: boolean
  /** The last columns are left out if the table is wider than this. Default: no limit. */
  readonly maxWidth?: number
}

const GAP = '  '

/** The width for a terminal that reports none. */
const DEFAULT_COLUMNS = 100

/** The common characters that take two cells. */
const WIDE = /[\p{sc=Han}\p{sc=Hangul}\u3000-\u30ff\uff01-\uff60\p{Emoji_Presentation}]/gu

/** Formats rows as aligned columns, with two spaces between them. */
export function formatTable<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  { isColored = hasColors(), maxWidth = Infinity }: TableStyle = {},
): Shown {
  const widths = columns.map(column => columnWidth(column, rows))
  let width = -GAP.length
  const fitting = columns.filter((_, i) => (width += GAP.length + widths[i]!) <= maxWidth)
  const align = (i: number, text: string, tone: Tone | undefined): string => {
    const padding = ' '.repeat(widths[i]! - widthOf(text))
    const painted = paint(text, tone, isColored).escaped
    return columns[i]!.isNumber === true ? padding + painted : painted + padding
  }
  const lines = [
    fitting.map(({ title }, i) => align(i, title, 'quiet')),
    ...rows.map(row => fitting.map(({ text, tone }, i) => align(i, text(row), tone?.(row)))),
  ]
  return { escaped: lines.map(cells => cells.join(GAP).trimEnd()).join('\n') }
}

/** Omits the columns with the `expendable` titles, in that order, until the table fits. */
export function fitColumns<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  expendable: readonly string[],
  maxWidth: number,
): readonly Column<Row>[] {
  const fits = (kept: readonly Column<Row>[]): boolean =>
    kept.reduce((sum, column) => sum + GAP.length + columnWidth(column, rows), -GAP.length) <= maxWidth
  return expendable.reduce(
    (kept, omitted) => (fits(kept) ? kept : kept.filter(({ title }) => title !== omitted)),
    columns,
  )
}

export function terminalWidth(): number {
  return process.stdout.columns || DEFAULT_COLUMNS
}

function columnWidth<Row>({ title, text }: Column<Row>, rows: readonly Row[]): number {
  return rows.reduce((widest, row) => Math.max(widest, widthOf(text(row))), title.length)
}

/** The number of terminal cells that a text takes when it is shown. */
export function widthOf(text: string): number {
  const visible = forOneLine(text).replace(/[\p{Mn}\p{Cf}]/gu, '')
  return Array.from(visible).length + (visible.match(WIDE)?.length ?? 0)
}
