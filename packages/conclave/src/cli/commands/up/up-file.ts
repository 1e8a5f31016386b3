import { dirname } from 'node:path'
import { withoutSecret } from '@conclave/client'
import type { Agent } from '@conclave/cluster'
import {
  codeOf,
  ConclaveError,
  formatEndpoint,
  isLoopback,
  messageOf,
  nodeClock,
  orAborted,
  sleep,
  UsageError,
  withFields,
  WorkingFolder,
} from '@conclave/core'
import {
  createLocalAgent,
  localConnectOf,
  startWithServer,
  type LocalCluster,
} from '../../../api/local-cluster/local-cluster.ts'
import { nodeLogger, showNodeWarnings } from '../../../api/local-cluster/node-log.ts'
import { checkedConnect, CONNECT_VARIABLE } from '../../../api/settings.ts'
import { lastingDataFolder } from '../../agents/lasting-data-folder.ts'
import { LocalPresence } from '../../agents/local-presence.ts'
import { areSameServers, serversNameOf } from '../../agents/servers-name.ts'
import { explainConnecting } from '../../connecting/explain-connecting.ts'
import {
  recipesOf,
  type Ecosystem,
  type EcosystemOptions,
  type PlannedApp,
} from '../../ecosystem/ecosystem.ts'
import { connectionOf } from '../../input/connection-options.ts'
import { verboseLogger } from '../../input/options.ts'
import { aborted } from '../../interrupt.ts'
import { say, sayAt, warn } from '../../terminal/output.ts'
import { probesOf, probesOfAll } from './probes.ts'
import { agentOptionsOf } from '../../input/program-values.ts'
import { appWording, tellIfStopped, tellOfReplicas } from './tell-of-replicas.ts'
import { untilReady, type NotReady } from './until-ready.ts'
import { connectOf } from './up-options.ts'
import { observeCluster, tellHowToLook, type UpContext } from './up-program.ts'
import { warnOfTarget } from './warn-of-target.ts'
import { sourcesOf, watchSources } from './watch-sources.ts'

/** How often an app whose stable port is taken tries again. */
const RETRY_INTERVAL_MS = 2_000

/** Runs one agent for each app of an ecosystem file, until the signal aborts. It fails only if no app can start. */
export async function upFile(
  ecosystem: Ecosystem,
  source: EcosystemOptions,
  context: UpContext,
): Promise<void> {
  const { options, caller, signal } = context
  const { apps } = ecosystem
  const { file, folder } = source
  if (apps.every(({ obstacle }) => obstacle !== undefined))
    throw new UsageError(
      `${file}, app ${apps[0]!.name}: ${apps[0]!.obstacle}${dirname(file) === folder ? '' : '; relative paths start at the folder in which you run the command'}`,
    )
  const connect = connectOfFile(ecosystem, source, context)
  for (const warning of ecosystem.warnings) warn(warning)
  showNodeWarnings('warn')
  await using presence = await LocalPresence.open({
    programs: apps.map(({ name }) => name),
    alias: options.name,
    folders: [...new Set([folder, dirname(file), ...apps.map(({ recipe }) => recipe.folder!)])],
    connect,
    cluster: options.cluster,
    clientConfig: options.clientConfig && new WorkingFolder().locate(options.clientConfig),
    log: caller?.log,
    onOutput: caller?.onOutput,
    isExclusive: true,
  })
  const create = (app: PlannedApp): Promise<LocalCluster> => {
    const { logger } = { ...nodeLogger(), ...verboseLogger(context.command) }
    const own = app.recipe.variables[CONNECT_VARIABLE]
    return createLocalAgent({
      ...agentOptionsOf({ failOpen: true, rollback: true, ...app.settings }, true),
      name: app.name,
      nodes: app.settings.nodes,
      tasks: [],
      command: app.recipe.command,
      recipes: recipesOf(app, ecosystem, source),
      tapOutput: presence.tapOf(app.name),
      // An app may have a secret of its own for the hub.
      connect: own?.includes('@') ? own : connect,
      cluster: options.cluster,
      clientConfig: options.clientConfig,
      sessionTimeoutMs: options.sessionTimeout,
      logger: logger && withFields(logger, { program: app.name }),
    })
  }
  const named = (app: PlannedApp) => (error: unknown) => {
    throw error instanceof UsageError && codeOf(error) === 'USAGE'
      ? new UsageError(`${file}, app ${app.name}: ${error.message}`, error)
      : error
  }
  const locals = await Promise.all(apps.map(app => Promise.resolve(app).then(create).catch(named(app))))
  const runs = apps.map((app, index) => new AppRun(app, locals[index]!, () => create(app), presence, context))
  await using _runs = {
    [Symbol.asyncDispose]: async () => void (await Promise.all(runs.map(run => run.close()))),
  }
  const outcomes = Promise.all(runs.map(run => run.outcome))
  // The servers are the same for all apps, so their failure ends the command.
  await explainConnecting(
    { ...connectionOf(options), connect },
    Promise.all(runs.map(({ started }) => started)),
  )
  await using cluster = await observeCluster(locals[0]!, context)
  context.probes.current = probesOfAll(() =>
    runs.map(run => (run.probes ??= probesOf(run.agent, cluster.zk, run.app.settings.startTimeout))),
  )
  for (const { name, settings } of apps)
    void warnOfTarget(cluster, { name, nodes: settings.nodes }, `${name}'s instances:`)
  const failures = await orAborted(outcomes, signal).catch(() => undefined)
  if (failures === undefined) return
  for (const [index, failure] of failures.entries())
    if (failure !== undefined) caller?.showOutput(presence.failureOf(apps[index]!.name))
  const summary = failures.flatMap((failure, index) =>
    failure === undefined
      ? []
      : `${apps[index]!.name} has not started: ${apps[index]!.obstacle ?? failure.reason}`,
  )
  if (failures.every(failure => failure?.isSlow === false) && runs.every(run => !run.hasWorked))
    throw new ConclaveError(summary.join('; '), { code: 'NODES_DO_NOT_START' })
  for (const sentence of summary) sayAt('error', `conclave: ${sentence}; the agent keeps trying`)
  tellHowToLook(locals[0]!, context)
  caller?.release(summary.length === 0)
  await aborted(signal)
}

/** The agent of one app. */
class AppRun {
  readonly app: PlannedApp
  /** Resolves when the agent is registered, or waits for its port. */
  readonly started: Promise<void>
  readonly outcome: Promise<NotReady | undefined>
  probes: ReturnType<typeof probesOf> | undefined
  readonly #presence: LocalPresence
  readonly #context: UpContext
  readonly #closing = new AbortController()
  #local: LocalCluster

  constructor(
    app: PlannedApp,
    local: LocalCluster,
    create: () => Promise<LocalCluster>,
    presence: LocalPresence,
    context: UpContext,
  ) {
    this.app = app
    this.#local = local
    this.#presence = presence
    this.#context = context
    const starting = this.#start()
    const readiness = untilReady(local.agent, starting, app.settings.startTimeout)
    const portProblem = starting.then(
      () => undefined,
      (error: unknown) => {
        if (codeOf(error) !== 'LISTEN') throw error
        void this.#retry(create)
        return messageOf(error)
      },
    )
    this.started = portProblem.then(() => {})
    this.outcome = portProblem.then(
      reason => (reason === undefined ? readiness : { reason, isSlow: false }),
      () => undefined,
    )
  }

  get agent(): Agent {
    return this.#local.agent
  }

  get hasWorked(): boolean {
    return this.agent.nodes().some(({ state }) => state === 'up')
  }

  close(): Promise<void> {
    this.#closing.abort()
    return this.#local.close()
  }

  get #signal(): AbortSignal {
    return AbortSignal.any([this.#context.signal, this.#closing.signal])
  }

  async #start(): Promise<void> {
    const { name, recipe, settings } = this.app
    const { agent } = this
    const { listen, watch = this.#context.options.watch ? ['.'] : undefined } = settings
    const signal = this.#signal
    this.#presence.watch(name, agent)
    tellOfReplicas(agent, appWording(name), signal)
    const sources = watch && (await sourcesOf(recipe.command!, recipe.folder!, watch))
    await startWithServer(this.#local, own => agent.start(own), signal)
    tellIfStopped(agent, name)
    if (listen !== undefined) {
      const advice = isLoopback(listen.host)
        ? `; to let other machines connect, give it conclave: { listen: '0.0.0.0:${listen.port}' }`
        : ''
      say(`${name} is at http://${formatEndpoint(listen)}${advice}`)
    }
    if (sources !== undefined) void watchSources(agent, sources, signal)
  }

  async #retry(create: () => Promise<LocalCluster>): Promise<void> {
    const signal = this.#signal
    while (!signal.aborted) {
      try {
        await sleep(nodeClock, RETRY_INTERVAL_MS, signal)
        const local = await create()
        signal.throwIfAborted()
        this.#local = local
        this.probes = undefined
        return await this.#start()
      } catch {
        // The first failure has been reported.
      }
    }
  }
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
