import { TroubleKind } from '../contract/troubles.ts'
import type { ClusterView, Figures, JobView } from '../contract/view.ts'
import { boundedLabel } from './bounded-label.ts'
import { electionMetrics } from './election-metrics.ts'
import type { Metric, Sample } from './exposition.ts'
import { hubMetrics } from './hub-metrics.ts'
import { programMetrics } from './program-metrics.ts'
import { counter, gauge, sumBy } from './samples.ts'

type NodeFigures = Figures['nodes'][string]

/** The number of jobs that have series of their own. */
export const MAX_JOBS = 50
export const MAX_TASK_NAMES = 50

/** These kinds may be intended, or have their own metric. Counting them would fire alerts on the sum of `conclave_troubles`. */
const UNCOUNTED = [
  'mostlyFailing',
  'programUnready',
  'programDrained',
  'programUnreachable',
  'workersDrained',
  'singleCopies',
  'backlogFull',
] as const

/** The metrics of a cluster. Their number grows only with the number of nodes. */
export function clusterMetrics(view: ClusterView, figures: Figures): readonly Metric[] {
  const troubles = TroubleKind.exclude(UNCOUNTED).options.map((kind): Sample => [
    { kind },
    view.troubles?.find(each => each.kind === kind)?.count ?? 0,
  ])
  const { jobDemand = figures.usableJobSlots } = figures
  return [
    gauge('conclave_troubles', 'Things that need attention.', troubles),
    gauge(
      'conclave_backlog_fill_ratio',
      'How near all queues together are to the limit in force. Adds wait from 1 on.',
      figures.backlogFill === undefined ? [] : [[{}, figures.backlogFill]],
    ),
    ...nodeMetrics(view, figures),
    ...storeMetrics(view, figures),
    ...hubMetrics(view.hubs),
    ...electionMetrics(view.elections),
    ...programMetrics(view.programs),
    ...jobMetrics(view.jobs),
    gauge(
      'conclave_jobs_usable_slots',
      'Tasks of all jobs that run, or lack only a slot.',
      figures.usableJobSlots === undefined ? [] : [[{}, figures.usableJobSlots]],
    ),
    gauge(
      'conclave_jobs_demand_slots',
      'Slots that an autoscaler should provide for all jobs.',
      jobDemand === undefined ? [] : [[{}, jobDemand]],
    ),
  ]
}

function nodeMetrics({ nodes }: ClusterView, figures: Figures): readonly Metric[] {
  const each = (name: Exclude<keyof NodeFigures, 'store'>): Sample[] =>
    Object.entries(figures.nodes).map(([node, values]) => [{ node }, values[name]])
  const leads = nodes.map(({ id, role, state, isStandIn }): Sample => [
    { node: id },
    state !== 'dead' && (role === 'leader' || isStandIn === true) ? 1 : 0,
  ])
  const slots = nodes
    .filter(({ state }) => state !== 'dead')
    .map(({ id, slots }): Sample => [{ node: id }, slots])
  return [
    gauge(
      'conclave_nodes',
      'Nodes by state.',
      sumBy(nodes, ({ state }) => [{ state }, 1]),
    ),
    gauge('conclave_leader', '1 for the node that leads, or stands in.', leads),
    gauge('conclave_node_slots', 'Tasks that a node can run at a time.', slots),
    gauge('conclave_node_busy_slots', 'Threads that run a task.', each('busySlots')),
    gauge('conclave_node_queued_tasks', 'Tasks that wait on a node.', each('queuedTasks')),
    counter('conclave_node_attempts_total', 'Attempts that have ended.', each('endedTasks')),
    counter('conclave_node_failures_total', 'Attempts that failed.', each('failedTasks')),
    gauge('conclave_node_cpu_cores', 'Processor time per second.', each('cpu')),
    gauge('conclave_node_memory_bytes', 'Resident memory.', each('memoryBytes')),
  ]
}

function storeMetrics({ store: health }: ClusterView, { nodes }: Figures): readonly Metric[] {
  const each = (read: (store: NonNullable<NodeFigures['store']>) => number): Sample[] =>
    Object.entries(nodes).flatMap(([node, { store }]): Sample[] => (store ? [[{ node }, read(store)]] : []))
  const failing = new Set(health?.problems.map(({ nodeId }) => nodeId))
  const up = Object.entries(nodes).flatMap(([node, { store }]): Sample[] =>
    store ? [[{ node }, failing.has(node) ? 0 : 1]] : [],
  )
  const stored = (name: 'tasks' | 'outcomes' | 'objects' | 'bytes'): Sample[] =>
    health?.contents === undefined ? [] : [[{}, health.contents[name]]]
  return [
    gauge('conclave_store_up', '0 while the store is slow or down for a node, or keeps it from leading.', up),
    gauge('conclave_store_tasks', 'Tasks and dead letters in the store.', stored('tasks')),
    gauge('conclave_store_outcomes', 'Outcomes in the store.', stored('outcomes')),
    gauge('conclave_store_objects', 'Objects with tasks or outcomes.', stored('objects')),
    gauge('conclave_store_bytes', 'The size of the objects with tasks or outcomes.', stored('bytes')),
    counter(
      'conclave_store_requests_total',
      'Requests to the store.',
      each(({ requests }) => requests),
    ),
    counter(
      'conclave_store_failures_total',
      'Requests to the store that failed.',
      each(({ failures }) => failures),
    ),
    gauge(
      'conclave_store_oldest_request_seconds',
      'How long the oldest request to the store has been in flight.',
      each(({ oldestRequestMs }) => oldestRequestMs / 1_000),
    ),
  ]
}

function jobMetrics(jobs: readonly JobView[]): readonly Metric[] {
  const taskOf = boundedLabel(
    jobs.map(({ task }) => task),
    MAX_TASK_NAMES,
  )
  const perTask = (read: (job: JobView) => number): Sample[] =>
    sumBy(jobs, job => [{ task: taskOf(job.task) }, read(job)])
  const chosen = jobs.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, MAX_JOBS)
  // Prometheus has a label `job` of its own, and renames this one to `exported_job`. Released queries may use that.
  const perJob = (name: 'taskCount' | 'recorded' | 'failed'): Sample[] =>
    chosen.map(job => [{ job: job.id, job_id: job.id, task: job.task }, job[name]])
  return [
    gauge(
      'conclave_jobs',
      'Jobs by task and phase.',
      sumBy(jobs, ({ task, state, phase }) => [{ task: taskOf(task), phase: phase ?? state }, 1]),
    ),
    gauge(
      'conclave_jobs_open_tasks',
      'Tasks without a result, in all jobs that are not over.',
      perTask(openTasksOf),
    ),
    gauge(
      'conclave_jobs_failed_tasks',
      'Tasks that failed, in all jobs.',
      perTask(({ failed }) => failed),
    ),
    gauge('conclave_job_tasks', 'Tasks of a job.', perJob('taskCount')),
    gauge('conclave_job_recorded', 'Tasks with a result.', perJob('recorded')),
    gauge('conclave_job_failed', 'Tasks that failed.', perJob('failed')),
  ]
}

function openTasksOf({ state, finishedAtMs, taskCount, recorded }: JobView): number {
  return finishedAtMs === null && state !== 'failed' ? taskCount - recorded : 0
}

/** Jobs at work come first, then jobs with failures, and delayed jobs last. Within each rank, the newest job comes first. */
function rankOf(job: JobView): number {
  if (job.phase === 'delayed') return 4
  if (openTasksOf(job) > 0) return job.running + job.recorded > 0 ? 0 : 2
  return job.failed > 0 ? 1 : 3
}
