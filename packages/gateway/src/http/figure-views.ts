// What a token with the scope `figures` sees: numbers, states, and the names and ids of things. Each view lists its fields, so a
// new field is hidden until somebody adds it here. Never add a field that can quote an input, a result, an error or a znode.

import type { Election } from '../contract/elections.ts'
import type { Fleet } from '../contract/fleet.ts'
import type { JobDetails } from '../contract/jobs.ts'
import type { Partition } from '../contract/partitions.ts'
import type { ProgramView, TrafficTrend } from '../contract/programs.ts'
import type { ListedQueue, QueueOverview } from '../contract/queue-overview.ts'
import type { QueuedTaskDetails, QueuedTaskPage, StepDetails } from '../contract/queued-tasks.ts'
import type { QueueDetails } from '../contract/queues.ts'
import type { NodeTasks } from '../contract/recent-tasks.ts'
import type { Schedule } from '../contract/schedules.ts'
import type { Server, Servers } from '../contract/servers.ts'
import type { AttemptDetails, HistoryDetails } from '../contract/task-history.ts'
import type { Trouble, TroubleKind } from '../contract/troubles.ts'
import type { ClusterView, Figures, JobView, Node } from '../contract/view.ts'

/** Reduces a result, or each result of a list. */
export type View = (value: unknown) => unknown

/** The id of the job of a `map` has the words of its step's name, between the id of the task and a hash. */
const WORDS_IN_JOB_ID = /(?<=\btask-\d+-\d+-)[A-Za-z\d-]{1,33}-(?=[\da-f]{12}\b)/g

/** Apply this to the whole text of each answer, because ids of jobs are also keys of objects and labels of metrics. */
export function withoutStepNames(text: string): string {
  return text.replace(WORDS_IN_JOB_ID, '')
}

/** Keeps the fields in `kept` as they are, and reduces those in `parts`. */
function only<Whole>(
  kept: readonly (keyof Whole & string)[],
  parts: { readonly [Name in keyof Whole]?: View } = {},
): View {
  const views = [
    ...kept.map((name): [string, View] => [name, each => each]),
    ...Object.entries<View>(parts as never),
  ]
  const view: View = value => {
    if (Array.isArray(value)) return value.map(view)
    if (value === null || value === undefined) return value
    return Object.fromEntries(views.map(([name, reduce]) => [name, reduce(Reflect.get(value, name))]))
  }
  return view
}

/** Drops all strings, at any depth. An input can be a number, so this suits only results that consist of figures. */
const numbers: View = value => {
  if (Array.isArray(value)) return value.map(numbers)
  if (typeof value !== 'object' || value === null) return typeof value === 'string' ? undefined : value
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, numbers(part)]))
}

/** All numbers, and further fields. */
function numbersAnd<Whole>(...fields: Parameters<typeof only<Whole>>): View {
  const further = only<Whole>(...fields)
  const view: View = value =>
    Array.isArray(value) ? value.map(view) : { ...(numbers(value) as object), ...(further(value) as object) }
  return view
}

type Agent = Fleet['agents'][number]

const AGENT = only<Agent>(['agentId', 'program', 'host', 'pid', 'capacity', 'nodes', 'runsService'], {
  copies: only<NonNullable<Agent['copies']>[number]>([
    'name',
    'place',
    'state',
    'condition',
    'isOnTrial',
    'isNode',
    'restarts',
    'pid',
    'port',
    'startedAtMs',
  ]),
})

/** The details of other troubles can quote errors and znodes. */
const PLAIN_TROUBLES: ReadonlySet<TroubleKind> = new Set([
  'quorumLost',
  'serversUnreachable',
  'noLeader',
  'serverDown',
  'noSpareHub',
  'standIn',
  'nodeDead',
  'nodeFrozen',
  'nodeSick',
  'mixedCode',
  'queuesUnserved',
  'queueFull',
  'queueStalled',
  'jobStalled',
  'deadLetters',
  'mostlyFailing',
  'programDrained',
  'workersDrained',
  'backlogFull',
])
const HIDDEN = 'This token may not read the details.'

const trouble = only<Trouble>(['kind', 'severity', 'title', 'count', 'view', 'subject'])
const troubles: View = value =>
  (value as readonly Trouble[] | undefined)?.map(each => ({
    ...(trouble(each) as object),
    detail: PLAIN_TROUBLES.has(each.kind) ? each.detail : HIDDEN,
    withNames: each.withNames && {
      title: each.withNames.title,
      detail: PLAIN_TROUBLES.has(each.kind) ? each.withNames.detail : HIDDEN,
    },
  }))

/** Shows that there is a problem, but not its text. */
const hidden: View = value => (typeof value === 'string' ? HIDDEN : value)

/** The id of a candidate can quote its data. */
const candidate = only<NonNullable<Election['leader']>>(['session', 'host', 'pid'])
const election = only<Election>(['path', 'sinceMs', 'candidates', 'leaderChanges'], {
  leader: candidate,
  next: candidate,
  terms: numbers,
})

const program = only<ProgramView>(
  [
    'name',
    'target',
    'isStopped',
    'queues',
    'desired',
    'ready',
    'restarts',
    'failures',
    'waiting',
    'memoryBytes',
    'cpu',
    'traffic',
    'warning',
    'addresses',
    'isPlainNodes',
    'copies',
    'events',
  ],
  { lastFailure: hidden, namedFailure: hidden, problem: hidden, allProblems: hidden },
)

/** Omits each `service/id`, because this scope may not read the registry. */
const replicaNames: View = value =>
  value && Object.fromEntries(Object.entries(value as object).filter(([alias]) => !alias.includes('/')))

const clusterView: View = only<ClusterView>(
  [
    'cluster',
    'atMs',
    'hasControls',
    'unavailableControls',
    'hasLessons',
    'mixedCode',
    'terms',
    'events',
    'failover',
    'absentWorkers',
  ],
  {
    replicaNames,
    troubles,
    programs: program,
    elections: election,
    nodes: numbersAnd<Node>(
      ['id', 'host', 'role', 'state', 'absence', 'queues', 'codeVersion', 'labels', 'fencingToken'],
      { reason: hidden, loadError: hidden, healthProblem: hidden },
    ),
    jobs: numbersAnd<JobView>(['id', 'task', 'state', 'phase', 'stalled', 'absence'], { reason: hidden }),
  },
)

const job = numbersAnd<JobDetails>(
  [
    'id',
    'task',
    'state',
    'phase',
    'stalled',
    'absence',
    'needs',
    'distribution',
    'encoding',
    'leader',
    'parentId',
  ],
  { reason: hidden },
)

const waits = only<NonNullable<QueueDetails['waits']>[number]>(
  ['reason', 'message', 'untilMs', 'taskId', 'absence'],
  {
    key: hidden,
  },
)

const queue = numbersAnd<QueueDetails>(['name'], {
  waits,
  tasks: numbersAnd<QueueDetails['tasks'][number]>(['task', 'stalled']),
})

const figures = numbersAnd<Figures>([], {
  queues: only<QueueOverview>(['atMs', 'count', 'waiting', 'running'], {
    listed: numbersAnd<ListedQueue>(['name'], { waits }),
  }),
})

const step = only<StepDetails>([
  'kind',
  'state',
  'childId',
  'jobId',
  'startedAtMs',
  'dueAtMs',
  'attempts',
  'endedAtMs',
])
/** The name of a step often quotes the input, as in `resize ${photo}`. */
const steps: View = value =>
  (value as readonly StepDetails[]).map((each, n) => ({
    name: `${each.kind} ${n + 1}`,
    ...(step(each) as object),
  }))

type ActionDetails = Extract<HistoryDetails, { type: 'action' }>

const historyEntry = only<AttemptDetails & Omit<ActionDetails, 'type'> & { count: number }>(
  [
    'type',
    'attempt',
    'state',
    'isInterrupted',
    'startedAtMs',
    'endedAtMs',
    'workerId',
    'codeVersion',
    'action',
    'atMs',
    'count',
  ],
  { logs: lines => lines && [] },
)

const task = only<QueuedTaskDetails>(
  [
    'id',
    'queue',
    'task',
    'state',
    'attempts',
    'addedAtMs',
    'startedAtMs',
    'options',
    'dueAtMs',
    'endedAtMs',
    'absence',
    'parentId',
  ],
  { waits, steps, history: historyEntry },
)

const schedule = only<Schedule>([
  'name',
  'times',
  'timeZone',
  'task',
  'options',
  'queue',
  'maxMissed',
  'isPaused',
  'next',
  'lastJobId',
  'lastTaskId',
])

const server = numbersAnd<Server>(['address', 'state', 'refusedWords', 'role', 'version', 'zxid'], {
  reason: hidden,
})

/** Reduces an event of the stream `/events`. */
export function reduceEvent(name: 'view' | 'figures', data: unknown): unknown {
  return JSON.parse(withoutStepNames(JSON.stringify((name === 'view' ? clusterView : figures)(data))))
}

/** The paths that such a token may read. `asAnswered`: the route makes its own `Response`, and reduces it itself. */
export const FIGURE_VIEWS: ReadonlyMap<string, View | 'asAnswered'> = new Map<string, View | 'asAnswered'>([
  ['/cluster', clusterView],
  ['/demand', 'asAnswered'],
  ['/events', 'asAnswered'],
  ['/figures', figures],
  ['/fleet', only<Fleet>(['target', 'drained'], { agents: AGENT })],
  ['/jobs', job],
  ['/jobs/{id}', job],
  ['/metrics', 'asAnswered'],
  ['/partitions', only<Partition>(['partition', 'nodeId'])],
  ['/programs', program],
  ['/programs/{name}/traffic', numbersAnd<TrafficTrend>(['restarts'])],
  ['/queue-task-count', numbers],
  ['/queue-tasks', only<QueuedTaskPage>(['next'], { tasks: task })],
  ['/queues', queue],
  ['/queues/{name}', queue],
  ['/queues/{name}/task-count', numbers],
  ['/queues/{name}/tasks', only<QueuedTaskPage>(['next'], { tasks: task })],
  ['/queues/{name}/trend', numbers],
  ['/recent-tasks', numbersAnd<NodeTasks>(['nodeId'])],
  ['/schedules', schedule],
  ['/servers', numbersAnd<Servers>([], { servers: server })],
  ['/tasks/{id}', task],
  ['/usable-slots', 'asAnswered'],
])
