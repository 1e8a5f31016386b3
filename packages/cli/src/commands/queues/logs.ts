import type { Command } from 'commander'
import { fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { describeEvent } from '../../terminal/describe-event.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { jsonLine } from '../../terminal/output.ts'
import { idArgument, part, taskOf, type PartValues } from './part.ts'

interface LogsValues extends PartValues {
  readonly follow?: true
}

export function logsCommand(): Command {
  return part('logs', "show a task's logs and output; logs of failed attempts are persisted", 'lines of JSON')
    .addArgument(idArgument())
    .option('-f, --follow', 'keep streaming until the task finishes')
    .action(logs)
}

async function logs(id: string, options: LogsValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, interrupted) => {
    const task = await taskOf(cluster, id, interrupted)
    await fromLeader(cluster, task.info({ signal: interrupted }), interrupted)
    const output = await LineWriter.open(undefined)
    const signal = AbortSignal.any([interrupted, output.failed])
    for await (const event of task.events({ follow: options.follow === true, signal }))
      await output.write(options.json === true ? jsonLine(event) : describeEvent(event, 'attempt'))
    await output.end()
  })
}
