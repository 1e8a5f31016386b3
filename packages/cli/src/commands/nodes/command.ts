import type { CopyInfo, NodeReport, ReplicaDirectory, WorkerInfo } from '@conclave/cluster'
import { Command } from 'commander'
import { duration } from '@conclave/host/base/wording'
import { addConnectionOptions } from '../../input/connection-options.ts'
import { LiveNodes, NO_NODES } from '../../connecting/live-nodes.ts'
import { clusterOption } from '../../input/options.ts'
import { describeUnreachable, say } from '../../terminal/output.ts'
import { describeMixedCode } from '../../terminal/describe-code.ts'
import { describeLeads, messagesUseNames } from '../../terminal/describe-replica.ts'
import { printRows } from '../../terminal/print-rows.ts'
import { fitColumns, terminalWidth, type Column } from '../../terminal/table.ts'
import { withCluster, type ClusterValues } from '../../connecting/with-cluster.ts'

interface NodesValues extends ClusterValues {
  readonly json?: true
}

/** A node of the cluster. Only nodes that answer have metrics. */
type ListedNode = Pick<NodeReport, 'nodeId'> & {
  readonly state: 'up' | 'sick' | 'drained' | 'leaving' | 'silent'
  readonly copy?: CopyInfo & { readonly condition: string }
  readonly replica?: Pick<CopyInfo, 'port' | 'restarts'> & { readonly name: string }
} & Pick<WorkerInfo, 'absence'> &
  Partial<Figures>

type Figures = Pick<
  NodeReport,
  | 'role'
  | 'host'
  | 'pid'
  | 'slots'
  | 'threads'
  | 'codeVersion'
  | 'loadError'
  | 'healthProblem'
  | 'labels'
  | 'busySlots'
  | 'queuedTasks'
  | 'cpu'
  | 'memoryBytes'
  | 'uptimeMs'
>

const TONES = { up: 'good', sick: 'bad', drained: 'warning', leaving: 'warning', silent: 'bad' } as const

const COLUMNS: readonly Column<ListedNode>[] = [
  { title: 'NODE', text: ({ nodeId }) => nodeId },
  { title: 'ROLE', text: ({ role = '', copy }) => (copy === undefined ? role : `replica ${copy.place}`) },
  {
    title: 'STATE',
    text: ({ state, healthProblem, copy, absence }) =>
      copy !== undefined
        ? copy.condition
        : state === 'silent'
          ? absence === undefined
            ? 'does not answer'
            : 'absent'
          : state === 'sick' && healthProblem !== undefined
            ? 'fails a check'
            : state,
    tone: ({ state }) => TONES[state],
  },
  { title: 'HOST', text: ({ host = '' }) => host },
  { title: 'PID', isNumber: true, text: ({ pid = '' }) => String(pid) },
  { title: 'SLOTS', isNumber: true, text: ({ slots = '' }) => String(slots) },
  { title: 'BUSY', isNumber: true, text: ({ busySlots = '' }) => String(busySlots) },
  {
    title: 'CPU',
    isNumber: true,
    text: ({ cpu }) => (cpu === undefined ? '' : `${Math.round(cpu * 100)} %`),
  },
  { title: 'UP', isNumber: true, text: ({ uptimeMs }) => (uptimeMs === undefined ? '' : duration(uptimeMs)) },
  { title: 'LABELS', text: ({ labels = [] }) => labels.join(',') },
  { title: 'CODE', text: ({ codeVersion = '' }) => codeVersion },
]

const COPY_COLUMNS: readonly Column<ListedNode>[] = [
  { title: 'PORT', isNumber: true, text: ({ copy }) => String(copy?.port ?? '') },
  { title: 'RESTARTS', isNumber: true, text: ({ copy }) => String(copy?.restarts ?? '') },
]

/** A terminal shows each replica's name, what it leads, and also the port of a replica that is a node. A pipe keeps its columns. */
function terminalColumns({ aliases }: ReplicaDirectory): readonly Column<ListedNode>[] {
  const roleOf = ({ nodeId, role }: ListedNode): string =>
    describeLeads(aliases.get(nodeId)?.copy.leads ?? [], role === 'leader') ?? role ?? ''
  return [
    { title: 'REPLICA', text: ({ nodeId, replica }) => replica?.name ?? nodeId },
    { title: 'ROLE', text: roleOf },
    ...COLUMNS.filter(({ title }) => !['NODE', 'ROLE', 'HOST'].includes(title)),
    { title: 'HOST', text: ({ host = '', replica }) => (replica === undefined ? host : '') },
    { title: 'PORT', isNumber: true, text: ({ replica }) => String(replica?.port ?? '') },
    { title: 'RESTARTS', isNumber: true, text: ({ replica }) => String(replica?.restarts ?? '') },
  ]
}

const ID_COLUMN: Column<ListedNode> = {
  title: 'ID',
  text: ({ nodeId, replica }) => (replica === undefined ? '' : nodeId),
}

/** A narrow terminal loses these columns, in this order. The first four are also in `status` or `top`. */
const EXPENDABLE = ['RESTARTS', 'RELEASE', 'UP', 'CPU', 'PID', 'CODE', 'LABELS', 'BUSY', 'SLOTS', 'ROLE']

/** Programs that read the JSON know only the states of nodes. */
const STATE_OF_COPY = {
  starting: 'silent',
  up: 'up',
  stopping: 'leaving',
  down: 'silent',
  drained: 'drained',
} as const

/** `conclave nodes`: the nodes of a cluster. */
export function nodesCommand(): Command {
  return addConnectionOptions(new Command('nodes'))
    .description('list the nodes and replicas with their role, load, slots, host and uptime')
    .addOption(clusterOption())
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      `
SLOTS is how many tasks a node can run at once, and BUSY is how many it is running. 100 % CPU is one core.
CODE is a hash of the task modules that the node has loaded, and of their imports.
A sick node fails tasks that succeed elsewhere. It gets only trial tasks until one succeeds.
An absent node has stopped responding to the leader. It may be dead, frozen or disconnected.
A narrow terminal omits some columns; 'conclave nodes | less' shows all.

Example:
  $ conclave nodes --connect zk1:2181,zk2:2181 --cluster words`,
    )
    .action(nodes)
}

async function nodes(options: NodesValues, command: Command): Promise<void> {
  await withCluster(options, command, async (cluster, signal) => {
    await using live = await LiveNodes.observe(cluster, signal)
    const { describeRelease, findMixedCode, replicaConditionOf, ReplicaDirectory } =
      await import('@conclave/cluster')
    const { workers, drained, agents } = live.status
    const directory = new ReplicaDirectory(live.status)
    const copies = agents.flatMap(({ host, runsService, copies }) =>
      copies
        .filter(({ isNode }) => runsService === true && !isNode)
        .map(copy => describeCopy({ ...copy, condition: replicaConditionOf(copy) }, host)),
    )
    const drainedNames = new Set(drained.map(({ name }) => name))
    const sick = new Set(live.reports.flatMap(({ sickWorkers }) => sickWorkers))
    const absences = new Map(workers.map(({ nodeId, absence }) => [nodeId, absence]))
    const listed = [
      ...live.reports.map(report => describeReport(report, drainedNames, sick)),
      ...live.silent.map(nodeId => describeSilent(nodeId, workers)),
      ...copies,
    ].map((node): ListedNode => {
      const absence = absences.get(node.nodeId)
      const named = directory.aliases.get(node.nodeId)
      const { port, restarts = 0 } = node.copy ?? named?.copy ?? {}
      return {
        ...node,
        ...(absence && { state: 'silent', absence }),
        ...(named && { replica: { name: named.name, port, restarts } }),
      }
    })
    // A replica that is a node has its row from its report, which lacks the release.
    const releases = new Map(
      agents.flatMap(({ runsService, copies }) =>
        (runsService ? copies : []).map(({ name, release }) => [name, release]),
      ),
    )
    const textOf = ({ nodeId, copy }: ListedNode): string => {
      const release = copy === undefined ? releases.get(nodeId) : copy.release
      return release === undefined ? '' : describeRelease(release)
    }
    const usesNames = process.stdout.isTTY && options.json !== true && directory.replicas.length > 0
    const release = { title: 'RELEASE', text: textOf }
    const wanted = usesNames
      ? [...terminalColumns(directory), release, ID_COLUMN]
      : [...COLUMNS, ...COPY_COLUMNS, release]
    const columns =
      releases.size === 0 && !usesNames
        ? COLUMNS
        : wanted.filter(({ text }) => listed.some(row => text(row) !== ''))
    const rows = usesNames ? directory.inOrder(listed, ({ nodeId }) => nodeId) : listed
    const fitting = process.stdout.isTTY ? fitColumns(columns, rows, EXPENDABLE, terminalWidth()) : columns
    await printRows(fitting, rows, { ...options, whenEmpty: NO_NODES })
    if (options.json === true) return
    const tell = (line: string): void => say(messagesUseNames() ? directory.inText(line) : line)
    for (const { name, problem, isNode } of agents.flatMap(agent => agent.copies ?? []))
      if (problem !== undefined && !isNode) tell(`Warning: ${name} is not up: ${problem}`)
    for (const worker of workers) if (worker.unreachable !== undefined) tell(describeUnreachable(worker))
    for (const { nodeId, loadError } of live.reports)
      if (loadError !== undefined) tell(`Warning: ${nodeId} has fewer slots: ${loadError}`)
    for (const { nodeId, healthProblem } of live.reports)
      if (healthProblem !== undefined)
        tell(`Warning: ${nodeId} gets no tasks, because a health check fails: ${healthProblem}`)
    for (const mixed of findMixedCode(live.reports)) tell(`Warning: ${describeMixedCode(mixed)}`)
  })
}

function describeReport(
  report: NodeReport,
  drained: ReadonlySet<string>,
  sick: ReadonlySet<string>,
): ListedNode {
  const { nodeId, isLeaving, role, host, pid, slots, threads, labels, codeVersion, loadError } = report
  const { busySlots, queuedTasks, cpu, memoryBytes, uptimeMs, healthProblem } = report
  const isSick = sick.has(nodeId) || healthProblem !== undefined
  const isDrained = drained.has(nodeId) || drained.has(host)
  const state = isLeaving ? 'leaving' : isDrained ? 'drained' : isSick ? 'sick' : 'up'
  const load = { busySlots, queuedTasks, cpu, memoryBytes, uptimeMs }
  return {
    nodeId,
    state,
    role,
    host,
    pid,
    slots,
    threads,
    labels,
    ...load,
    codeVersion,
    loadError,
    healthProblem,
  }
}

function describeCopy(copy: NonNullable<ListedNode['copy']>, host: string): ListedNode {
  const { name, state, pid, startedAtMs } = copy
  const running = pid !== undefined &&
    startedAtMs !== undefined && { pid, uptimeMs: Math.max(0, Date.now() - startedAtMs) }
  return { nodeId: name, state: STATE_OF_COPY[state], host, ...running, copy }
}

function describeSilent(nodeId: string, workers: readonly WorkerInfo[]): ListedNode {
  const worker = workers.find(each => each.nodeId === nodeId)
  const known = worker && {
    role: 'worker' as const,
    host: worker.host,
    pid: worker.pid,
    slots: worker.slots,
    codeVersion: worker.codeVersion,
  }
  return { nodeId, state: 'silent', ...known }
}
