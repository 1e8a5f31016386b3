import { Command, Option } from 'commander'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { interruptSignal } from '../../interrupt.ts'
import { addJobOptions, jobOptionsOf, type JobValues } from '../../input/job-values.ts'
import {
  maxTaskHeapOption,
  nodesOption,
  slotsOption,
  threadsOption,
  verboseLogger,
} from '../../input/options.ts'
import { checkName } from '../../input/znode-path.ts'
import { addInputOptions, type InputValues } from '../../input/inputs.ts'

interface RunOptions extends ConnectionValues, InputValues, JobValues {
  readonly cluster?: string
  readonly wait?: true
  readonly nodes: number
  readonly slots?: number
  readonly threads?: number
  readonly maxTaskHeap?: number
  readonly unordered?: true
  readonly envelope?: true
  readonly output?: string
  readonly detach?: true
  readonly jobId?: string
}

/** `conclave run`: one job, from its inputs to its results. */
export function runCommand(): Command {
  const command = addConnectionOptions(new Command('run'), {
    servers: 'the servers of a running cluster',
    otherwise: 'start a local cluster for this job',
  })
    .description('run an exported function once per input, in parallel, and write the results as NDJSON')
    .argument('<task>', "a function in a JavaScript or TypeScript file, such as './tasks.js#countWords'")
  addInputOptions(command)
    .option('-o, --output <file>', 'the file to write results to (default: standard output)')
    .option('--unordered', 'write results as they arrive, instead of in input order')
    .option(
      '--envelope',
      'write {"index", "file", "value" or "error", "attempt", "worker", "codeVersion"} for each task, including failed tasks',
    )
  return addJobOptions(command)
    .addOption(
      new Option('--cluster <name>', "the name of that cluster (default: 'default')").argParser(checkName),
    )
    .option('--wait', 'wait for nodes if that cluster has none, or does not exist yet')
    .option('--detach', "with --connect: print the job ID and exit; read the results with 'conclave jobs'")
    .addOption(
      new Option(
        '--job-id <name>',
        'with --detach: a custom job ID; nothing is submitted if the job already exists',
      ).argParser(checkName),
    )
    .addOption(nodesOption())
    .addOption(slotsOption())
    .addOption(threadsOption())
    .addOption(maxTaskHeapOption())
    .addHelpText(
      'after',
      `
Examples:
  $ conclave run ./tasks.js#countWords --input 'docs/**/*.md'
  $ seq 1 1000 | conclave run ./tasks.ts#square --output squares.ndjson
  $ conclave run ./tasks.js#download --format lines < urls.txt
  $ conclave run ./tasks.js#sendInvoice --from customers.csv
  $ conclave run tasks#countWords --input 'docs/**/*.md' --connect zk1:2181,zk2:2181/app --cluster words`,
    )
    .action(run)
}

async function run(task: string, options: RunOptions, command: Command): Promise<void> {
  const { runJob } = await import('./run-job.ts')
  const connection = connectionOf(options)
  await runJob({
    ...options,
    connection,
    task,
    maxTaskHeapMb: options.maxTaskHeap,
    job: { ...jobOptionsOf(options), jobId: options.jobId },
    ...verboseLogger(command),
    signal: interruptSignal(),
  })
}
