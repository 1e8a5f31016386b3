import type { FailureGroup } from '@conclave/cluster'
import { Option, type Command } from 'commander'
import { existingQueue } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'
import { addFilterOptions, filterOf, hasFilter, type FilterValues } from './filter.ts'
import { part, queueArgument, type PartValues } from './part.ts'
import { timeOf } from './text.ts'

const NOUNS = { dead: 'dead letters', delayed: 'tasks in their backoff', failed: 'failed tasks' } as const

interface ErrorsValues extends PartValues, FilterValues {
  readonly state: keyof typeof NOUNS
}

const COLUMNS: readonly Column<FailureGroup>[] = [
  { title: 'COUNT', isNumber: true, text: ({ count }) => count.toLocaleString('en') },
  { title: 'TASK', text: ({ task }) => task },
  { title: 'FIRST', text: ({ firstAtMs }) => timeOf(firstAtMs) },
  { title: 'LAST', text: ({ lastAtMs }) => timeOf(lastAtMs) },
  { title: 'LAST ID', text: ({ lastId }) => lastId },
  { title: 'ERROR PATTERN', text: ({ errorPattern }) => errorPattern },
]

export function errorsCommand(): Command {
  return addFilterOptions(part('errors', "group a queue's dead letters by task and error"))
    .addArgument(queueArgument())
    .addOption(
      new Option('--state <state>', 'which tasks to group; delayed tasks are those waiting for a retry')
        .choices(Object.keys(NOUNS))
        .default('dead'),
    )
    .action((name: string, options: ErrorsValues, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const { state } = options
        await existingQueue(cluster, name, signal)
        const groups = await cluster.queue(name).failureGroups({ ...filterOf(options), state, signal })
        const whenEmpty = `Queue ${name} has no ${NOUNS[state]}${hasFilter(options) ? ' that match' : ''}.`
        await printRows(COLUMNS, groups, { ...options, whenEmpty })
      }),
    )
}
