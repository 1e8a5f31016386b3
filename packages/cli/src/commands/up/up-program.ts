import { hubOf, isHubUrl, withoutSecret } from '@conclave/client'
import type { Cluster } from '@conclave/cluster'
import { formatEndpoint, forShell, WorkingFolder } from '@conclave/core'
import type { Command } from 'commander'
import { connectCluster } from '@conclave/host/connect/connect'
import {
  createLocalAgent,
  localConnectOf,
  locateModule,
  startWithServer,
  type LocalCluster,
} from '@conclave/host/local-cluster/local-cluster'
import { nodeLogger, showNodeWarnings } from '@conclave/host/local-cluster/node-log'
import { startUntilUp } from '@conclave/host/local-cluster/start-until-up'
import type { DaemonContext } from '@conclave/host/daemon/events'
import { LocalPresence } from '@conclave/host/daemon/control/local-presence'
import { Observer } from '@conclave/host/daemon/watch/observer'
import { probesOf, type ProbeSlot } from '@conclave/host/daemon/watch/probes'
import { agentOptionsOf } from '@conclave/host/daemon/plan/program-values'
import { untilReady, type NotReady } from '@conclave/host/daemon/watch/until-ready'
import { sourcesOf, watchSources } from '@conclave/host/daemon/watch/watch-sources'
import { loadTaskFiles, watchTasks } from '@conclave/host/daemon/watch/watch-tasks'
import type { Caller } from '../../agents/detach.ts'
import { tellDashboard, tokensOfEnvironment } from '../../connecting/dashboard-access.ts'
import { explainConnecting } from '../../connecting/explain-connecting.ts'
import { reportOutages } from '../../connecting/report-outages.ts'
import { auditLogger } from '../../input/access-options.ts'
import { connectionOf } from '../../input/connection-options.ts'
import { envFileRecipes } from '../../input/env-file.ts'
import { verboseLogger } from '../../input/options.ts'
import { locateForRestarts } from '../../input/start-folder.ts'
import { parseTaskModules } from '../../input/task-modules.ts'
import { aborted } from '../../interrupt.ts'
import { messagesUseNames } from '../../terminal/describe-replica.ts'
import { say, sayAt, warn } from '../../terminal/output.ts'
import type { ReportStart } from '../../systemd/start-report.ts'
import { tellOfLeaders } from './tell-of-leaders.ts'
import { NODE_WORDING, programWording, tellIfIdle, tellOfReplicas } from './tell-of-replicas.ts'
import { connectOf, type UpOptions } from './up-options.ts'
import { warnOfTarget } from './warn-of-target.ts'

export interface UpContext extends DaemonContext {
  readonly options: UpOptions
  readonly command: Command
  /** Set in a detached agent. */
  readonly caller: Caller | undefined
  /** Set if `--detach` or `--systemd` may be waiting for the outcome of the start. */
  readonly onStarted: ReportStart | undefined
  readonly probes: ProbeSlot
}

/** Runs one program, or without one the nodes of task modules, until the signal aborts. */
export async function upProgram(program: readonly string[], context: UpContext): Promise<void> {
  const { options, command, caller, onStarted, signal } = context
  const { name, dataDir, listen, maxMemory, failOpen, rollback, startOffline } = options
  const hasProgram = program.length > 0
  const connect = connectOf(options, command)
  const servers = dataDir === undefined ? connectionOf(options) : { connect: `embedded:${dataDir}` }
  const folder = new WorkingFolder()
  const tasks = parseTaskModules(options.tasks).map(url => locateModule(url, folder))
  const running = await loadTaskFiles(tasks, signal)
  const sources = hasProgram && options.watch === true ? await sourcesOf(program, folder.path) : undefined
  showNodeWarnings('warn')
  if (hasProgram) warnOfReplacedPort(options)
  await using presence = await LocalPresence.open(
    {
      programs: name === undefined ? [] : [name],
      folders: [folder.path],
      connect: localConnectOf({ ...options, connect }),
      cluster: options.cluster,
      clientConfig: options.clientConfig && folder.locate(options.clientConfig),
      log: caller?.log,
      onOutput: caller?.onOutput,
      isExclusive: caller !== undefined,
    },
    context,
  )
  await using local = await createLocalAgent({
    ...options,
    ...agentOptionsOf(options, hasProgram),
    command: hasProgram ? program : undefined,
    recipes: envFileRecipes(
      (options.envFile ?? []).map(file => locateForRestarts(folder, file)),
      rollback === true,
    ),
    tapOutput: presence.outputOf(name)?.tap,
    connect,
    tasks,
    sessionTimeoutMs: options.sessionTimeout,
    maxTaskHeapMb: options.maxTaskHeap,
    // These features report through the agent's log. `tellOfReplicas` covers the rest.
    ...([name, listen, maxMemory, failOpen, rollback, startOffline].some(Boolean) && nodeLogger()),
    ...verboseLogger(command),
  })
  const { agent } = local
  presence.outputOf(name)?.watch(agent)
  const noun = hasProgram ? 'replica' : 'node'
  const onSlowStart = (problem: string): void => sayAt('warn', `A ${noun} restarts, because ${problem}`)
  const starting = explainConnecting(
    servers,
    startWithServer(local, own => startUntilUp(agent, own, onSlowStart, noun), signal),
  )
  const showFailure = (): void => void (name !== undefined && caller?.showOutput(presence.failureOf(name)))
  const readiness = onStarted && untilReady(agent, starting, context, options.startTimeout)
  const giveUp = ({ reason, isFallback }: NotReady): void => {
    sayAt('error', `conclave: ${name ?? 'the program'}${isFallback ? '' : ' has not started'}: ${reason}`)
    showFailure()
    onStarted?.(false, isFallback)
  }
  void readiness?.then(outcome => outcome?.isSlow && giveUp(outcome))
  await starting.catch((error: unknown) => {
    showFailure()
    throw error
  })
  const usesNames = (hasProgram || name !== undefined) && messagesUseNames()
  tellOfReplicas(agent, hasProgram || usesNames ? programWording(name, usesNames) : NODE_WORDING, signal)
  tellIfIdle(agent, name)
  if (listen !== undefined) say(`The program is at http://${formatEndpoint(listen)}`)
  await using observer = new Observer([agent], context, async keep => {
    const cluster = await observeCluster(local, context)
    keep(cluster)
    context.probes.current = probesOf(agent, cluster.zk, options.startTimeout)
    void tellOfLeaders(cluster, usesNames, signal)
    void warnOfTarget(cluster, options)
    tellHowToLook(local, context)
    keep(await serveDashboard(cluster, local, hasProgram, context))
  })
  await observer.settled
  void readiness?.then(outcome =>
    outcome === undefined ? onStarted!(true) : outcome.isSlow || giveUp(outcome),
  )
  const run = (): Promise<void> => {
    if (sources !== undefined) return watchSources(agent, sources, context)
    return options.watch === true ? watchTasks(agent, { modules: tasks, running }, context) : aborted(signal)
  }
  await Promise.race([run(), observer.failed])
}

/** Opens the connection through which `up` follows its cluster. */
export async function observeCluster(
  { connect }: LocalCluster,
  { options, signal }: UpContext,
): Promise<Cluster> {
  const cluster = await connectCluster({
    ...connectionOf(options),
    waitForRestart: true,
    establishTimeoutMs: Infinity,
    connect,
    lead: false,
    cluster: options.cluster,
    signal,
  })
  if (hubOf(cluster.zk)?.grant?.scope === 'operate')
    warn("the replicas have the rights of an operator; give 'up' the URL of a secret with the scope work")
  reportOutages(cluster.zk, signal)
  return cluster
}

export function tellHowToLook({ connect, agent }: LocalCluster, { options, onStarted }: UpContext): void {
  const { cluster, clientConfig } = options
  if (agent.isOffline) say('No server answers, so this host runs its saved plan until one does.')
  say(
    `Cluster ${cluster} runs on ${withoutSecret(connect)}.${onStarted === undefined ? ' Ctrl-C ends it.' : ''} Look at it with`,
  )
  const config = clientConfig === undefined ? '' : ` --client-config ${forShell(clientConfig)}`
  // A URL without its secret would not work.
  const target = isHubUrl(connect) ? '"$CONCLAVE_CONNECT"' : forShell(withoutSecret(connect))
  say(`  conclave status --connect ${target}${config} --cluster ${forShell(cluster)}`)
}

function warnOfReplacedPort({ listen }: UpOptions): void {
  const port = process.env['PORT']
  if (!port || port === String(listen?.port)) return
  const advice = listen === undefined && /^\d+$/.test(port) ? `; add --listen ${port} to serve that port` : ''
  warn(`each replica gets its own PORT, which replaces PORT=${port}${advice}`)
}

async function serveDashboard(
  cluster: Cluster,
  local: LocalCluster,
  hasProgram: boolean,
  { options, command, signal }: UpContext,
): Promise<AsyncDisposable> {
  const { startGateway } = await import('@conclave/host/connect/gateway')
  const { historyOf } = await import('../../connecting/folder-history.ts')
  const { nodeControls } = await import('@conclave/host/local-cluster/node-controls')
  const { lessons } = await import('@conclave/host/lessons/lessons')
  const controls = nodeControls(local.agent)
  const canIsolate = !hasProgram && !isHubUrl(local.connect)
  const experiments = lessons()
  const gateway = await startGateway(cluster, {
    controls: canIsolate ? controls : { ...controls, unavailable: controls.unavailable ?? ['isolate'] },
    history: historyOf(local.connect, signal),
    lessons: experiments,
    tokens: tokensOfEnvironment(),
    admitOwner: options.dashboardTrust !== 'nobody',
    ...auditLogger(command),
  })
  tellDashboard(gateway)
  return {
    async [Symbol.asyncDispose]() {
      await using _experiments = experiments
      await gateway.close()
    },
  }
}
