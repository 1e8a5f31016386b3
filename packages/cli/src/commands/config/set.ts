import { parseJsonText, readText, UsageError, withField } from '@conclave/core'
import { Command, Option } from 'commander'
import { isWholeValue, parseChange } from './parse-change.ts'
import { interruptSignal } from '../../interrupt.ts'
import { say } from '../../terminal/output.ts'
import { reportStored } from './report-stored.ts'
import { addConfigOptions, parseVersion, schemaOption, withConfig, type ConfigValues } from './options.ts'
import { byteSource } from '../../input/byte-source.ts'

interface SetOptions extends ConfigValues {
  readonly file?: string
  readonly ifVersion?: bigint
  readonly json?: true
}

/** `conclave config set`: a new value, or new values of some fields. */
export function setCommand(): Command {
  return addConfigOptions(new Command('set'))
    .argument(
      '[value...]',
      "fields to update atomically, such as 'maxUsers=200', or the whole value as JSON (default: standard input)",
    )
    .description('store a configuration, or change some of its fields')
    .option('-f, --file <file>', 'read the JSON value from this file')
    .addOption(schemaOption())
    .addOption(
      new Option('--if-version <version>', 'write only if the current version matches').argParser(
        parseVersion,
      ),
    )
    .option('--json', 'print the new version as one JSON object')
    .addHelpText(
      'after',
      `
Examples:
  $ conclave config set app/limits maxUsers=200 rate.burst=20
  $ conclave config set app/limits --file limits.json`,
    )
    .action(set)
}

async function set(
  name: string,
  words: readonly string[],
  options: SetOptions,
  command: Command,
): Promise<void> {
  const { file, ifVersion: expectedVersion } = options
  if (words.length > 0 && file !== undefined) throw new UsageError('name either a file or a value, not both')
  const signal = interruptSignal()
  const whole = await wholeValue(words, file, signal)
  const changes = whole === undefined ? words.map(parseChange) : []
  const change = (value: unknown): unknown =>
    changes.reduce((next, each) => withField(next, each.names, each.value), value)
  await withConfig(name, options, command, async config => {
    const { updateConfigInput } = await import('@conclave/recipes')
    const write = { signal, expectedVersion }
    const stored =
      whole === undefined ? await updateConfigInput(config, change, write) : await config.set(whole, write)
    for (const { notice } of changes) if (notice !== undefined) say(notice)
    await reportStored(name, stored, options)
  })
}

/** Returns `undefined` if the words name fields. */
async function wholeValue(
  words: readonly string[],
  file: string | undefined,
  signal: AbortSignal,
): Promise<unknown> {
  const [word] = words
  if (word !== undefined)
    return words.length === 1 && isWholeValue(word) ? parseJsonText(word, 'the value') : undefined
  if (file === undefined && process.stdin.isTTY) say('Type the value as JSON, and end with Ctrl-D.')
  const { bytes, name } = byteSource(file, signal)
  return parseJsonText(await readText(bytes, name), name)
}
