import { Command } from 'commander'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'
import type { StatusOptions } from './show-status.ts'

/** `conclave status`: what a cluster is doing. */
export function statusCommand(): Command {
  return addConnectionOptions(new Command('status'))
    .description("show a cluster's problems, replicas, leaders, jobs and queues")
    .addOption(clusterOption())
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      '\nOn a terminal, the verdict comes first, and then a table of the replicas. A pipe gets plain lines with IDs.\n\nExample:\n  $ conclave status --connect zk1:2181,zk2:2181 --cluster words',
    )
    .action(status)
}

async function status(options: StatusOptions, command: Command): Promise<void> {
  const { showStatus } = await import('./show-status.ts')
  await showStatus(options, command)
}
