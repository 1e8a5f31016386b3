import { extname } from 'node:path'
import { readJsonLines, readLines } from '@conclave/core'
import type { ByteSource } from './byte-source.ts'
import { readJsonArray } from './json-array.ts'

/** The ways to write the inputs of a job. */
export const INPUT_FORMATS = ['ndjson', 'lines', 'json', 'csv', 'tsv'] as const

export type InputFormat = (typeof INPUT_FORMATS)[number]

export interface FormatOptions {
  readonly format: InputFormat
  /** Between the cells of CSV. Default: what the header has. */
  readonly delimiter?: string | undefined
  /** The limit for one input. */
  readonly maxLineBytes?: number | undefined
}

const FORMAT_OF_ENDING: Readonly<Record<string, InputFormat>> = {
  '.txt': 'lines',
  '.json': 'json',
  '.csv': 'csv',
  '.tsv': 'tsv',
}

const ADVICE = 'for plain lines, one JSON array or a table, add --format lines, json, csv or tsv'

/** The format that the name of a file suggests. The content is no guide: `[1, 2]` can be one input or two. */
export function formatOfFile(file: string | undefined): InputFormat {
  return FORMAT_OF_ENDING[extname(file ?? '').toLowerCase()] ?? 'ndjson'
}

/** Yields the inputs of a job while it reads them. Throws `UsageError` and `TextTooLargeError`. */
export async function* readInputs(source: ByteSource, options: FormatOptions): AsyncGenerator<unknown> {
  const { bytes, name } = source
  const { format, maxLineBytes, delimiter = format === 'tsv' ? '\t' : undefined } = options
  switch (format) {
    case 'ndjson':
      for await (const { value } of readJsonLines(bytes, name, { maxLineBytes, advice: ADVICE })) yield value
      return
    case 'lines':
      for await (const { text } of readLines(bytes, name, { maxLineBytes })) yield text
      return
    case 'json':
      return yield* readJsonArray(source, maxLineBytes)
    case 'csv':
    case 'tsv': {
      const { readTable } = await import('./table-rows.ts')
      return yield* readTable(source, { delimiter, maxRowBytes: maxLineBytes })
    }
  }
}
