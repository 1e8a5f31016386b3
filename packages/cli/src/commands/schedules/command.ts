import { toPlainData, type ScheduleInfo, type Schedules } from '@conclave/cluster'
import { Command, Option } from 'commander'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { parseInput } from '../../input/json-option.ts'
import { addJobOptions, jobOptionsOf, type JobValues } from '../../input/job-values.ts'
import { clusterOption } from '../../input/options.ts'
import { queueName, taskKey } from '../../input/queue-names.ts'
import { print } from '../../terminal/line-writer.ts'
import { say } from '../../terminal/output.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'
import { expiry, longDuration, wholeNumber } from '../../input/quantities.ts'

interface ListValues extends ClusterValues {
  readonly json?: true
}

interface SetValues extends ClusterValues, JobValues {
  readonly input: string
  readonly timeZone?: string
  readonly maxMissed: number
  readonly queue?: string
  readonly key?: string
  readonly orderKey?: string
  readonly dedupKey?: string
  readonly maxLosses?: number
  readonly deadLetterTime?: number
  readonly expiresIn?: number
}

const COLUMNS: readonly Column<ScheduleInfo>[] = [
  { title: 'SCHEDULE', text: ({ name }) => name },
  { title: 'TIMES', text: ({ times }) => times },
  { title: 'TIME ZONE', text: ({ timeZone }) => timeZone },
  { title: 'TASK', text: ({ task }) => task },
  {
    title: 'NEXT',
    text: ({ next, isPaused }) => (isPaused ? 'paused' : (next ?? 'never')),
    tone: ({ isPaused }) => (isPaused ? 'warning' : undefined),
  },
  { title: 'LAST JOB', text: ({ lastJobId = '' }) => lastJobId },
]

/** The list has these columns only if a schedule adds to a queue. */
const QUEUE_COLUMNS: readonly Column<ScheduleInfo>[] = [
  { title: 'QUEUE', text: ({ queue = '' }) => queue },
  { title: 'LAST TASK', text: ({ lastTaskId = '' }) => lastTaskId },
]

/** `conclave schedules`: tasks that a cluster runs at certain times. */
export function schedulesCommand(): Command {
  const part = (name: string, description: string): Command =>
    addConnectionOptions(new Command(name)).description(description).addOption(clusterOption())
  const change = (name: 'pause' | 'resume' | 'remove', description: string, end: string): Command =>
    part(name, description)
      .argument('<schedule>')
      .action(async (schedule: string, options: ClusterValues, command: Command) => {
        await withSchedules(options, command, schedules => schedules[name](schedule))
        say(`Schedule ${schedule} is ${end}.`)
      })
  return new Command('schedules')
    .description('create, list, pause and remove cron schedules for tasks')
    .addCommand(part('list', 'list the schedules').option('--json', 'print JSON').action(list))
    .addCommand(
      addJobOptions(part('set', 'create or replace a schedule'))
        .argument('<schedule>', 'its name')
        .argument('<times>', 'a cron expression: minute, hour, day of the month, month, day of the week')
        .argument('<task>', 'the task name')
        .option('-i, --input <json>', 'the task input', 'null')
        .option('--time-zone <name>', "a time zone such as Europe/Berlin (default: this machine's)")
        .addOption(
          new Option('--max-missed <count>', 'how many of the most recent missed runs to catch up on')
            .default(1)
            .argParser(wholeNumber(0)),
        )
        .option('--queue <name>', 'add a task to this queue for each run (default: submit a job)', queueName)
        .option(
          '--key <key>',
          'with --queue: the tenant or group that the task belongs to, for fair scheduling',
          taskKey,
        )
        .option('--order-key <key>', 'with --queue: the tasks with this key run one at a time', taskKey)
        .option('--dedup-key <key>', 'with --queue: skip the run if an unfinished task has this key', taskKey)
        .option(
          '--max-losses <count>',
          'with --queue: how many times the task can lose its worker without using an attempt (default: 0)',
          wholeNumber(0),
        )
        .option(
          '--dead-letter-time <duration>',
          "with --queue: how long to keep the task as a dead letter (default: the queue's setting)",
          text => longDuration(text),
        )
        .option(
          '--expires-in <duration>',
          'with --queue: expire the task this long after it is added',
          expiry,
        )
        .action(set),
    )
    .addCommand(
      part('run-now', 'trigger an extra run now, and print its task or job ID')
        .argument('<schedule>')
        .action(runNow),
    )
    .addCommand(change('pause', 'pause a schedule', 'paused'))
    .addCommand(change('resume', 'resume a schedule from its next scheduled time', 'active'))
    .addCommand(change('remove', 'remove a schedule', 'removed'))
    .addHelpText(
      'after',
      "\nTo schedule any program without a cluster, see 'conclave schedule'.\n\nExample:\n  $ conclave schedules set nightly '0 3 * * *' backup --cluster words",
    )
}

async function withSchedules(
  options: ClusterValues,
  command: Command,
  work: (schedules: Schedules) => Promise<void>,
): Promise<void> {
  await withCluster(options, command, cluster => work(cluster.schedules))
}

async function list(options: ListValues, command: Command): Promise<void> {
  await withSchedules(options, command, async schedules => {
    const whenEmpty = "The cluster has no schedules: 'conclave schedules set' creates one."
    const rows = (await schedules.list()).map(each => ({ ...each, input: toPlainData(each.input) }))
    const hasQueues = rows.some(({ queue }) => queue !== undefined)
    await printRows(hasQueues ? [...COLUMNS, ...QUEUE_COLUMNS] : COLUMNS, rows, { ...options, whenEmpty })
  })
}

async function runNow(name: string, options: ClusterValues, command: Command): Promise<void> {
  await withSchedules(options, command, async schedules => {
    const { taskId, jobId } = await schedules.runNow(name)
    await print(taskId ?? jobId!)
  })
}

async function set(
  name: string,
  times: string,
  task: string,
  options: SetValues,
  command: Command,
): Promise<void> {
  const { timeZone, maxMissed, queue, key, orderKey, dedupKey } = options
  const input = parseInput(options.input)
  const job = jobOptionsOf(options)
  // Refuse a wrong expression before connecting.
  const { cron } = await import('@conclave/host/connect/cron')
  cron(times, { timeZone })
  await withSchedules(options, command, async schedules => {
    await schedules.set(name, {
      ...job,
      times,
      timeZone,
      task,
      input,
      maxMissed,
      queue,
      key,
      orderKey,
      dedupKey,
      maxLosses: options.maxLosses,
      deadLetterMs: options.deadLetterTime,
      expiresInMs: options.expiresIn,
    })
    const { next } = (await schedules.list({ prefix: name, limit: 1 })).find(each => each.name === name) ?? {}
    say(`Schedule ${name} runs next at ${next}.`)
  })
}
