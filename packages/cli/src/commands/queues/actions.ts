import type { Cluster, QueuedTask, TaskQuery } from '@conclave/cluster'
import { definedOf, UsageError } from '@conclave/core'
import { Option, type Command } from 'commander'
import { count } from '@conclave/host/base/wording'
import { existingQueue, fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { adderOf, priority } from '../../input/job-values.ts'
import { parseInput } from '../../input/json-option.ts'
import { longDuration, time } from '../../input/quantities.ts'
import { print } from '../../terminal/line-writer.ts'
import { jsonLine, say } from '../../terminal/output.ts'
import { addFilterOptions, filterOf, stateOption, type FilterValues } from './filter.ts'
import { idArgument, part, queueArgument, queueName, taskOf, type PartValues } from './part.ts'
import { reportChange } from './task.ts'

const ACTIONS = {
  cancel: {
    description: 'cancel a task and its children, or all matching tasks',
    methods: ['cancel', 'cancelAll'],
    one: { done: 'is cancelled', obstacle: 'has ended' },
    many: { noun: 'task', done: 'Cancelled', planned: 'Would cancel' },
  },
  'run-now': {
    description: 'skip the delay or backoff of a task, or of all matching tasks',
    methods: ['runNow', 'runAllNow'],
    one: { done: 'is due now', obstacle: 'is not delayed' },
    many: { noun: 'delayed task', done: 'Released', planned: 'Would release' },
  },
  retry: {
    description: 'retry a dead letter from its failed step, or retry all matching dead letters',
    methods: ['retry', 'retryAll'],
    one: { done: 'runs again', obstacle: 'is no dead letter' },
    many: { noun: 'dead letter', done: 'Retried', planned: 'Would retry' },
  },
  discard: {
    description: 'remove a dead letter, or all matching dead letters',
    methods: ['discard', 'discardAll'],
    one: { done: 'is removed', obstacle: 'is no dead letter' },
    many: { noun: 'dead letter', done: 'Removed', planned: 'Would remove' },
  },
  'remove-task': {
    description:
      'remove a task in any state and free its custom ID, or remove all matching tasks and outcomes',
    methods: ['remove', 'removeAll'],
    one: { done: 'is removed', obstacle: 'does not exist' },
    many: { noun: 'task', done: 'Removed', planned: 'Would remove' },
  },
} as const
type Verb = keyof typeof ACTIONS

const OPEN_STATES = ['waiting', 'delayed', 'running', 'parked'] as const
const ENDED_STATES = ['succeeded', 'failed', 'cancelled'] as const

const CLEARANCES = {
  empty: {
    description: 'cancel all tasks in a queue and remove its dead letters',
    done: 'Emptied',
    planned: 'Would empty',
  },
  remove: {
    description: 'empty a queue and delete its settings, totals and keys',
    done: 'Removed',
    planned: 'Would remove',
  },
} as const

interface ActionValues extends PartValues, FilterValues {
  readonly all?: string
  readonly state?: TaskQuery['state']
  readonly dryRun?: true
  readonly spread?: number
  readonly input?: string
  readonly fromStep?: string
}

interface ChangeValues extends PartValues {
  readonly delay?: number
  readonly at?: number
  readonly priority?: number
  readonly input?: string
}

/** `conclave queues cancel`, `run-now`, `retry`, `discard` and `remove-task`: for one task, or for all that match a filter. */
export function actionCommand(verb: Verb): Command {
  const command = part(verb, ACTIONS[verb].description).addArgument(idArgument().argOptional())
  if (verb === 'retry')
    command
      .addOption(new Option('-i, --input <json>', 'a corrected input').conflicts('all'))
      .addOption(
        new Option('--from-step <name>', 'rerun this step and every step that started after it').conflicts(
          'all',
        ),
      )
  command.addOption(
    new Option('--all <queue>', 'apply to all matching tasks in this queue').argParser(queueName),
  )
  const common = command.options.length
  addFilterOptions(command).addOption(dryRunOption())
  if (verb === 'cancel') command.addOption(stateOption('only tasks in this state', OPEN_STATES))
  if (verb === 'remove-task')
    command.addOption(stateOption('only tasks in this state', [...OPEN_STATES, 'dead', ...ENDED_STATES]))
  if (verb === 'retry' || verb === 'run-now')
    adderOf(command)('--spread <duration>', "spread the tasks' start times evenly over this period", text =>
      longDuration(text),
    )
  const forMany = command.options.slice(common)
  return command.action((id: string | undefined, options: ActionValues) => {
    if ((id === undefined) === (options.all === undefined))
      throw new UsageError('name either the id of a task, or a queue with --all')
    if (id === undefined)
      return withCluster(options, command, (cluster, signal) => actOnAll(cluster, verb, options, signal))
    const stray = forMany.find(option => command.getOptionValue(option.attributeName()) !== undefined)
    if (stray !== undefined) throw new UsageError(`${stray.long} needs --all`)
    const { methods, one } = ACTIONS[verb]
    const retry = verb === 'retry' && { input: inputOf(options), fromStep: options.fromStep }
    return changeOne(command, { id, ...one }, (task, signal) => task[methods[0]]({ ...retry, signal }))
  })
}

export function changeCommand(): Command {
  const command = part('change', 'change the start time, priority or input of a task that is not running')
  const add = adderOf(command.addArgument(idArgument()))
  add('--delay <duration>', 'the new delay, counted from now', text => longDuration(text))
  command.addOption(
    new Option('--at <time>', 'do not start before this time, such as 2030-01-31T09:00')
      .argParser(time)
      .conflicts('delay'),
  )
  add('--priority <number>', 'tasks with a higher number start first', priority)
  return command
    .option('-i, --input <json>', 'the new input')
    .addHelpText('after', '\nExample:\n  $ conclave queues change mail/welcome-7 --delay 2h --priority 1')
    .action((id: string, options: ChangeValues) => {
      const changes = {
        delayMs: options.delay,
        at: options.at && new Date(options.at),
        priority: options.priority,
        input: inputOf(options),
      }
      if (Object.values(changes).every(value => value === undefined))
        throw new UsageError('name a change: --delay, --at, --priority or --input')
      const words = { id, done: 'is changed', obstacle: 'runs, or has ended' }
      return changeOne(command, words, (task, signal) => task.change(changes, { signal }))
    })
}

/** `conclave queues empty` and `remove`. */
export function clearCommand(verb: keyof typeof CLEARANCES): Command {
  const { description, done, planned } = CLEARANCES[verb]
  return part(verb, description)
    .addArgument(queueArgument())
    .addOption(dryRunOption())
    .action((queue: string, options: PartValues & { readonly dryRun?: true }, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const { name } = await existingQueue(cluster, queue, signal)
        const tasks = await cluster.queue(name)[verb]({ dryRun: options.dryRun, signal })
        if (options.json === true) return print(jsonLine({ count: tasks }))
        say(`${options.dryRun === true ? planned : done} the queue ${name}, with ${count(tasks, 'task')}.`)
      }),
    )
}

function changeOne(
  command: Command,
  { id, done, obstacle }: { readonly id: string; readonly done: string; readonly obstacle: string },
  change: (task: QueuedTask, signal: AbortSignal) => Promise<boolean>,
): Promise<void> {
  const options = command.opts<PartValues>()
  return withCluster(options, command, async (cluster, signal) => {
    const isApplied = await fromLeader(cluster, change(await taskOf(cluster, id, signal), signal), signal)
    await reportChange({ id, done, reason: isApplied ? undefined : obstacle }, options)
  })
}

async function actOnAll(
  cluster: Cluster,
  verb: Verb,
  options: ActionValues,
  signal: AbortSignal,
): Promise<void> {
  const { methods, many } = ACTIONS[verb]
  const name = options.all!
  if (verb !== 'remove-task' || !(await hasOutcomes(cluster, name, signal)))
    await existingQueue(cluster, name, signal)
  const queue = cluster.queue(name)
  const filter = definedOf({ ...filterOf(options), state: options.state })
  const bulk = { dryRun: options.dryRun, spreadMs: options.spread }
  const isPlain = Object.values({ ...filter, ...bulk }).every(value => value === undefined)
  // These two methods have their own names in the audit trail.
  const tasks = await (isPlain && (verb === 'retry' || verb === 'discard')
    ? queue[`${verb}Dead`]({ signal })
    : queue[methods[1]](filter, { ...bulk, signal }))
  if (options.json === true) return print(jsonLine({ count: tasks }))
  say(`${options.dryRun === true ? many.planned : many.done} ${count(tasks, many.noun)} of ${name}.`)
}

/** The outcomes of a queue outlast its removal. */
async function hasOutcomes(cluster: Cluster, queue: string, signal: AbortSignal): Promise<boolean> {
  if (!(await cluster.queues.exist({ signal }))) return false
  const listing = cluster.queue(queue).list({ state: ENDED_STATES, limit: 1, signal })
  return (await fromLeader(cluster, listing, signal)).tasks.length > 0
}

function dryRunOption(): Option {
  return new Option('--dry-run', 'only count the tasks')
}

function inputOf({ input }: { readonly input?: string }): unknown {
  return input === undefined ? undefined : parseInput(input)
}
