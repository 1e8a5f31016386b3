import type { Cluster, PartlyAddedError, QueuedTask, ValueEncoding } from '@conclave/cluster'
import { codeOf, ConclaveError } from '@conclave/core'
import { Option, type Command } from 'commander'
import { count } from '@conclave/host/base/wording'
import { warnOfOtherCode } from '../../connecting/compare-code.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { taskNameOf } from '../../input/task-modules.ts'
import { interruptSignal } from '../../interrupt.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { addNewTaskOptions, readNewTasks, type NewTaskValues } from './new-tasks.ts'
import { part, queueArgument, type PartValues } from './part.ts'
import { printResults } from './result.ts'

interface AddValues extends PartValues, NewTaskValues {
  readonly encoding?: ValueEncoding
  readonly wait?: true
}

export function addCommand(): Command {
  const command = part('add', 'add one or more tasks and print their IDs', 'lines of JSON')
    .addArgument(queueArgument())
    .argument('<task>', "the task, such as 'deliver' or 'webhooks#deliver'")
    .option('--wait', 'wait for the tasks and print their results instead, in input order')
  return addNewTaskOptions(command)
    .addOption(
      new Option(
        '--encoding <name>',
        "use 'rich' to let tasks return dates, binary data and other non-JSON values",
      ).choices(['json', 'rich']),
    )
    .addHelpText(
      'after',
      `
Examples:
  $ conclave queues add mail welcome --input '{"user": 7}' --delay 1d --dedup-key welcome-7
  $ conclave queues add invoices send --from customers.csv --order-key-field customer
  $ seq 1 100 | conclave queues add numbers square --wait`,
    )
    .action((queue: string, task: string) => add(queue, task, command))
}

async function add(queue: string, task: string, command: Command): Promise<void> {
  const options = command.opts<AddValues>()
  const tasks = await readNewTasks(taskNameOf(task), options, interruptSignal())
  await withCluster(options, command, async (cluster: Cluster, signal) => {
    await warnOfOtherCode(cluster, task, signal)
    const added = await cluster
      .queue(queue)
      .addMany(tasks, { encoding: options.encoding, signal })
      .catch(async (error: unknown) => {
        if (codeOf(error) === 'PARTLY_ADDED') await printIds((error as PartlyAddedError).added, options)
        throw inUsersWords(error)
      })
    const duplicates = added.filter(({ isDuplicate }) => isDuplicate).length
    const skipped = duplicates === 0 ? '' : `, and dropped ${count(duplicates, 'duplicate')}`
    const summary = `Added ${count(added.length - duplicates, 'task')} to ${queue}${skipped}.`
    if (options.wait === true) return printResults(added, { ...options, cluster, signal })
    await printIds(added, options)
    if (options.json !== true) say(summary)
  })
}

async function printIds(tasks: readonly QueuedTask[], { json }: PartValues): Promise<void> {
  const output = await LineWriter.open(undefined)
  for (const task of tasks) await output.write(json === true ? jsonLine(task) : task.id)
  await output.end()
}

/** The library counts the tasks from 0, and names its method. */
function inUsersWords(error: unknown): unknown {
  if (error instanceof ConclaveError)
    error.message = error.message.replace(
      /^task (\d+) of addMany/,
      (_, index) => `input ${Number(index) + 1}`,
    )
  return error
}
