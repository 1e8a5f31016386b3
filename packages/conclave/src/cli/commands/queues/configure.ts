import type { QueueChanges, RateLimit } from '@conclave/cluster'
import { UsageError } from '@conclave/core'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { queuesIfServed } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { adderOf } from '../../input/job-values.ts'
import { list, longDuration, positiveDuration, rate, size, wholeNumber } from '../../input/quantities.ts'
import { taskNameOf } from '../../input/task-modules.ts'
import { print } from '../../terminal/line-writer.ts'
import { jsonLine, say, warn } from '../../terminal/output.ts'
import { part, queueArgument, queueName, type PartValues } from './part.ts'

interface ConfigureValues extends PartValues {
  readonly concurrency?: number
  readonly rate?: RateLimit
  readonly keyConcurrency?: number
  readonly keyRate?: RateLimit
  readonly lease?: number
  readonly maxSize?: number
  readonly retention?: number
  readonly deadLetterTime?: number
  readonly maxOutcomes?: number
  readonly maxDeadLetters?: number
  readonly keepDetails?: true
  readonly namesTakeTurns?: true
  readonly failureTask?: string
  readonly failureQueue?: string
  readonly reset?: readonly Flag[]
}

const SETTINGS = {
  concurrency: 'concurrency',
  rate: 'rateLimit',
  'key-concurrency': 'keyConcurrency',
  'key-rate': 'keyRateLimit',
  lease: 'leaseMs',
  'max-size': 'maxBytes',
  retention: 'retentionMs',
  'dead-letter-time': 'deadLetterMs',
  'max-outcomes': 'maxOutcomes',
  'max-dead-letters': 'maxDeadLetters',
  'keep-details': 'keepDetails',
  'names-take-turns': 'namesTakeTurns',
  'failure-task': 'failureTask',
} as const satisfies Record<string, keyof QueueChanges>

type Flag = keyof typeof SETTINGS

export function configureCommand(): Command {
  const command = part('configure', 'change the limits of a queue for the whole cluster').addArgument(
    queueArgument(),
  )
  const add = adderOf(command)
  add('--concurrency <count>', 'how many tasks run at a time', wholeNumber(1))
  add('--rate <count/period>', "how many tasks start in a period: '10/s', '100/5min'", rate)
  add('--key-concurrency <count>', 'how many tasks with the same key run at a time', wholeNumber(1))
  add('--key-rate <count/period>', 'how many tasks with the same key start in a period', rate)
  add(
    '--lease <duration>',
    "how long an absent worker of a hub keeps the running tasks, up to the hub's --worker-timeout",
    positiveDuration,
  )
  add(
    '--max-size <size>',
    'the queue is full at this size of its tasks and dead letters (at first: 256MB)',
    size,
  )
  add(
    '--retention <duration>',
    'how long the outcome of a task can be read; 0 keeps none (at first: 1h)',
    retention,
  )
  add('--dead-letter-time <duration>', 'how long a dead letter stays; 0 keeps none (at first: 14d)', text =>
    longDuration(text),
  )
  add('--max-outcomes <count>', 'keep only this many outcomes, the newest', wholeNumber(1))
  add('--max-dead-letters <count>', 'keep only this many dead letters, the newest', wholeNumber(1))
  add('--failure-task <task>', 'add this task when a task fails for good, with its id and error', taskName)
  add('--failure-queue <queue>', 'the queue of the --failure-task (default: this queue)', queueName)
  return command
    .option('--keep-details', 'also keep the inputs, workers and logs of tasks that succeed')
    .option('--names-take-turns', 'let task names take turns, instead of keeping the order of the adds')
    .addOption(
      new Option('--reset <settings>', 'restore the defaults of these settings; may be repeated')
        .choices(Object.keys(SETTINGS))
        .argParser(flags),
    )
    .addHelpText(
      'after',
      '\nExample:\n  $ conclave queues configure webhooks --key-rate 10/s --reset concurrency',
    )
    .action((name: string, options: ConfigureValues) =>
      change(name, { changes: changesOf(options), done: 'has its new settings' }, command),
    )
}

export function pauseCommand(verb: 'pause' | 'resume'): Command {
  const isPaused = verb === 'pause'
  return part(
    verb,
    isPaused ? 'start no further tasks; running ones finish, and adding works' : 'end a pause',
  )
    .addArgument(queueArgument())
    .action((name: string, _options: PartValues, command: Command) =>
      change(name, { changes: { isPaused }, done: isPaused ? 'is paused' : 'goes on' }, command),
    )
}

export function retention(text: string): number {
  const valueMs = longDuration(text)
  if (valueMs === 0 || valueMs >= 1_000) return valueMs
  throw new InvalidArgumentError('It must be at least 1s, or 0.')
}

function taskName(text: string): string {
  if (text !== '') return taskNameOf(text)
  throw new InvalidArgumentError('It must not be empty.')
}

function flags(text: string, earlier?: readonly string[]): readonly string[] {
  const names = list(text, earlier)
  if (names.length > 0 && names.every(name => Object.hasOwn(SETTINGS, name))) return names
  throw new InvalidArgumentError(`It must name some of ${Object.keys(SETTINGS).join(', ')}.`)
}

function changesOf(values: ConfigureValues): QueueChanges {
  const { failureTask: task, failureQueue: queue } = values
  if (task === undefined && queue !== undefined) throw new UsageError('--failure-queue needs --failure-task')
  const given: QueueChanges = {
    concurrency: values.concurrency,
    rateLimit: values.rate,
    keyConcurrency: values.keyConcurrency,
    keyRateLimit: values.keyRate,
    leaseMs: values.lease,
    maxBytes: values.maxSize,
    retentionMs: values.retention,
    deadLetterMs: values.deadLetterTime,
    maxOutcomes: values.maxOutcomes,
    maxDeadLetters: values.maxDeadLetters,
    keepDetails: values.keepDetails,
    namesTakeTurns: values.namesTakeTurns,
    failureTask: task === undefined ? undefined : { task, queue },
  }
  const { reset = [] } = values
  const twice = reset.find(flag => given[SETTINGS[flag]] !== undefined)
  if (twice !== undefined) throw new UsageError(`use either --${twice} or --reset ${twice}`)
  const changes = [
    ...Object.entries(given).filter(([, value]) => value !== undefined),
    ...reset.map(flag => [SETTINGS[flag], null] as const),
  ]
  if (changes.length === 0)
    throw new UsageError("name a setting to change: see 'conclave queues configure --help'")
  return Object.fromEntries(changes)
}

async function change(
  name: string,
  { changes, done }: { readonly changes: QueueChanges; readonly done: string },
  command: Command,
): Promise<void> {
  const options = command.opts<PartValues>()
  await withCluster(options, command, async (cluster, signal) => {
    const known = await queuesIfServed(cluster, signal)
    await cluster.queue(name).configure(changes, { signal })
    // Somebody who pauses a queue in a hurry must notice a typo.
    if (known?.some(queue => queue.name === name) === false)
      warn(`the queue '${name}' is new, and has no tasks.`)
    if (options.json === true) await print(jsonLine({ name, changes }))
    else say(`Queue ${name} ${done}.`)
  })
}
