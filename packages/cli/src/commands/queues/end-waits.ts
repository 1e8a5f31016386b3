import type { Command } from 'commander'
import { count } from '@conclave/host/base/wording'
import { existingQueue, fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { taskKey } from '../../input/queue-names.ts'
import { describeWait } from '../../terminal/describe-queue.ts'
import { print } from '../../terminal/line-writer.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { part, queueArgument, type PartValues } from './part.ts'

interface EndWaitsValues extends PartValues {
  readonly key?: string
}

export function endWaitsCommand(): Command {
  return part('end-waits', 'clear the waits caused by a RetryLaterError, for example after an HTTP 429')
    .addArgument(queueArgument())
    .option('--key <key>', "clear only this key's waits", taskKey)
    .action((name: string, options: EndWaitsValues, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        await existingQueue(cluster, name, signal)
        const released = await fromLeader(
          cluster,
          cluster.queue(name).endWaits({ key: options.key, signal }),
          signal,
        )
        if (options.json === true) return print(jsonLine({ count: released }))
        say(
          `Ended the waits after a RetryLaterError in ${name}, and released ${count(released, 'delayed task')}.`,
        )
        const { waits = [] } = await existingQueue(cluster, name, signal)
        for (const wait of waits) say(`Queue ${name} still waits: ${describeWait(wait)}`)
      }),
    )
}
