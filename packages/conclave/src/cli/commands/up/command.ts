import { hubOf, isHubUrl, withoutSecret } from '@conclave/client'
import type { Agent, AgentNode, Cluster } from '@conclave/cluster'
import { formatEndpoint, forShell, definedOf, messageOf, UsageError, WorkingFolder } from '@conclave/core'
import { Command, Option } from 'commander'
import { auditLogger } from '../../input/access-options.ts'
import { addConnectionOptions, connectionOf, type ConnectionValues } from '../../input/connection-options.ts'
import { envFileReader } from '../../input/env-file.ts'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { nodeLogger, showNodeWarnings } from '../../../api/local-cluster/node-log.ts'
import { addNodeOptions, type NodeValues } from '../../input/node-options.ts'
import { nodesOption, verboseLogger } from '../../input/options.ts'
import { duration, hex, say, sayAt, warn } from '../../terminal/output.ts'
import { withholdOperatorVariables } from '../../input/operator-variables.ts'
import { dashboardTrustOption, type DashboardTrust } from '../../input/trust-option.ts'
import { tellDashboard, TOKEN_VARIABLE, tokensOfEnvironment } from '../../connecting/dashboard-access.ts'
import { reportOutages } from '../../connecting/report-outages.ts'
import { parseTaskModules } from '../../input/task-modules.ts'
import { memoryLimit } from '../../input/memory-limit.ts'
import { positiveDuration } from '../../input/quantities.ts'
import { checkProgram } from '../../guard/check-program.ts'
import { addListenOptions, stablePortOf, type ListenValues } from './listen-options.ts'
import { probesOf, serveAgentProbes } from './probes.ts'
import { sourcesOf, watchSources } from './watch-sources.ts'
import { warnOfTarget } from './warn-of-target.ts'
import { loadTaskFiles, watchTasks } from './watch-tasks.ts'

interface UpOptions extends ConnectionValues, NodeValues, ListenValues {
  readonly name?: string
  readonly maxMemory?: number
  readonly dataDir?: string
  readonly nodes: number
  readonly watch?: boolean
  readonly startTimeout?: number
  readonly freezeTimeout?: number
  readonly overlap: boolean
  readonly failOpen?: true
  readonly rollback?: true
  readonly dashboardTrust?: DashboardTrust
}

/** A program passes these to `joinCluster` itself. */
const NODE_FLAGS =
  /^--(tasks|slots|threads|max-task-heap|labels|priority|host|advertised-host|store|values-folder|value-store|partitions)$/

/** `conclave up`: a cluster on this machine, in the foreground. */
export function upCommand(): Command {
  const command = addConnectionOptions(new Command('up'))
    .description(
      'run nodes, or replicas (copies) of any program, and restart them when they fail, until Ctrl-C',
    )
    .argument('[program...]', 'a program and its arguments, after -- (default: nodes that run --tasks)')
    .addOption(nodesOption())
    .option('--name <program>', "the program's name for scale, restart, status and its log lines")
    .option(
      '--max-memory <size>',
      'gracefully replace a replica that exceeds this much memory, such as 512MB',
      memoryLimit('--max-memory'),
    )
    .option('--watch', 'restart the nodes when their source files change')
    .addOption(
      new Option(
        '--start-timeout <duration>',
        'replace a replica that is not ready within this time (default: 30s, extended for slow programs)',
      ).argParser(positiveDuration),
    )
    .addOption(
      new Option(
        '--freeze-timeout <duration>',
        'replace a replica that is frozen for this long (default: 20s)',
      ).argParser(positiveDuration),
    )
    .option(
      '--fail-open',
      'while no replica passes --check, keep the failing replicas and send them requests',
    )
    .option(
      '--rollback',
      "pin the program's folder and variables, and roll a failed restart back on every host",
    )
    .addOption(dashboardTrustOption())
    .option('--no-overlap', 'during a restart, always stop a replica before starting its replacement')
    .option(
      '-d, --data-dir <folder>',
      "the embedded server's data folder; the same as --connect 'embedded:<folder>'",
    )
  return addNodeOptions(addListenOptions(command))
    .addHelpText(
      'after',
      `
Other users of this machine need a token for the dashboard and its HTTP API. ${TOKEN_VARIABLE} sets it.

Each replica gets CONCLAVE_CONNECT, CONCLAVE_CLUSTER, CONCLAVE_COPY (its number) and PORT in its environment.
For a program, --port is the range for PORT, and --drain-timeout is the time until SIGKILL (default: 35s).
A replica is ready while --check passes, and is replaced after three failed checks.

Examples:
  $ conclave up --name web -n 3 --listen 0.0.0.0:3000 --max-memory 512MB -- node web.js
  $ conclave up -n 3 --check 'http://127.0.0.1:$PORT/health' -- node app.js
  $ conclave up --nodes 4 --tasks ./tasks.js --cluster words`,
    )
    .action(up)
}

async function up(program: readonly string[], options: UpOptions, command: Command): Promise<void> {
  const hasProgram = program.length > 0
  if (hasProgram) checkProgramUse(program, command)
  else if (options.failOpen ?? options.rollback)
    throw new UsageError('--fail-open and --rollback need a program, after --')
  const listen = stablePortOf(options, hasProgram)
  const signal = interruptSignal()
  withholdOperatorVariables()
  const { connect: _, dashboardTrust, port: ports, ...others } = options
  const connect = connectOf(options, command)
  const { dataDir } = options
  const servers = dataDir === undefined ? connectionOf(options) : { connect: `embedded:${dataDir}` }
  const modules = parseTaskModules(options.tasks)
  let probes = { isLive: (): boolean => true, isReady: (): boolean => false }
  await using _probes = await serveAgentProbes(options, {
    isLive: () => signal.aborted || probes.isLive(),
    isReady: () => !signal.aborted && probes.isReady(),
  })
  const { checkProgramName } = await import('@conclave/cluster')
  checkProgramName(options.name)
  const { locateModule, startLocalAgent } = await import('../../../api/local-cluster/local-cluster.ts')
  const folder = new WorkingFolder()
  const tasks = modules.map(url => locateModule(url, folder))
  const running = await loadTaskFiles(tasks, signal)
  const sources = hasProgram && options.watch === true ? await sourcesOf(program, folder.path) : undefined
  const { connectCluster } = await import('../../../api/connect.ts')
  const { explainConnecting } = await import('../../connecting/explain-connecting.ts')
  showNodeWarnings('warn')
  const starting = startLocalAgent({
    ...others,
    listen,
    maxMemoryBytes: options.maxMemory && options.maxMemory * 2 ** 20,
    command: hasProgram ? program : undefined,
    readVariables: envFileReader((options.envFile ?? []).map(file => folder.locate(file))),
    healing: definedOf({ startTimeoutMs: options.startTimeout, maxSilenceMs: options.freezeTimeout }),
    overlap: options.overlap ? undefined : false,
    onSlowStart: problem => sayAt('warn', `A node starts again, because ${problem}`),
    connect,
    tasks,
    ports: ports?.[0] === 0 ? undefined : ports,
    sessionTimeoutMs: options.sessionTimeout,
    drainTimeoutMs: options.drainTimeout,
    maxTaskHeapMb: options.maxTaskHeap,
    checks: options.check,
    checkIntervalMs: options.checkInterval,
    // These features report through the agent's log. `tellOfNodes` covers the rest.
    ...((options.name ?? listen ?? options.maxMemory ?? options.failOpen ?? options.rollback) !== undefined &&
      nodeLogger()),
    ...verboseLogger(command),
    signal,
  })
  await using local = await explainConnecting(servers, starting)
  tellOfNodes(local.agent, hasProgram, signal)
  if (options.listen !== undefined) say(`The program is at http://${formatEndpoint(options.listen)}`)
  await using cluster = await connectCluster({
    ...connectionOf(options),
    waitForRestart: true,
    connect: local.connect,
    lead: false,
    cluster: options.cluster,
    signal,
  })
  probes = probesOf(local.agent, cluster.zk, options.startTimeout)
  if (hubOf(cluster.zk)?.grant?.scope === 'operate')
    warn("the copies have the rights of an operator; give 'up' the URL of a secret with the scope work")
  reportOutages(cluster.zk, signal)
  void tellOfLeaders(cluster, signal)
  void warnOfTarget(cluster, options)
  say(`Cluster ${options.cluster} runs on ${withoutSecret(local.connect)}. Ctrl-C ends it. Look at it with`)
  const config =
    options.clientConfig === undefined ? '' : ` --client-config ${forShell(options.clientConfig)}`
  // A URL without its secret would not work.
  const target = isHubUrl(local.connect) ? '"$CONCLAVE_CONNECT"' : forShell(withoutSecret(local.connect))
  say(`  conclave status --connect ${target}${config} --cluster ${forShell(options.cluster)}`)
  const { startGateway } = await import('../../../api/gateway.ts')
  const { historyOf } = await import('../../connecting/folder-history.ts')
  const { nodeControls } = await import('../../../api/node-controls.ts')
  const { lessons } = await import('../../../lessons/lessons.ts')
  const controls = nodeControls(local.agent)
  const canIsolate = !hasProgram && !isHubUrl(local.connect)
  await using experiments = lessons()
  await using gateway = await startGateway(cluster, {
    controls: canIsolate ? controls : { ...controls, unavailable: controls.unavailable ?? ['isolate'] },
    history: historyOf(local.connect, signal),
    lessons: experiments,
    tokens: tokensOfEnvironment(),
    admitOwner: dashboardTrust !== 'nobody',
    ...auditLogger(command),
  })
  tellDashboard(gateway)
  if (sources !== undefined) await watchSources(local.agent, sources, signal)
  else if (options.watch === true) await watchTasks(local.agent, { modules: tasks, running }, signal)
  else await aborted(signal)
}

function checkProgramUse([file = '']: readonly string[], command: Command): void {
  if (!process.argv.includes('--'))
    throw new UsageError(
      `unexpected argument '${file}': put -- before a program, or --tasks before a task module` +
        (process.platform === 'win32' ? " (in PowerShell, write '--')" : ''),
    )
  const misplaced = command.options.find(
    option => NODE_FLAGS.test(option.long!) && command.getOptionValueSource(option.attributeName()) === 'cli',
  )
  if (misplaced !== undefined)
    throw new UsageError(
      `${misplaced.long} is for nodes that run task modules: leave out either it or the program`,
    )
  checkProgram(file)
}

/** Returns `--connect` if it applies. Throws `UsageError` if the user gave `--data-dir` as well. */
function connectOf({ connect, dataDir }: UpOptions, command: Command): string | undefined {
  if (dataDir === undefined || connect === undefined) return connect
  // An option wins over the environment.
  if (command.getOptionValueSource('connect') === 'env') return undefined
  throw new UsageError('--connect names the servers and --data-dir starts one: give only one of them')
}

function tellOfNodes(agent: Agent, hasProgram: boolean, interrupted: AbortSignal): void {
  const told = new Map<number, number | undefined>()
  const tell = ({ place, state, pid, port, nodeId, restarts }: AgentNode): void => {
    if (state !== 'up' || told.get(place) === pid) return
    told.set(place, pid)
    say(
      `${nodeId} is up (pid ${pid}${hasProgram ? `, port ${port}` : ''}${restarts === 0 ? '' : ', in the place of one that ended'})`,
    )
  }
  agent.nodes().forEach(tell)
  agent.on('node', tell)
  agent.on('exited', ({ pid, problem, frozenForMs }) => {
    if (interrupted.aborted || problem === undefined) return
    if (frozenForMs !== undefined)
      return sayAt(
        'warn',
        `The node with pid ${pid} was killed, because it froze: its event loop stood still for ${duration(frozenForMs)}`,
      )
    const news = pid === undefined ? 'A node has failed' : `The node with pid ${pid} has ended`
    sayAt('warn', `${news}: ${problem}`)
  })
  agent.on('unusable', ({ message }) =>
    sayAt('error', `A node cannot work and is not started again: ${message}`),
  )
}

async function tellOfLeaders(cluster: Cluster, signal: AbortSignal): Promise<void> {
  try {
    for await (const leader of cluster.observeLeader(signal)) {
      if (leader !== null) say(`${leader.nodeId} is the leader (fencing token ${hex(leader.fencingToken)})`)
    }
  } catch (error) {
    if (!signal.aborted) sayAt('warn', `The leader cannot be told any more: ${messageOf(error)}`)
  }
}
