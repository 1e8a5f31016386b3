import type { Cluster, QueuedTask } from '@conclave/cluster'
import { orAborted } from '@conclave/core'
import type { QueuedTaskResult } from '@conclave/gateway'
import { Option, type Command } from 'commander'
import { explainWait } from '../../connecting/explain-wait.ts'
import { queuesIfServed, whyNoAnswer } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { Exit, ExitCode } from '../../exit.ts'
import { positiveDuration } from '../../input/quantities.ts'
import { detailsOf, headlineOf } from '../../terminal/describe-error.ts'
import { describeWait, stallsOf } from '../../terminal/describe-queue.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, sayAt } from '../../terminal/output.ts'
import { idArgument, part, taskOf, type PartValues } from './part.ts'

/** The leader needs about this long after an add to notice that no node can run the task. */
const STALL_MS = 2_000

interface ResultsOptions {
  readonly cluster: Cluster
  readonly signal: AbortSignal
  readonly json?: true
  readonly timeoutMs?: number | undefined
}

export function resultCommand(): Command {
  return part('result', 'wait for a task to finish and print its result as JSON')
    .addArgument(idArgument())
    .addOption(
      new Option(
        '--timeout <duration>',
        'give up after this long and exit with code 124 (default: never)',
      ).argParser(positiveDuration),
    )
    .action((id: string, options: PartValues & { readonly timeout?: number }, command: Command) =>
      withCluster(options, command, async (cluster, signal) =>
        printResults([await taskOf(cluster, id, signal)], {
          ...options,
          cluster,
          signal,
          timeoutMs: options.timeout,
        }),
      ),
    )
}

/** Prints the results in the order of the tasks. Throws `Exit` unless all of the tasks succeed. */
export async function printResults(tasks: readonly QueuedTask[], options: ResultsOptions): Promise<void> {
  const { signal, json, timeoutMs } = options
  const { taskResultOf } = await import('@conclave/gateway')
  // An outcome could expire while the command waits for an earlier task.
  const results = tasks.map(task => taskResultOf(task, { timeoutMs }))
  for (const result of results) result.catch(() => {})
  const output = await LineWriter.open(undefined)
  let next = 0
  let exitCode: number = ExitCode.ok
  const printAll = async (): Promise<void> => {
    for (; next < results.length; next++) {
      const result = await orAborted(results[next]!, signal)
      if (json === true) await output.write(jsonLine(result))
      else if (result.status === 'succeeded') await output.write(jsonLine(result.value))
      else reportEnd(result)
      if (result.status !== 'succeeded')
        exitCode = result.status === 'pending' ? ExitCode.notInTime : ExitCode.failure
    }
  }
  try {
    await explainWait(printAll(), () => whyWaiting(tasks[next]!, options), { patienceMs: STALL_MS })
  } finally {
    await output.end()
  }
  if (exitCode !== ExitCode.ok) throw new Exit(exitCode)
}

function reportEnd({ id, status, error }: QueuedTaskResult): void {
  if (error === undefined)
    return sayAt('error', `Task ${id} ${status === 'pending' ? 'has not ended yet' : 'was cancelled'}.`)
  for (const line of [`Task ${id} has failed: ${headlineOf(error)}`, ...detailsOf(error)])
    sayAt('error', line)
}

async function whyWaiting(task: QueuedTask, { cluster, signal }: ResultsOptions): Promise<string> {
  const queues = await queuesIfServed(cluster, signal)
  if (queues === null)
    return (await whyNoAnswer(cluster, signal)) ?? `the cluster has no leader that could run task ${task.id}`
  const { queue: name, state, waits } = await task.info({ signal })
  const queue = queues.find(each => each.name === name)
  const wait = waits?.find(({ reason }) => reason !== 'turn')
  const obstacle =
    queue?.settings.isPaused === true
      ? 'its queue is paused'
      : wait
        ? describeWait(wait)
        : queue && stallsOf(queue)[0]
  return `task ${task.id} is ${state}${state === 'waiting' && obstacle !== undefined ? `, and ${obstacle}` : ''}`
}
