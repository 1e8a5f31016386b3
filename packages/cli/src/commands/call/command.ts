import { Command, Option } from 'commander'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { parseInput } from '../../input/json-option.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { clusterOption } from '../../input/options.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { warnOfOtherCode } from '../../connecting/compare-code.ts'
import { taskNameOf } from '../../input/task-modules.ts'
import { jsonLine } from '../../terminal/output.ts'
import { positiveDuration, wholeNumber } from '../../input/quantities.ts'

interface CallValues extends ClusterValues {
  readonly input: string
  readonly timeout?: number
  readonly attempts?: number
  readonly durable?: true
}

/** `conclave call`: runs one task immediately. */
export function callCommand(): Command {
  return addConnectionOptions(new Command('call'))
    .description('run one task immediately and print its result as JSON')
    .argument('<task>', "the task, such as 'thumbnail', 'images#thumbnail' or './images.js#thumbnail'")
    .option('-i, --input <json>', 'the task input', 'null')
    .addOption(clusterOption())
    .addOption(
      new Option('--timeout <duration>', 'how long to wait for the result (default: 30s)').argParser(
        positiveDuration,
      ),
    )
    .addOption(
      new Option(
        '--attempts <count>',
        'maximum number of nodes to try if nodes die during the call (default: 3)',
      ).argParser(wholeNumber(1)),
    )
    .option('--durable', 'persist the call and its result on the servers, so that they survive crashes')
    .addHelpText('after', `\nExample:\n  $ conclave call countWords --input '"README.md"' --cluster words`)
    .action(call)
}

async function call(task: string, options: CallValues, command: Command): Promise<void> {
  const { timeout: timeoutMs, attempts, durable } = options
  const input = parseInput(options.input)
  await withCluster(options, command, async (cluster, signal) => {
    await warnOfOtherCode(cluster, task, signal)
    const value: unknown = await cluster.call(taskNameOf(task), input, {
      timeoutMs,
      attempts,
      durable,
      signal,
    })
    const out = await LineWriter.open(undefined)
    await out.write(jsonLine(value))
    await out.end()
  })
}
