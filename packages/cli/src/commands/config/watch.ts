import type { ConfigVersion } from '@conclave/recipes'
import { Command } from 'commander'
import { versionAsJson } from './describe-version.ts'
import { ProgramPerChange } from './program-per-change.ts'
import { retiredFlag } from '../../input/retired-flag.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { addConfigOptions, schemaOption, withConfig, type ConfigValues } from './options.ts'

interface WatchOptions extends ConfigValues {
  readonly json?: true
  readonly localCopy?: string
  readonly retry?: boolean
}

/** How long to wait for the first value. A supervisor can start the command again. */
const START_TIMEOUT_MS = 30_000

/** `conclave config watch`: the value and each change, for a reader or a program. */
export function watchCommand(): Command {
  return addConfigOptions(new Command('watch'))
    .argument(
      '[program...]',
      'a program, after --, to run now and on every change, with the value on standard input',
    )
    .description('print a configuration and each change as a line of JSON, until Ctrl-C')
    .addOption(schemaOption())
    .option(
      '--local-copy <file>',
      'cache the last valid value in this file, and start from it if the servers are unreachable',
    )
    .option('--json', 'also print the version, author and time')
    .option(
      '--retry',
      'run a failed program again, with a backoff of up to 30 s, until it succeeds or the value changes (default)',
    )
    .option('--no-retry', 'run the program only once per value, even if it fails')
    .addOption(retiredFlag())
    .addHelpText('after', '\nExample:\n  $ conclave config watch app/limits -- ./reload.sh')
    .action(watch)
}

async function watch(
  name: string,
  program: readonly string[],
  options: WatchOptions,
  command: Command,
): Promise<void> {
  const { json, localCopy, retry = true } = options
  const { RejectionRecord } = await import('@conclave/recipes')
  const connection = { ...options, waitForServer: localCopy === undefined }
  await withConfig(name, connection, command, async (config, zk) => {
    const signal = interruptSignal()
    const output = await LineWriter.open(undefined)
    const settings = { retries: retry, rejection: new RejectionRecord(zk, config.path), signal }
    const programs = program.length === 0 ? undefined : new ProgramPerChange(program, settings)
    const show = (version: ConfigVersion | null): void => {
      const value = jsonLine(version?.value ?? null)
      if (programs !== undefined) programs.run({ value, version: version?.version })
      else if (!output.failed.aborted)
        output.push(json && version !== null ? jsonLine(versionAsJson(version)) : value)
    }
    await using watch = await config.watch({ signal, localCopy, timeoutMs: START_TIMEOUT_MS })
    if (watch.problem !== undefined) say(watch.problem.message)
    show(watch.current)
    watch.on('changed', show)
    watch.on('problem', problem => say(problem?.message ?? `${name} is up to date again.`))
    await aborted(AbortSignal.any([signal, output.failed]))
    await programs?.ended
    settings.rejection.withdraw()
    await output.end()
  })
}
