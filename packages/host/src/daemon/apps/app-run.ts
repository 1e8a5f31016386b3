import { isDeepStrictEqual } from 'node:util'
import { supervisorOf, type AgentSettings, type RecipeSource } from '@conclave/cluster'
import { formatEndpoint, nodeClock, withFields, WorkingFolder, type Logger } from '@conclave/core'
import { portOpener } from '@conclave/supervisor'
import {
  createLocalAgent,
  healthOfCopies,
  startWithServer,
  type LocalCluster,
} from '../../local-cluster/local-cluster.ts'
import { CONNECT_VARIABLE } from '../../base/settings.ts'
import type { DaemonContext } from '../events.ts'
import { FAILURE_LINES, type LocalPresence } from '../control/local-presence.ts'
import type { ProgramOutput } from '../logs/program-output.ts'
import type { AppSettings, PlannedApp } from '../plan/planned-app.ts'
import { withFixedSettings } from '../plan/file-changes.ts'
import { agentOptionsOf } from '../plan/program-values.ts'
import { count } from '../../base/wording.ts'
import { untilReady, type NotReady } from '../watch/until-ready.ts'
import { sourcesOf, watchSources, type Sources } from '../watch/watch-sources.ts'

/** How Node.js, Bun, Python, Go, Java and Windows report a taken port. */
const COLLISION = /EADDRINUSE|address (is )?already in use|only one usage of each socket address/i

export interface AppParts {
  readonly connect: string
  readonly recipes: RecipeSource
  readonly presence: LocalPresence
  readonly cluster: string
  readonly clientConfig: string | undefined
  readonly sessionTimeoutMs: number | undefined
  readonly logger: Logger | undefined
  /** Whether an app without a `watch` of its own follows its folder. */
  readonly watchesAll: boolean
}

/** The agent of one app of an ecosystem file. */
export class AppRun {
  /** The app as it was last committed. */
  app: PlannedApp
  readonly local: LocalCluster
  readonly #context: DaemonContext
  readonly #watchesAll: boolean
  readonly #output: ProgramOutput
  readonly #closed = new AbortController()
  /** The checks of each version of the app, so that a rollback can restore them at once. */
  readonly #checks = new WeakMap<AppSettings, AgentSettings['health']>()
  #watcher: AbortController | undefined
  #started: Promise<void> | undefined
  #startedAtMs = 0
  /** Why the stable port cannot listen. */
  #portProblem: string | undefined

  private constructor(app: PlannedApp, local: LocalCluster, parts: AppParts, context: DaemonContext) {
    this.app = app
    this.local = local
    this.#watchesAll = parts.watchesAll
    this.#output = parts.presence.outputOf(app.name)
    this.#context = { emit: context.emit, signal: AbortSignal.any([context.signal, this.#closed.signal]) }
  }

  /** Rejects with `UsageError`. */
  static async create(app: PlannedApp, parts: AppParts, context: DaemonContext): Promise<AppRun> {
    const { name, settings, recipe } = app
    const { connect, recipes, presence, cluster, clientConfig, sessionTimeoutMs, logger } = parts
    const own = recipe.variables[CONNECT_VARIABLE]
    const output = presence.outputOf(name)
    const local = await createLocalAgent({
      ...optionsOf(settings),
      name,
      nodes: settings.nodes,
      tasks: [],
      command: recipe.command,
      recipes,
      startOffline: settings.startOffline,
      tapOutput: output.tap,
      openStablePort: (listen, portLogger, onEvent) =>
        portOpener(problem => (run.#portProblem = problem))(listen, portLogger, event => {
          if (event.type === 'bound') run.#portProblem = event.problem
          onEvent(event)
        }),
      // An app may have a secret of its own for the hub.
      connect: own?.includes('@') ? own : connect,
      cluster,
      clientConfig,
      sessionTimeoutMs,
      logger: logger && withFields(logger, { program: name }),
    })
    const run: AppRun = new AppRun(app, local, parts, context)
    await run.#prepareChecks(app)
    output.watch(local.agent)
    return run
  }

  get works(): boolean {
    return this.#portProblem === undefined && this.local.agent.nodes().some(({ state }) => state === 'up')
  }

  /** See `ProgramHealth.unreachable`. */
  get unreachable(): string | undefined {
    return supervisorOf(this.local.agent).snapshot().health.unreachable
  }

  /** See `OutputMemory.failure`. */
  get lastFailure(): string {
    return this.#output.memory.failure(this.#startedAtMs, FAILURE_LINES)
  }

  /** Resolves when the agent is registered, or has started offline. */
  start(): Promise<void> {
    return (this.#started ??= this.#start())
  }

  async #start(): Promise<void> {
    const { name, recipe, settings } = this.app
    const { agent } = this.local
    const { emit, signal } = this.#context
    const { listen, logs } = settings
    this.#startedAtMs = nodeClock.wallMs()
    this.#output.configure(logs, recipe.folder)
    emit({ type: 'appStarting', name, agent, signal })
    const sources = await this.#readSources()
    await startWithServer(this.local, own => agent.start(own), signal)
    const isServing = agent.size > 0 && this.#portProblem === undefined
    emit({ type: 'appStarted', name, agent, listen: isServing ? listen : undefined })
    this.#watch(sources)
  }

  /** Resolves with `undefined` when the app is ready, and otherwise with a whole sentence about it. Call `start` first. */
  async judge(): Promise<NotReady | undefined> {
    const { name, settings, recipe, obstacle } = this.app
    const { agent } = this.local
    const outcome = await untilReady(
      agent,
      this.#started!,
      this.#context,
      settings.startTimeout,
      recipe.conventions.restartDelayMs,
    )
    const prefix = `${name} has not started: `
    if (this.#portProblem !== undefined && !agent.isStopped)
      return { reason: prefix + this.#portProblem, isSlow: false }
    if (outcome === undefined) return undefined
    if (outcome.isFallback) return { ...outcome, reason: `${name}: ${outcome.reason}` }
    const advice = describeCollision(this.app, this.lastFailure) ?? this.app.advice
    return {
      ...outcome,
      reason:
        prefix + (obstacle ?? (advice === undefined ? outcome.reason : `${outcome.reason} (${advice})`)),
    }
  }

  describeState(): string {
    const { name, settings } = this.app
    const { isStopped, size } = this.local.agent
    const address = settings.listen && size > 0 ? ` at http://${formatEndpoint(settings.listen)}` : ''
    return isStopped ? `${name} stays stopped` : `${name} runs ${count(size, 'replica')}${address}`
  }

  /**
   * Gives the agent the settings for the trial of an edited app, and returns the app for `adopt`. Surplus replicas leave before
   * the trial, because the new version may allow only one. Added replicas wait for the commit, so they never run the old version.
   */
  async tryOut(edited: PlannedApp): Promise<PlannedApp> {
    const next = withFixedSettings(this.app, edited)
    await this.#prepareChecks(next)
    this.#configure(next, Math.min(next.settings.nodes, this.app.settings.nodes))
    return next
  }

  /** Ends a trial, with the result of `tryOut` or with the previous app. */
  async adopt(app: PlannedApp): Promise<void> {
    const watchedOf = ({ settings, recipe }: PlannedApp): unknown => [
      settings.watch,
      settings.ignoreWatch,
      recipe.folder,
      recipe.command,
    ]
    const watchesSame = isDeepStrictEqual(watchedOf(app), watchedOf(this.app))
    this.app = app
    this.#configure(app, app.settings.nodes)
    if (!watchesSame) this.#watch(await this.#readSources())
  }

  close(): Promise<void> {
    this.#closed.abort()
    return this.local.close()
  }

  async #prepareChecks({ settings, recipe }: PlannedApp): Promise<void> {
    this.#checks.set(settings, await healthOfCopies(optionsOf(settings), new WorkingFolder(recipe.folder)))
  }

  #configure({ settings, recipe }: PlannedApp, size: number): void {
    const { agent } = this.local
    const options = optionsOf(settings)
    this.#output.configure(settings.logs, recipe.folder)
    supervisorOf(agent).configure({
      ...options,
      graceMs: options.drainTimeoutMs,
      health: this.#checks.get(settings),
    })
    agent.scale(size)
  }

  async #readSources(): Promise<Sources | undefined> {
    const { recipe, settings } = this.app
    const { watch = this.#watchesAll ? ['.'] : undefined, ignoreWatch } = settings
    return watch && sourcesOf(recipe.command, recipe.folder, watch, ignoreWatch)
  }

  #watch(sources: Sources | undefined): void {
    this.#watcher?.abort()
    if (sources === undefined) return
    this.#watcher = new AbortController()
    void watchSources(this.local.agent, sources, {
      ...this.#context,
      signal: AbortSignal.any([this.#context.signal, this.#watcher.signal]),
    })
  }
}

function optionsOf(settings: AppSettings): ReturnType<typeof agentOptionsOf> {
  return agentOptionsOf({ failOpen: true, rollback: true, ...settings }, true)
}

/** Names the change that an app needs, if the last `output` of a failed replica shows that its port was taken. */
function describeCollision({ settings, recipe }: PlannedApp, output: string): string | undefined {
  if (!COLLISION.test(output)) return undefined
  const read = recipe.conventions.hasChannel ? 'process.env.PORT' : 'the variable PORT'
  const change = `listen on ${read} instead of a hard-coded port`
  if (settings.listen !== undefined)
    return `its port is taken: ${change}, or run one instance with exec_mode: 'fork'`
  if (settings.port !== undefined) return `its port is taken: ${change}`
  if (settings.nodes === 1)
    return 'its port is taken: end the program that has the port, such as the same app under pm2'
  const port = /(?:EADDRINUSE.*:|port:? )(\d{2,5})\b/i.exec(output)?.[1] ?? 'PORT_NUMBER'
  return `its replicas collide on one port: ${change}, and add conclave: { listen: ${port} }`
}
