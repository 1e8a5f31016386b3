import type { QueueFailure } from '@conclave/cluster'
import type { Command } from 'commander'
import { fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { detailsOf, headlineOf } from '../../terminal/describe-error.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, say, warn } from '../../terminal/output.ts'
import { joinShown, paint, shown, type Shown } from '../../terminal/shown.ts'
import { part, queueArgument, type PartValues } from './part.ts'
import { exactDuration, timeOf } from './text.ts'

export function failuresCommand(): Command {
  return part(
    'failures',
    'stream failed attempts from one queue or all queues, until Ctrl-C',
    'lines of JSON',
  )
    .addArgument(queueArgument().argOptional())
    .action(follow)
}

async function follow(name: string | undefined, options: PartValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, interrupted) => {
    const output = await LineWriter.open(undefined)
    const signal = AbortSignal.any([interrupted, output.failed])
    const failures = (name === undefined ? cluster.queues : cluster.queue(name)).failures({ signal })
    // The leader answers after it has noted the follower.
    const asked = cluster.queue(name ?? 'any').stats({ signal, timeoutMs: Infinity })
    const { added } = await fromLeader(cluster, asked, signal)
    if (name !== undefined && added === 0) warn(`the queue '${name}' has had no task yet.`)
    say(`Following the failures of ${name ?? 'all queues'}. Ctrl-C ends this.`)
    for await (const failure of failures)
      await output.write(options.json === true ? jsonLine(failure) : describe(failure))
    await output.end()
  })
}

function describe({ id, queue, task, attempt, atMs, error, retryAtMs }: QueueFailure): Shown {
  const next =
    retryAtMs === undefined
      ? paint('failed for good', 'bad')
      : paint(`again in ${exactDuration(retryAtMs - atMs)}`, 'warning')
  const line = shown`${timeOf(atMs)}  ${queue}  ${id}  ${task}  attempt ${attempt}, ${next}  ${headlineOf(error)}`
  return joinShown([line, ...detailsOf(error)], '\n')
}
