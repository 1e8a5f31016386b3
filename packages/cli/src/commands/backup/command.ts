import { Command } from 'commander'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption, valuesFolderOption } from '../../input/options.ts'
import { describeBackup, warnOfGaps } from '../../terminal/describe-backup.ts'
import { say, toJson } from '../../terminal/output.ts'

interface BackupValues extends ClusterValues {
  readonly valuesFolder?: string
  readonly allowMissingValues?: true
  readonly allowIncomplete?: true
  readonly json?: true
}

/** `conclave backup`: saves one cluster in a file. */
export function backupCommand(): Command {
  return addConnectionOptions(new Command('backup'))
    .description("back up a running cluster's queues, jobs, schedules and large values to a file")
    .argument('<file>', 'the file to write; an existing file is overwritten only if it is a backup')
    .addOption(clusterOption())
    .addOption(valuesFolderOption())
    .option('--allow-missing-values', 'succeed even if some large values are missing')
    .option(
      '--allow-incomplete',
      'save what is left of a damaged cluster; never overwrites a complete backup',
    )
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExample:\n  $ conclave backup shop.backup --connect zk1:2181,zk2:2181 --cluster shop',
    )
    .action(backUp)
}

async function backUp(file: string, options: BackupValues, command: Command): Promise<void> {
  const { valuesFolder, allowMissingValues, allowIncomplete } = options
  await withCluster(options, command, async (cluster, signal) => {
    const info = await cluster.backup(file, { valuesFolder, allowMissingValues, allowIncomplete, signal })
    warnOfGaps(info)
    if (options.json === true) process.stdout.write(`${toJson(info)}\n`)
    else say(`Saved ${describeBackup(info)}.`)
  })
}
