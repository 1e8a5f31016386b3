import { Command, Option } from 'commander'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import { duration } from '../../input/quantities.ts'
import { say } from '../../terminal/output.ts'

interface RestartValues extends ClusterValues {
  readonly name?: string
  readonly trial?: number
}

/** `conclave restart`: a rolling restart of a program that `conclave up` runs. */
export function restartCommand(): Command {
  return addConnectionOptions(new Command('restart'))
    .description("replace the copies of 'conclave up' one at a time, and stop at a version that fails")
    .argument('[host]', 'the name of a host, or the id of an agent (default: all)')
    .option('--name <program>', 'the program to restart (default: the agents without a name)')
    .addOption(clusterOption())
    .addOption(
      new Option('--trial <duration>', 'how long each new copy must stay healthy (default: 2s)').argParser(
        duration,
      ),
    )
    .addHelpText(
      'after',
      `
Put the new files on each host first. Ctrl-C stops the restart, and the remaining copies keep running.

Examples:
  $ conclave restart --name web
  $ conclave restart --connect zk1:2181,zk2:2181 --cluster shop`,
    )
    .action(restart)
}

async function restart(host: string | undefined, options: RestartValues, command: Command): Promise<void> {
  const { checkProgramName } = await import('@conclave/cluster')
  checkProgramName(options.name)
  await withCluster(options, command, async (cluster, signal) => {
    const onHost = (name: string): void => say(`Replacing the copies on ${name}`)
    await cluster.restart({ name: options.name, host, trialMs: options.trial, onHost, signal })
    say('All copies are replaced, and healthy.')
  })
}
