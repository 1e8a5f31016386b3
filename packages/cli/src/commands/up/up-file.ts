import { dirname } from 'node:path'
import { withoutSecret } from '@conclave/client'
import { ConclaveError, orAborted, UsageError, WorkingFolder } from '@conclave/core'
import { localConnectOf } from '@conclave/host/local-cluster/local-cluster'
import { nodeLogger, showNodeWarnings } from '@conclave/host/local-cluster/node-log'
import { checkedConnect, CONNECT_VARIABLE } from '@conclave/host/base/settings'
import { LocalPresence } from '@conclave/host/daemon/control/local-presence'
import { areSameServers, serversNameOf } from '@conclave/host/daemon/entries/servers-name'
import type { Ecosystem } from '@conclave/host/daemon/plan/planned-app'
import { AppRun } from '@conclave/host/daemon/apps/app-run'
import { FileApps, foldersOf } from '@conclave/host/daemon/apps/file-apps'
import { fileServiceOf } from '@conclave/host/daemon/apps/file-service'
import { Observer } from '@conclave/host/daemon/watch/observer'
import { probesOf, probesOfAll, type AgentProbes } from '@conclave/host/daemon/watch/probes'
import { lastingDataFolder } from '../../agents/lasting-data-folder.ts'
import { explainConnecting } from '../../connecting/explain-connecting.ts'
import { readEcosystem, type EcosystemOptions } from '../../ecosystem/ecosystem.ts'
import { connectionOf } from '../../input/connection-options.ts'
import { verboseLogger } from '../../input/options.ts'
import { startProblem } from '../../input/start-folder.ts'
import { aborted } from '../../interrupt.ts'
import { sayAt, warn } from '../../terminal/output.ts'
import { connectOf } from './up-options.ts'
import { observeCluster, tellHowToLook, type UpContext } from './up-program.ts'
import { warnOfTarget } from './warn-of-target.ts'

/** Runs one agent for each app of an ecosystem file, until the signal aborts. It fails only if no app can start. */
export async function upFile(
  ecosystem: Ecosystem,
  source: EcosystemOptions,
  context: UpContext,
): Promise<void> {
  const { options, caller, onStarted, signal } = context
  const { apps } = ecosystem
  const { file, folder } = source
  if (apps.every(({ obstacle }) => obstacle !== undefined))
    throw new UsageError(
      `${file}, app ${apps[0]!.name}: ${apps[0]!.obstacle}${dirname(file) === folder ? '' : '; relative paths start at the folder in which you run the command'}`,
    )
  const connect = connectOfFile(ecosystem, source, context)
  for (const warning of ecosystem.warnings) warn(warning)
  showNodeWarnings('warn')
  await using presence = await LocalPresence.open(
    {
      programs: apps.map(({ name }) => name),
      alias: options.name,
      file,
      folders: foldersOf(source, apps),
      connect,
      cluster: options.cluster,
      clientConfig: options.clientConfig && new WorkingFolder().locate(options.clientConfig),
      log: caller?.log,
      onOutput: caller?.onOutput,
      isExclusive: true,
    },
    context,
  )
  if (caller === undefined) warnOfUnusedTimestamps(ecosystem)
  await using fileApps = new FileApps({
    source,
    read: (callerVariables, relocate) =>
      readEcosystem({ ...source, callerVariables, isRunning: true }, relocate),
    connect,
    presence,
    warnings: ecosystem.warnings,
    startProblem: startProblem(),
    createRun: (app, recipes) =>
      AppRun.create(
        app,
        {
          connect,
          recipes,
          presence,
          cluster: options.cluster,
          clientConfig: options.clientConfig,
          sessionTimeoutMs: options.sessionTimeout,
          logger: { ...nodeLogger(), ...verboseLogger(context.command) }.logger,
          watchesAll: options.watch === true,
        },
        context,
      ),
    emit: context.emit,
  })
  const runs = await fileApps.add(apps)
  const starts = runs.map(run => run.start())
  const outcomes = Promise.all(runs.map(run => run.judge()))
  // The servers are the same for all apps, so their failure ends the command.
  const connecting = explainConnecting({ ...connectionOf(options), connect }, Promise.all(starts))
  if (
    await Promise.race([
      connecting.then(() => false),
      outcomes.then(all => all.some(failure => failure?.isSlow)),
    ])
  ) {
    sayAt('error', 'conclave: the servers have not answered; the agent keeps trying')
    if (apps.some(({ settings }) => settings.startOffline) && caller !== undefined)
      sayAt('error', "'conclave logs' says which apps cannot start offline, and why.")
    onStarted?.(false)
  }
  await connecting
  const { local } = runs[0]!
  const agents = runs.map(run => run.local.agent)
  // Offline, an app may fail only because it needs the servers.
  const mayGiveUp = !agents.some(({ isOffline }) => isOffline)
  await using observer = new Observer(agents, context, async keep => {
    const cluster = await observeCluster(local, context)
    keep(cluster)
    const probes = new WeakMap<object, AgentProbes>()
    fileApps.onChange = () => {
      for (const run of fileApps.runs)
        if (!probes.has(run))
          probes.set(run, probesOf(run.local.agent, cluster.zk, run.app.settings.startTimeout))
      context.probes.current = probesOfAll(fileApps.runs.map(run => probes.get(run)!))
    }
    fileApps.onChange()
    for (const { name, settings } of apps)
      void warnOfTarget(cluster, { name, nodes: settings.nodes }, `${name}'s instances:`)
  })
  presence.openFileService = closed => fileServiceOf(fileApps, closed)
  await observer.settled
  const failures = await Promise.race([orAborted(outcomes, signal).catch(() => undefined), observer.failed])
  if (failures === undefined) return
  const summary = failures.flatMap(failure => failure?.reason ?? [])
  for (const [index, { name }] of apps.entries())
    if (failures[index] !== undefined) caller?.showOutput(presence.failureOf(name))
  const hasFailed = failures.every(failure => failure?.isSlow === false && !failure.isFallback)
  if (mayGiveUp && hasFailed && !runs.some(run => run.works))
    throw new ConclaveError(summary.join('; '), { code: 'NODES_DO_NOT_START' })
  for (const { reason, isFallback } of failures.filter(failure => failure !== undefined))
    sayAt('error', `conclave: ${reason}${isFallback ? '' : '; the agent keeps trying'}`)
  tellHowToLook(local, context)
  for (const sentence of runs.flatMap(({ unreachable }) => unreachable ?? [])) {
    if (caller === undefined) warn(sentence)
    else caller.warnLast(sentence)
  }
  const works = failures.every(failure => failure === undefined || failure.isFallback)
  onStarted?.(summary.length === 0, works && summary.length > 0)
  await Promise.race([aborted(signal), observer.failed])
}

function warnOfUnusedTimestamps({ apps }: Ecosystem): void {
  for (const {
    name,
    settings: { logs },
  } of apps)
    if (logs !== undefined && (logs.outFile ?? logs.errorFile ?? logs.combinedFile) === undefined)
      warn(`only log files get timestamps, and ${name} has none; set its log_file, or use --detach`)
}

/** The apps of a file may name their servers in `env`. The agent must then use the same servers. Throws `UsageError`. */
function connectOfFile(
  { apps }: Ecosystem,
  { file, folder }: EcosystemOptions,
  { options, command }: UpContext,
): string {
  const ofApps = apps.flatMap(({ name, recipe }) => {
    const text = recipe.variables[CONNECT_VARIABLE]
    return text && text !== process.env[CONNECT_VARIABLE]
      ? { name, connect: checkedConnect(text, `${CONNECT_VARIABLE} in ${file}`) }
      : []
  })
  const isGiven = (options.dataDir ?? connectionOf(options).connect) !== undefined
  const connect = localConnectOf({
    ...options,
    connect: isGiven
      ? connectOf(options, command)
      : (ofApps[0]?.connect ?? `embedded:${lastingDataFolder(folder)}`),
  })
  const other = ofApps.find(app => !areSameServers(serversNameOf(app.connect), serversNameOf(connect)))
  if (other === undefined) return connect
  throw new UsageError(
    `${file}, app ${other.name}: its ${CONNECT_VARIABLE} names other servers than the agent's, ${withoutSecret(connect)}; all apps of a file need the same servers`,
  )
}
