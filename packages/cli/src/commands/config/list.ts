import type { ListedConfig } from '@conclave/recipes'
import { Command } from 'commander'
import { addConnectionOptions, type ConnectionValues } from '../../input/connection-options.ts'
import { hex } from '../../terminal/output.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'
import { withServers } from '../../connecting/with-servers.ts'
import { reportRejections } from './report-rejections.ts'

interface ListOptions extends ConnectionValues {
  readonly json?: true
}

const COLUMNS: readonly Column<ListedConfig>[] = [
  { title: 'CONFIGURATION', text: ({ name }) => name },
  { title: 'VERSION', text: ({ version }) => hex(version) },
  { title: 'CHANGED', text: ({ timeMs }) => new Date(timeMs).toISOString() },
]

/** `conclave config list`: the names of all configurations. */
export function listCommand(): Command {
  return addConnectionOptions(new Command('list'))
    .description('list the configurations, with their versions')
    .option('--json', 'print JSON')
    .action(list)
}

async function list(options: ListOptions, command: Command): Promise<void> {
  const { listConfigs, withRejections } = await import('@conclave/recipes')
  await withServers(options, command, async zk => {
    const configs = await withRejections(zk, (await listConfigs(zk)).configs)
    await printRows(COLUMNS, configs, {
      ...options,
      whenEmpty: "There is no configuration: 'conclave config set' creates one.",
    })
    if (options.json !== true)
      for (const { name, rejections } of configs) await reportRejections(zk, name, rejections)
  })
}
