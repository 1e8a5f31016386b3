import type { Cluster, QueuedTask } from '@conclave/cluster'
import { Argument, Command, InvalidArgumentError } from 'commander'
import type { ClusterValues } from '../../connecting/with-cluster.ts'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { clusterOption } from '../../input/options.ts'

/** The options of every part of `conclave queues`. */
export interface PartValues extends ClusterValues {
  readonly json?: true
}

export function part(name: string, description: string, json: 'JSON' | 'lines of JSON' = 'JSON'): Command {
  return addConnectionOptions(new Command(name))
    .description(description)
    .addOption(clusterOption())
    .option('--json', `print ${json}`)
}

export function queueArgument(): Argument {
  return new Argument('<queue>', 'the queue name').argParser(queueName)
}

export function idArgument(): Argument {
  return new Argument('<id>', 'a task ID such as 12-345, or QUEUE/CUSTOM-ID').argParser(taskId)
}

/** Refuses the usual mistakes before the command connects. The cluster has the complete rule. */
export function queueName(text: string): string {
  if (text !== '' && !text.includes('/')) return text
  throw new InvalidArgumentError("It must be the name of a queue, without '/'.")
}

export function taskId(text: string): string {
  if (/^(\d+-\d+|[^/]+\/.+)$/s.test(text)) return text
  throw new InvalidArgumentError(
    'It must be the id of a task, such as 12-345, or a queue and an own id, such as orders/order-17.',
  )
}

/** Throws `TaskNotFoundError` if the cluster has no queues, because asking for the task would create their znodes. */
export async function taskOf(cluster: Cluster, id: string, signal: AbortSignal): Promise<QueuedTask> {
  if (await cluster.queues.exist({ signal })) return cluster.task(id)
  const { TaskNotFoundError } = await import('@conclave/cluster')
  throw new TaskNotFoundError(id, `there is no task '${id}': the cluster has no queues`)
}
