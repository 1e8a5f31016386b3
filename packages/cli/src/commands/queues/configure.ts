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
  const command = part('configure', "change a queue's cluster-wide limits and settings").addArgument(
    queueArgument(),
  )
  const add = adderOf(command)
  add('--concurrency <count>', 'maximum number of tasks running at once', wholeNumber(1))
  add('--rate <count/period>', "rate limit for starting tasks, such as '10/s' or '100/5min'", rate)
  add('--key-concurrency <count>', 'maximum number of tasks running at once per key', wholeNumber(1))
  add('--key-rate <count/period>', 'rate limit per key', rate)
  add(
    '--lease <duration>',
    "with a hub: how long a silent worker keeps its running tasks, up to the hub's --worker-timeout",
    positiveDuration,
  )
  add(
    '--max-size <size>',
    "maximum total size of the queue's tasks and dead letters (initially: 256MB)",
    size,
  )
  add('--retention <duration>', 'how long to keep task outcomes; 0 keeps none (initially: 1h)', retention)
  add('--dead-letter-time <duration>', 'how long to keep dead letters; 0 keeps none (initially: 14d)', text =>
    longDuration(text),
  )
  add('--max-outcomes <count>', 'keep only this many of the newest outcomes', wholeNumber(1))
  add('--max-dead-letters <count>', 'keep only this many of the newest dead letters', wholeNumber(1))
  add(
    '--failure-task <task>',
    "when a task fails permanently, add this task with the failed task's ID and error",
    taskName,
  )
  add('--failure-queue <queue>', 'the queue for --failure-task (default: this queue)', queueName)
  return command
    .option('--keep-details', 'also keep the inputs, workers and logs of tasks that succeed')
    .option('--names-take-turns', 'schedule task names round-robin, instead of first in, first out')
    .addOption(
      new Option('--reset <settings>', 'reset these settings to their defaults; may be repeated')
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
    isPaused ? 'pause a queue; running tasks still finish, and you can still add tasks' : 'end a pause',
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
