import type { QueueEvent, TaskProgress } from '@conclave/cluster'
import type { Command } from 'commander'
import { fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine, say, warn } from '../../terminal/output.ts'
import { shown, type Shown } from '../../terminal/shown.ts'
import { part, queueArgument, type PartValues } from './part.ts'
import { briefValue, timeOf } from './text.ts'

interface EventsValues extends PartValues {
  readonly results?: true
  readonly progress?: true
}

export function eventsCommand(): Command {
  return part('events', "stream a queue's task events until Ctrl-C", 'lines of JSON')
    .addArgument(queueArgument())
    .option('--results', 'include task results')
    .option('--progress', 'include progress updates from running tasks')
    .action(follow)
}

async function follow(name: string, options: EventsValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, interrupted) => {
    const { withPlainResults } = await import('@conclave/gateway')
    const output = await LineWriter.open(undefined)
    const signal = AbortSignal.any([interrupted, output.failed])
    const queue = cluster.queue(name)
    const events = queue.events({ results: options.results, progress: options.progress, signal })
    // The leader answers after it has begun to keep the changes.
    const { added } = await fromLeader(cluster, queue.stats({ signal, timeoutMs: Infinity }), signal)
    if (added === 0) warn(`the queue '${name}' has had no task yet.`)
    say(`Following the tasks of ${name}. Ctrl-C ends this.`)
    for await (const event of withPlainResults(events))
      await output.write(options.json === true ? jsonLine(event) : describe(event))
    await output.end()
  })
}

function describe(event: QueueEvent | TaskProgress): Shown | string {
  if (event.type === 'missed') return '(some changes may be missing here)'
  const value =
    event.type === 'progress'
      ? briefValue(event.progress)
      : briefValue(event.result, undefined, event.resultBytes)
  const details = [event.ownId, value].map(text => (text ? `  ${text}` : '')).join('')
  return shown`${timeOf(event.atMs)}  ${event.id}  ${event.task}  ${event.type}${details}`
}
