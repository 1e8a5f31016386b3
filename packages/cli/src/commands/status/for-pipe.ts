import type { ClusterStatus, NodeReport, Problem, ProblemKind, ServedQueue } from '@conclave/cluster'
import { formatEndpoint } from '@conclave/core'
import { count } from '@conclave/host/base/wording'
import { describeMixedCode } from '../../terminal/describe-code.ts'
import { describePrograms, nounFor, ownProgramsOf } from '../../terminal/describe-programs.ts'
import { describeTarget, describeUnreachable, hex } from '../../terminal/output.ts'
import { joinShown, paint, shown, type Shown } from '../../terminal/shown.ts'
import { describeDamage } from './describe-damage.ts'
import { describeHubs } from './describe-hubs.ts'
import { describeJobs } from './describe-jobs.ts'
import { describeQueues } from './describe-queues.ts'
import { describeStore } from './describe-store.ts'
import { describeElections } from '../../diagnosis/elections.ts'
import { taskWorkersOf, type LiveStatus } from '../../diagnosis/live-status.ts'
import { describeReleases } from '../../diagnosis/releases.ts'
import { describeServiceProblems } from '../../diagnosis/service-problems.ts'
import { describeShards } from '../../diagnosis/shards.ts'
import { describeSingleCopies } from '../../diagnosis/single-copies.ts'
import { concernOf } from './verdict.ts'

/** The lines of each section show these problems. Any other problem gets a line at the end. */
const HAVE_LINES: readonly ProblemKind[] = [
  'noLeader',
  'standIn',
  'programFailing',
  'mostlyFailing',
  'programUnready',
  'programDrained',
  'programUnreachable',
  'serviceLeaderless',
  'shardsOwnerless',
  'tokensFell',
  'serviceUnreachable',
  'noSpareHub',
  'hubUnhealthy',
  'storeUnavailable',
  'storeForeign',
  'singleCopies',
  'damage',
  'nodeUnhealthy',
  'workersDrained',
  'mixedCode',
  'version',
  'queuesUnserved',
  'queueStalled',
  'jobStalled',
  'deadLetters',
  'tasksFailed',
]

/** The lines for a pipe. Scripts read them, so they must not change. */
export function describeForPipe(
  status: LiveStatus,
  problems: readonly Problem[],
  isLeaderReached: boolean,
): Shown {
  const { cluster, leader, agents, target, drained, partitions, jobs } = status
  const workers = taskWorkersOf(status)
  const unnamed = agents.filter(({ program }) => program === undefined)
  const lines = [
    `cluster  ${cluster}`,
    shown`leader   ${describeLeader(status, problems)}`,
    ...describeHealth(leader),
    ...(leader === null || isLeaderReached
      ? []
      : [
          shown`    ${paint(`this machine cannot reach it at ${formatEndpoint(leader.endpoint)}`, 'warning')}`,
        ]),
    ...describeHubs(status.hubs),
    `workers  ${workers.length}`,
    ...workers.flatMap(worker => {
      const { nodeId, address, port, slots, pid, tasks, unreachable, priority } = worker
      const place = port === 0 ? 'no port' : formatEndpoint({ host: address, port })
      const line = `  ${nodeId}  ${place}  pid ${pid}  ${count(slots, 'slot')}  ${tasks.join(', ') || (worker.queues === undefined ? 'no tasks' : 'handlers')}${describeVersion(worker)}`
      return [
        priority === undefined ? line : `${line}  priority ${priority}`,
        ...(unreachable === undefined ? [] : [shown`    ${paint(describeUnreachable(worker), 'bad')}`]),
        ...(worker.queues ?? []).map(describeServedQueue),
        ...describeHealth(worker),
      ]
    }),
    ...status.mixedCode.map(mixed => shown`code     ${paint(describeMixedCode(mixed), 'warning')}`),
    ...describeReleases(status.releases),
    ...describePrograms(ownProgramsOf(status), problems),
    ...describeAgents(agents),
    ...(target === null ? [] : [`target   ${describeTarget(target, nounFor(unnamed))}`]),
    ...drained.map(({ name, isEmpty }) => `drained  ${name}  ${isEmpty ? 'empty' : 'its tasks are ending'}`),
    ...(partitions.length === 0
      ? []
      : [`partitions ${partitions.length}`, ...describePartitions(partitions)]),
    ...describeElections(status),
    ...describeShards(status.shards),
    ...describeServiceProblems(problems),
    ...describeJobs(jobs),
    ...describeQueues(status.queues),
    ...describeStore(status.store),
    ...describeSingleCopies(status.singleCopies, status.hubs),
    ...describeDamage(status),
    ...(status.versionProblems ?? []).map(problem => paint(problem, 'bad')),
    ...(status.programs ?? []).flatMap(({ unreachable }) =>
      unreachable === undefined ? [] : paint(`Warning: ${unreachable}`, 'warning'),
    ),
    ...problems
      .filter(problem => !hasLine(problem, status))
      .map(problem => paint(`Warning: ${concernOf(problem).text}`, 'warning')),
    ...(status.notChecked ?? []).map(what => paint(`Not checked: ${what}`, 'warning')),
  ]
  return joinShown(lines, '\n')
}

function hasLine({ kind, name }: Problem, status: LiveStatus): boolean {
  if (kind === 'nodeFrozen') return name === status.leader?.nodeId
  if (kind === 'nodeUnreachable') return taskWorkersOf(status).some(({ nodeId }) => nodeId === name)
  return HAVE_LINES.includes(kind)
}

/** Counts processes, because the agent of an ecosystem file registers once for each app. */
function describeAgents(agents: ClusterStatus['agents']): readonly string[] {
  const processes = new Set(agents.map(({ host, pid }) => `${host} ${pid}`)).size
  const programs = new Set(agents.map(({ program }) => program)).size
  return [
    `agents   ${processes}${processes < agents.length ? `, running ${count(programs, 'program')}` : ''}`,
    ...agents.map(agent => {
      const { agentId, host, pid, nodes, program } = agent
      const running = count(nodes.length, nounFor([agent]))
      return `  ${agentId}  on ${host}  pid ${pid}  ${running}${program === undefined ? '' : ` of ${program}`}`
    }),
  ]
}

function describeHealth(node: Pick<NodeReport, 'healthProblem'> | null): readonly Shown[] {
  if (node?.healthProblem === undefined) return []
  return [shown`    ${paint(`it gets no tasks, because a health check fails: ${node.healthProblem}`, 'bad')}`]
}

function describeServedQueue({ queue, slots, handlers, state }: ServedQueue): Shown {
  const names =
    handlers === undefined ? '' : `  ${handlers.includes('*') ? 'all tasks' : handlers.join(', ')}`
  const note = state === 'working' ? '' : shown`  ${paint(state, 'warning')}`
  return shown`    queue ${queue}  ${count(slots, 'slot')}${names}${note}`
}

function describeVersion({ codeVersion }: { readonly codeVersion?: string | undefined }): string {
  return codeVersion === undefined ? '' : `  code ${codeVersion}`
}

/** One line for each owner. */
function describePartitions(owners: readonly string[]): readonly string[] {
  return [...new Set(owners)].sort().map(owner => {
    const own = [...owners.keys()].filter(partition => owners[partition] === owner)
    return `  ${owner}  ${own.join(', ')}`
  })
}

function describeLeader(status: LiveStatus, problems: readonly Problem[]): Shown | string {
  const { leader, standIn } = status
  if (standIn !== undefined)
    return shown`${standIn}  ${paint(`stands in for ${leader?.nodeId ?? 'the leader'}, which does not answer`, 'warning')}`
  if (leader === null) return problems.some(({ kind }) => kind === 'noLeader') ? paint('none', 'bad') : 'none'
  return `${leader.nodeId} (fencing token ${hex(leader.fencingToken)})${describeVersion(leader)}`
}
