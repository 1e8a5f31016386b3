import type { Cluster, QueuedTaskState, QueueStats, TaskQuery, WorkerAbsence } from '@conclave/cluster'
import { codeOf } from '@conclave/core'
import type { QueuedTaskDetails } from '@conclave/gateway'
import { Option, type Command } from 'commander'
import { count } from '@conclave/host/base/wording'
import { existingQueue, fromLeader } from '../../connecting/live-queues.ts'
import { withCluster } from '../../connecting/with-cluster.ts'
import { wholeNumber } from '../../input/quantities.ts'
import { headlineOf } from '../../terminal/describe-error.ts'
import { describeAbsence, say } from '../../terminal/output.ts'
import { printRows } from '../../terminal/print-rows.ts'
import type { Column } from '../../terminal/table.ts'
import { addFilterOptions, filterOf, hasFilter, stateOption, type FilterValues } from './filter.ts'
import { part, queueArgument, queueName, type PartValues } from './part.ts'
import { briefValue, cut, timeOf, toneOf } from './text.ts'

const MAX_PAGE = 1_000
const MAX_INPUT_CHARS = 40
const OUTCOMES = new Set<QueuedTaskState | undefined>(['succeeded', 'failed', 'cancelled'])

interface TasksValues extends PartValues, FilterValues {
  readonly newest?: true
  readonly state?: TaskQuery['state']
  readonly limit: number
  readonly offset?: number
}

type TaskColumn = Column<QueuedTaskDetails>

const ID: TaskColumn = { title: 'ID', text: ({ id }) => id }
const QUEUE: TaskColumn = { title: 'QUEUE', text: ({ queue }) => queue }
const TASK: TaskColumn = { title: 'TASK', text: ({ task }) => task }
const ATTEMPTS: TaskColumn = { title: 'ATTEMPTS', isNumber: true, text: ({ attempts }) => String(attempts) }
const STATE: TaskColumn = {
  title: 'STATE',
  text: ({ state, absence }) => (absence === undefined ? state : `${state}, worker absent`),
  tone: ({ state, absence }) => (absence === undefined ? toneOf(state) : 'bad'),
}
const ADDED: TaskColumn = { title: 'ADDED', text: ({ addedAtMs }) => timeOf(addedAtMs) }
const INPUT: TaskColumn = {
  title: 'INPUT',
  text: ({ input, inputBytes }) => briefValue(input, MAX_INPUT_CHARS, inputBytes),
}

const LIVE_COLUMNS: readonly TaskColumn[] = [
  ID,
  TASK,
  STATE,
  ATTEMPTS,
  ADDED,
  { title: 'DUE', text: dueOf },
  { title: 'WAITS', text: ({ waits = [] }) => [...new Set(waits.map(({ reason }) => reason))].join(', ') },
  {
    title: 'KEY',
    text: ({ key, orderKey, debounceKey }) => cut(key ?? orderKey ?? debounceKey ?? '', MAX_INPUT_CHARS),
  },
  INPUT,
]

/** The latest known end of the task's waits. */
function dueOf({ state, dueAtMs = 0, waits = [], absence }: QueuedTaskDetails): string {
  const atMs = Math.max(
    state === 'delayed' ? dueAtMs : 0,
    absence?.movesAtMs ?? 0,
    ...waits.map(({ untilMs = 0 }) => untilMs),
  )
  return atMs === 0 ? '' : timeOf(atMs)
}

/** One line for each absent worker, with the time at which the last of these tasks moves. */
function sayAbsences(tasks: readonly Pick<QueuedTaskDetails, 'absence' | 'waits'>[]): void {
  const absences = tasks
    .flatMap(task => [task, ...(task.waits ?? [])])
    .flatMap(({ absence }): WorkerAbsence | [] => absence ?? [])
    .sort((a, b) => (a.movesAtMs ?? 0) - (b.movesAtMs ?? 0))
  for (const absence of new Map(absences.map(each => [each.workerId, each])).values())
    say(`Worker ${describeAbsence(absence)}.`)
}

const ended = (title: string): TaskColumn => ({
  title,
  text: ({ endedAtMs }) => (endedAtMs === undefined ? '' : timeOf(endedAtMs)),
})
const RESULT: TaskColumn = {
  title: 'RESULT',
  text: ({ result, resultBytes }) => briefValue(result, undefined, resultBytes),
}
const ERROR: TaskColumn = {
  title: 'ERROR',
  text: ({ error }) => (error === undefined ? '' : cut(headlineOf(error))),
}

const COLUMNS: Readonly<Record<QueuedTaskState, readonly TaskColumn[]>> = {
  waiting: LIVE_COLUMNS,
  delayed: LIVE_COLUMNS,
  running: LIVE_COLUMNS,
  parked: LIVE_COLUMNS,
  dead: [ID, TASK, ATTEMPTS, ended('FAILED'), INPUT, ERROR],
  succeeded: [ID, TASK, ATTEMPTS, ended('ENDED'), RESULT],
  failed: [ID, TASK, ATTEMPTS, ended('FAILED'), ERROR],
  cancelled: [ID, TASK, ATTEMPTS, ended('CANCELLED')],
}

const MIXED_COLUMNS = [ID, TASK, STATE, ATTEMPTS, ADDED, ended('ENDED'), RESULT, ERROR]

export function tasksCommand(): Command {
  return listing('tasks', "list a queue's unfinished tasks and dead letters")
    .addOption(
      stateOption('only tasks in these states; the last three are retained outcomes', Object.keys(COLUMNS)),
    )
    .action(list)
}

export function deadCommand(): Command {
  return listing('dead', "list a queue's dead letters with their inputs and errors").action(
    (name: string, others: string[], options: TasksValues, command: Command) =>
      list(name, others, { ...options, state: 'dead' }, command),
  )
}

export function findCommand(): Command {
  return part('find', 'find tasks by key across all queues and states, newest first')
    .argument('<key>', 'a key, order key or custom ID')
    .addOption(
      new Option('--limit <count>', 'how many to list').default(100).argParser(wholeNumber(1, MAX_PAGE)),
    )
    .action((key: string, options: TasksValues, command: Command) =>
      withCluster(options, command, async (cluster, signal) => {
        const { taskDetailsOf } = await import('@conclave/gateway')
        const tasks = await fromLeader(
          cluster,
          cluster.queues.findByKey(key, { limit: options.limit, signal }),
          signal,
        )
        await printRows([ID, QUEUE, TASK, STATE, ADDED, ended('ENDED'), ERROR], tasks.map(taskDetailsOf), {
          ...options,
          whenEmpty: `No task has the key '${key}', or its outcome is no longer kept.`,
        })
        if (options.json !== true) sayAbsences(tasks)
      }),
    )
}

function listing(name: string, description: string): Command {
  return addFilterOptions(part(name, description))
    .addArgument(queueArgument())
    .argument('[others...]', 'further queues', (text, earlier?: string[]) => [
      ...(earlier ?? []),
      queueName(text),
    ])
    .option('--newest', 'list the newest first, instead of the oldest')
    .addOption(new Option('--limit <count>', 'how many to list').default(100).argParser(wholeNumber(1)))
    .addOption(new Option('--offset <count>', 'how many to skip').argParser(wholeNumber(0)))
}

async function list(name: string, others: string[], options: TasksValues, command: Command): Promise<void> {
  const { state, limit } = options
  await withCluster(options, command, async (cluster, signal) => {
    const { taskDetailsOf } = await import('@conclave/gateway')
    const queues = [name, ...others]
    const [stats] = await Promise.all(queues.map(each => statsOf(cluster, each, { state, signal })))
    const tasks: QueuedTaskDetails[] = []
    let after: string | undefined
    do {
      const query = {
        ...filterOf(options),
        order: options.newest && 'newest',
        state,
        after,
        offset: after === undefined ? options.offset : undefined,
        limit: Math.min(MAX_PAGE, limit - tasks.length),
        signal,
      } as const
      const page = await (others.length === 0
        ? cluster.queue(name).list(query)
        : cluster.queues.tasks({ ...query, queues }))
      tasks.push(...page.tasks.map(taskDetailsOf))
      after = page.next
    } while (after !== undefined && tasks.length < limit)
    const noun = state === 'dead' ? 'dead letter' : `${[state ?? 'open'].flat().join(' or ')} task`
    const hint =
      state === 'failed' && stats !== undefined && stats.settings.deadLetterMs > 0
        ? " Its failures become dead letters: 'conclave queues dead' lists them."
        : ''
    const subject = others.length === 0 ? `Queue ${name} has` : `The queues ${queues.join(', ')} have`
    const whenEmpty = `${subject} no ${noun}s${hasFilter(options) ? ' that match' : ''}${options.offset ? ' beyond the offset' : ''}.${hint}`
    const columns = typeof state === 'object' ? MIXED_COLUMNS : COLUMNS[state ?? 'waiting']
    await printRows(others.length === 0 ? columns : columns.toSpliced(1, 0, QUEUE), tasks, {
      ...options,
      whenEmpty,
    })
    if (options.json !== true) sayAbsences(tasks)
    if (after !== undefined) say(`The queue has more than ${count(limit, noun)}: raise --limit to list them.`)
  })
}

/** Resolves to `undefined` for a removed queue whose outcomes are wanted. They stay until they expire. */
async function statsOf(
  cluster: Cluster,
  name: string,
  { state, signal }: Pick<TaskQuery, 'state'> & { readonly signal: AbortSignal },
): Promise<QueueStats | undefined> {
  try {
    return await existingQueue(cluster, name, signal)
  } catch (error) {
    const wantsOutcomes = [state].flat().some(each => OUTCOMES.has(each))
    const mayRemain =
      codeOf(error) === 'NO_QUEUE' && wantsOutcomes && (await cluster.queues.exist({ signal }))
    if (mayRemain && (await cluster.queue(name).list({ state, limit: 1, signal })).tasks.length > 0)
      return undefined
    throw error
  }
}
