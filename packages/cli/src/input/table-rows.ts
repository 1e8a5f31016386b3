import { codeOf, readTextPieces, TEXT_LIMITS, TextTooLargeError, UsageError } from '@conclave/core'
import { parse, type Parser } from 'csv-parse'
import { count } from '@conclave/host/base/wording'
import type { ByteSource } from './byte-source.ts'

export interface TableOptions {
  /** Default: the most frequent of comma, semicolon and tab in the header. */
  readonly delimiter?: string | undefined
  readonly maxRowBytes?: number | undefined
}

interface Row {
  /** The line in which the row begins. */
  readonly line: number
  readonly cells: readonly string[]
}

/** As many as a spreadsheet has. */
const MAX_COLUMNS = 16_384

/** The delimiter is chosen from the first line, or from this much of it. */
const MAX_SAMPLE_CHARS = 65_536

/** Excel's way to name the delimiter, in a line above the header. */
const DELIMITER_LINE = /^"?sep=(.)"?$/

/**
 * Yields each row of CSV as an object with the names of the header. Every value is a string, so `007` and long numbers
 * stay as they are. Skips empty rows.
 */
export async function* readTable(
  source: ByteSource,
  options: TableOptions,
): AsyncGenerator<Record<string, string>> {
  let header: Row | undefined
  for await (const row of readRows(source, options)) {
    if (row.cells.every(cell => cell.trim() === '')) continue
    if (header === undefined) header = headerOf(row, source.name)
    else yield objectOf(row, header, source.name)
  }
}

function headerOf({ line, cells }: Row, source: string): Row {
  const names = cells.map(cell => cell.trim())
  const seen = new Set<string>()
  for (const name of names.filter(each => each !== '')) {
    if (seen.has(name))
      throw new UsageError(`line ${line} of ${source} has two columns '${name}': rename one`)
    seen.add(name)
  }
  return { line, cells: names }
}

function objectOf({ line, cells }: Row, header: Row, source: string): Record<string, string> {
  const names = header.cells
  // pandas and R leave the first column without a name. Spreadsheets add empty columns at the end.
  const isNamed = (i: number): boolean => i === 0 || (names[i] ?? '') !== ''
  const stray = cells.findIndex((cell, i) => !isNamed(i) && cell.trim() !== '')
  if (stray !== -1) {
    throw new UsageError(
      `line ${line} of ${source} has a value in column ${stray + 1}, but the header in line ${header.line} has no name for it: remove any title above the header, and quote values that contain the delimiter`,
    )
  }
  const needed = names.findLastIndex(name => name !== '') + 1
  if (cells.length < needed) {
    throw new UsageError(
      `line ${line} of ${source} has ${count(cells.length, 'cell')}, but the header in line ${header.line} has ${needed}`,
    )
  }
  const fields = names.map((name, i) => [name, cells[i]!] as const)
  return Object.fromEntries(fields.filter(([name, cell], i) => name !== '' || (i === 0 && cell !== '')))
}

async function* readRows({ bytes, name }: ByteSource, options: TableOptions): AsyncGenerator<Row> {
  let rows: RowParser | undefined
  let start = ''
  for await (const piece of readTextPieces(bytes, name)) {
    if (rows !== undefined) yield* rows.push(piece)
    else if ((start += piece).length > MAX_SAMPLE_CHARS || /\S[^\S\r\n]*[\r\n]/.test(start)) {
      rows = new RowParser(name, start, options)
      yield* rows.push(start)
    }
  }
  if (rows === undefined) {
    rows = new RowParser(name, start, options)
    yield* rows.push(start)
  }
  yield* rows.push(undefined)
}

/** Feeds the CSV library, and adds line numbers, a limit and Conclave's messages. */
class RowParser {
  readonly #source: string
  readonly #maxRowBytes: number
  readonly #parser: Parser
  readonly #rows: Row[] = []
  /** The line in which the next row begins. */
  #line = 1
  /** The bytes of the pieces since the last complete row. */
  #pendingBytes = 0

  /** `start` is the beginning of the text, with its first line that is not blank. */
  constructor(source: string, start: string, options: TableOptions) {
    this.#source = source
    this.#maxRowBytes = options.maxRowBytes ?? TEXT_LIMITS.maxLineBytes
    const first = /^.*\S.*/m.exec(start.replace(/^\s*[\r\n]/, ''))?.[0] ?? ''
    const named = DELIMITER_LINE.exec(first)?.[1]
    const delimiter = options.delimiter ?? named ?? this.#delimiterOf(first)
    this.#parser = parse({
      delimiter,
      record_delimiter: ['\r\n', '\n', '\r'],
      // A header such as `name, age` shows that the spaces are only layout.
      ltrim: delimiter !== '\t' && first.replaceAll(/"[^"]*"/g, '').includes(`${delimiter} `),
      relax_column_count: true,
      relax_quotes: true,
      ignore_last_delimiters: MAX_COLUMNS + 1,
      on_record: (cells: string[]) => {
        const isDelimiterLine = named !== undefined && this.#line === 1
        if (!isDelimiterLine) this.#rows.push({ line: this.#line, cells })
        this.#line += cells.join(' ').split(/\r\n?|\n/).length
        return null
      },
    })
    // The callbacks of `write` and `end` report the error.
    this.#parser.on('error', () => {})
  }

  /** Yields the rows that a piece completes. `undefined` is the end of the text. */
  async *push(piece: string | undefined): AsyncGenerator<Row> {
    const error = await new Promise<unknown>(resolve =>
      piece === undefined
        ? this.#parser.end((failure?: unknown) => resolve(failure))
        : this.#parser.write(piece, resolve),
    )
    const rows = this.#rows.splice(0)
    for (const row of rows) {
      if (row.cells.length > MAX_COLUMNS) {
        throw new UsageError(
          `${this.#place(row.line)} has more than the limit of ${count(MAX_COLUMNS, 'column')}`,
        )
      }
      this.#checkSize(row.line, Buffer.byteLength(row.cells.join(',')))
      yield row
    }
    if (error !== undefined && error !== null) {
      const cause = codeOf(error) === 'CSV_QUOTE_NOT_CLOSED' ? 'never ends' : 'ends within a cell'
      throw new UsageError(`${this.#place(this.#line)} has a double quote that ${cause}`, error)
    }
    this.#pendingBytes = rows.length > 0 ? 0 : this.#pendingBytes + Buffer.byteLength(piece ?? '')
    this.#checkSize(this.#line, this.#pendingBytes)
  }

  #delimiterOf(header: string): string {
    const bare = header.replaceAll(/"[^"]*"/g, '')
    const [best, second] = [',', ';', '\t']
      .map(delimiter => ({ delimiter, times: bare.split(delimiter).length - 1 }))
      .toSorted((a, b) => b.times - a.times)
    if (best!.times === 0 || best!.times > second!.times) return best!.delimiter
    throw new UsageError(
      `the header of ${this.#source} has '${best!.delimiter}' as often as '${second!.delimiter}': name the one between the cells with --delimiter`,
    )
  }

  #checkSize(line: number, bytes: number): void {
    if (bytes > this.#maxRowBytes)
      throw new TextTooLargeError(`the row in ${this.#place(line)}`, this.#maxRowBytes)
  }

  #place(line: number): string {
    return `line ${line} of ${this.#source}`
  }
}
