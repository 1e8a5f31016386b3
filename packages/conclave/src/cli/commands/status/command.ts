import type {
  ClusterStatus,
  LeaderInfo,
  MixedCode,
  NodeReport,
  Problem,
  QueueStats,
  ServedQueue,
  SingleCopies,
  StoreHealth,
} from '@conclave/cluster'
import { formatEndpoint } from '@conclave/core'
import type { ShardSummary } from '@conclave/discovery'
import { Command } from 'commander'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { LineWriter } from '../../terminal/line-writer.ts'
import { clusterOption } from '../../input/options.ts'
import { count, describeTarget, describeUnreachable, duration, hex, toJson } from '../../terminal/output.ts'
import {
  describePhase,
  liveJobsOf,
  toneOfPhase,
  waitsOf,
  withoutCounts,
  type LiveJob,
} from '../../connecting/live-jobs.ts'
import { LiveNodes } from '../../connecting/live-nodes.ts'
import { queuesIfServed } from '../../connecting/live-queues.ts'
import { describeHubs } from './describe-hubs.ts'
import { describeQueues } from './describe-queues.ts'
import { describeStore } from './describe-store.ts'
import { describeElections, hasOnlyServices, listElections, type ListedElections } from './elections.ts'
import { describeReleases, releasesOf, type Release } from './releases.ts'
import { describeServiceProblems, listServiceProblems, type DescribedProblem } from './service-problems.ts'
import { describeShards, listShards } from './shards.ts'
import { describeSingleCopies, singleCopiesOf } from './single-copies.ts'
import { describeMixedCode } from '../../terminal/describe-code.ts'
import { describePrograms, nounFor, ownProgramsOf } from '../../terminal/describe-programs.ts'
import { joinShown, paint, shown, type Shown } from '../../terminal/shown.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'

interface StatusOptions extends ClusterValues {
  readonly json?: true
}

/** The status on the servers, and what only the nodes know. */
interface LiveStatus extends ClusterStatus, ListedElections {
  readonly leader: (LeaderInfo & Pick<NodeReport, 'codeVersion' | 'healthProblem'>) | null
  /** The worker that does the work of a leader that does not answer. */
  readonly standIn: string | undefined
  readonly jobs: readonly LiveJob[]
  readonly mixedCode: readonly MixedCode[]
  readonly releases: readonly Release[]
  readonly downgradeObstacles: NodeReport['downgradeObstacles']
  /** `null` if the cluster has queues, but no leader answers for them. */
  readonly queues: readonly QueueStats[] | null
  readonly store: StoreHealth | undefined
  readonly singleCopies?: readonly SingleCopies[] | undefined
  readonly shards?: readonly ShardSummary[] | undefined
  readonly serviceProblems?: readonly DescribedProblem[] | undefined
}

/** `conclave status`: what a cluster is doing. */
export function statusCommand(): Command {
  return addConnectionOptions(new Command('status'))
    .description("show a cluster's leader, workers, elections, jobs and queues")
    .addOption(clusterOption())
    .option('--json', 'print one JSON object')
    .addHelpText('after', '\nExample:\n  $ conclave status --connect zk1:2181,zk2:2181 --cluster words')
    .action(status)
}

async function status(options: StatusOptions, command: Command): Promise<void> {
  const namesCluster = command.getOptionValueSource('cluster') !== 'default'
  const needsNoCluster = namesCluster ? undefined : hasOnlyServices
  await withCluster({ ...options, needsNoCluster }, command, async (cluster, signal) => {
    // A frozen leader makes both wait.
    const [live, queues, elections, serviceProblems, shards] = await Promise.all([
      LiveNodes.observe(cluster, signal),
      queuesIfServed(cluster, signal),
      listElections(cluster.zk, signal),
      listServiceProblems(cluster.zk, signal),
      listShards(cluster.zk, signal),
    ])
    await using _ = live
    const now = {
      ...(await statusOf(live, queues)),
      ...elections,
      ...(shards.length > 0 && { shards }),
      ...(serviceProblems.length > 0 && { serviceProblems }),
      singleCopies: await singleCopiesOf(cluster, live),
    }
    const isLeaderReached = !live.silent.includes(now.leader?.nodeId ?? '')
    const { findProblems } = await import('@conclave/cluster')
    const output = await LineWriter.open(undefined)
    await output.write(
      options.json
        ? toJson({ ...now, jobs: now.jobs.map(withoutCounts) })
        : describe(now, findProblems(now), isLeaderReached),
    )
    await output.end()
  })
}

async function statusOf(live: LiveNodes, queues: LiveStatus['queues']): Promise<LiveStatus> {
  const { status: stored, reports, inOffice } = live
  const { findMixedCode, storeHealthOf } = await import('@conclave/cluster')
  const { leader } = stored
  const { codeVersion, healthProblem } = reports.find(({ nodeId }) => nodeId === leader?.nodeId) ?? {}
  return {
    ...stored,
    leader: leader && { ...leader, codeVersion, healthProblem },
    standIn: inOffice?.isStandIn === true ? inOffice.nodeId : undefined,
    jobs: await liveJobsOf(stored.jobs, live),
    mixedCode: findMixedCode(reports),
    releases: releasesOf(reports),
    downgradeObstacles: inOffice?.downgradeObstacles,
    queues,
    store: storeHealthOf(reports),
  }
}

function describe(status: LiveStatus, problems: readonly Problem[], isLeaderReached: boolean): Shown {
  const { cluster, leader, workers, agents, target, drained, partitions, jobs } = status
  const unnamed = agents.filter(({ program }) => program === undefined)
  const lines = [
    `cluster  ${cluster}`,
    shown`leader   ${describeLeader(status)}`,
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
    ...(status.downgradeObstacles ?? []).map(
      obstacle => shown`  ${paint(`a leader of 0.3.0 would serve no queue: ${obstacle}`, 'bad')}`,
    ),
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
    `jobs     ${jobs.length}`,
    ...jobs.flatMap(job => [
      shown`  ${job.id}  ${job.task}  ${describeJob(job)}`,
      ...waitsOf(job).map(wait => shown`    ${paint(`it waits: ${wait}`, 'warning')}`),
    ]),
    ...describeQueues(status.queues),
    ...describeStore(status.store),
    ...describeSingleCopies(status.singleCopies, status.hubs),
    ...describeDamage(status),
    ...(status.versionProblems ?? []).map(problem => paint(problem, 'bad')),
    ...(status.programs ?? []).flatMap(({ unreachable }) =>
      unreachable === undefined ? [] : paint(`Warning: ${unreachable}`, 'warning'),
    ),
  ]
  return joinShown(lines, '\n')
}

/** Whether the agents run only programs, and nothing runs or awaits tasks. Such a cluster needs no leader. */
function isServiceOnly({ agents, workers, jobs, queues, partitions }: LiveStatus): boolean {
  const hasTasks = queues === null || [workers, jobs, queues, partitions].some(({ length }) => length > 0)
  return !hasTasks && agents.length > 0 && agents.every(({ runsService }) => runsService)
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

function describeDamage({
  damage = [],
  damageTotals,
}: Pick<ClusterStatus, 'damage' | 'damageTotals'>): readonly Shown[] {
  if (damageTotals === undefined) return []
  const { records, tasks } = damageTotals
  const risk = tasks === 0 ? '' : `, ${count(tasks, 'task')} at risk`
  return [
    shown`damage   ${paint(`${count(records, 'record')}${risk}; 'conclave repair' sets damaged records aside`, 'bad')}`,
    ...damage.map(({ path, problem, lost }) => shown`  ${path} ${problem}\n    at risk: ${lost}`),
    ...(records > damage.length
      ? [shown`  'conclave repair --dry-run' lists the other ${String(records - damage.length)}`]
      : []),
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

function describeJob(job: LiveJob): Shown {
  const { phase, taskCount, submittedAtMs, delayMs = 0, end, done, failed = 0 } = job
  const state = paint(describePhase(job), toneOfPhase(job))
  const tasks = count(taskCount, 'task')
  const failures = failed === 0 ? '' : shown`, ${paint(`${failed} failed`, 'bad')}`
  if (end !== undefined) {
    const seconds = ((end.finishedAtMs - submittedAtMs) / 1000).toFixed(1)
    return shown`${state} in ${seconds} s  ${tasks}${failures}`
  }
  if (phase === 'delayed')
    return shown`${state} for ${duration(Math.max(0, submittedAtMs + delayMs - Date.now()))}  ${tasks}`
  return shown`${state}  ${done === undefined ? tasks : `${done.toLocaleString('en')} of ${tasks} done`}${failures}`
}

function describeLeader(status: LiveStatus): Shown | string {
  const { leader, standIn } = status
  if (standIn !== undefined)
    return shown`${standIn}  ${paint(`stands in for ${leader?.nodeId ?? 'the leader'}, which does not answer`, 'warning')}`
  if (leader === null) return isServiceOnly(status) ? 'none' : paint('none', 'bad')
  return `${leader.nodeId} (fencing token ${hex(leader.fencingToken)})${describeVersion(leader)}`
}
