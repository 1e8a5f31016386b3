import { UsageError } from '@conclave/core'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { byteSource } from './byte-source.ts'
import { formatOfFile, INPUT_FORMATS, readInputs, type InputFormat } from './formats.ts'
import { matchFiles } from './match-files.ts'
import { size } from './quantities.ts'

/** The options that say where the inputs of a job come from. */
export interface InputValues {
  /** Patterns of files. If there are none, the inputs are in the file `from`, or on standard input. */
  readonly input: readonly string[]
  readonly from?: string
  readonly format?: InputFormat
  readonly delimiter?: string
  readonly maxLineSize?: number
}

/** The paths of files, or values that are still being read. */
export type Inputs = readonly string[] | AsyncIterable<unknown>

/** Beyond this size, Node.js cannot hold a line as one string. */
const MAX_LINE_BYTES = 500 * 2 ** 20

/** The options for a list of inputs in a file or on standard input. They exclude the command's `--input`. */
export function addListOptions(command: Command): Command {
  const options = [
    new Option('--from <file>', 'the file that lists the inputs (default: standard input)'),
    new Option(
      '--format <format>',
      "the input format (default: based on the --from file extension, otherwise 'ndjson': one JSON value per line)",
    ).choices(INPUT_FORMATS),
    new Option(
      '--delimiter <character>',
      'the CSV delimiter (default: comma, semicolon or tab, detected from the header)',
    ).argParser(delimiter),
    new Option('--max-line-size <size>', 'maximum size of one line, row or item (default: 64MB)').argParser(
      lineSize,
    ),
  ]
  for (const option of options) command.addOption(option.conflicts('input'))
  return command
}

export function addInputOptions(command: Command): Command {
  command.addOption(
    new Option(
      '-i, --input <pattern>',
      'run one task per matching file, with the path as its input; may be repeated',
    )
      .default([], 'no pattern')
      .argParser((pattern: string, patterns: readonly string[]) => [...patterns, pattern]),
  )
  return addListOptions(command)
}

/** Returns `undefined` if there are no inputs. Reads only the first value of a stream. */
export async function collectInputs(values: InputValues, signal: AbortSignal): Promise<Inputs | undefined> {
  const { input, from, format = formatOfFile(from), maxLineSize: maxLineBytes } = values
  if (input.length > 0) return matchFiles(input)
  if (values.delimiter !== undefined && format !== 'csv')
    throw new UsageError('--delimiter needs --format csv')
  const stream = readInputs(byteSource(from, signal), { format, delimiter: values.delimiter, maxLineBytes })
  const first = await stream.next()
  if (first.done === true) return undefined
  return (async function* () {
    yield first.value
    yield* stream
  })()
}

function delimiter(text: string): string {
  if (text === '\\t' || text === 'tab') return '\t'
  if (/^[^"\r\n]$/u.test(text)) return text
  throw new InvalidArgumentError("It must be one character, such as ';' or '|'.")
}

function lineSize(text: string): number {
  const bytes = size(text)
  if (bytes <= MAX_LINE_BYTES) return bytes
  throw new InvalidArgumentError('It must be at most 500 MB.')
}
