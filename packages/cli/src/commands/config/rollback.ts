import { Argument, Command } from 'commander'
import { interruptSignal } from '../../interrupt.ts'
import { addConfigOptions, parseVersion, schemaOption, withConfig, type ConfigValues } from './options.ts'
import { reportStored } from './report-stored.ts'

interface RollbackOptions extends ConfigValues {
  readonly json?: true
}

/** `conclave config rollback`: restores an old value. */
export function rollbackCommand(): Command {
  return addConfigOptions(new Command('rollback'))
    .addArgument(
      new Argument(
        '[version]',
        'the version to restore (default: the most recent different value)',
      ).argParser(parseVersion),
    )
    .description('restore an earlier value of a configuration, even after it was deleted')
    .addOption(schemaOption())
    .option('--json', 'print the new version as one JSON object')
    .action(rollback)
}

async function rollback(
  name: string,
  version: bigint | undefined,
  options: RollbackOptions,
  command: Command,
): Promise<void> {
  await withConfig(name, options, command, async config => {
    await reportStored(name, await config.rollback(version, { signal: interruptSignal() }), options)
  })
}
