import type { Command } from 'commander'
import { fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { print } from '../../terminal/line-writer.ts'
import { jsonLine } from '../../terminal/output.ts'
import { idArgument, part, taskOf, type PartValues } from './part.ts'

export function inputCommand(): Command {
  return part('input', "print a task's full input as JSON")
    .addArgument(idArgument())
    .action((id: string, options: PartValues, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const { toPlainData } = await import('@conclave/cluster')
        const task = await taskOf(cluster, id, signal)
        const input = toPlainData(await fromLeader(cluster, task.input({ signal }), signal)) ?? null
        await print(jsonLine(options.json === true ? { id, input } : input))
      }),
    )
}
