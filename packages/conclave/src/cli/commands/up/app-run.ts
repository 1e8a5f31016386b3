import type { RecipeSource } from '@conclave/cluster'
import { formatEndpoint, isLoopback, withFields } from '@conclave/core'
import { portOpener } from '@conclave/supervisor'
import {
  createLocalAgent,
  startWithServer,
  type LocalCluster,
} from '../../../api/local-cluster/local-cluster.ts'
import { nodeLogger } from '../../../api/local-cluster/node-log.ts'
import { CONNECT_VARIABLE } from '../../../api/settings.ts'
import type { LocalPresence } from '../../agents/local-presence.ts'
import type { PlannedApp } from '../../ecosystem/ecosystem.ts'
import { verboseLogger } from '../../input/options.ts'
import { agentOptionsOf } from '../../input/program-values.ts'
import { say } from '../../terminal/output.ts'
import { appWording, tellIfIdle, tellOfReplicas } from './tell-of-replicas.ts'
import { untilReady, type NotReady } from './until-ready.ts'
import type { UpContext } from './up-program.ts'
import { sourcesOf, watchSources } from './watch-sources.ts'

export interface AppParts {
  readonly connect: string
  readonly recipes: RecipeSource
  readonly presence: LocalPresence
}

/** The agent of one app of an ecosystem file. */
export class AppRun {
  readonly app: PlannedApp
  readonly local: LocalCluster
  readonly #context: UpContext
  /** Why the stable port could not listen at the start. */
  #portProblem: string | undefined

  private constructor(app: PlannedApp, local: LocalCluster, context: UpContext) {
    this.app = app
    this.local = local
    this.#context = context
  }

  /** Rejects with `UsageError`. */
  static async create(
    app: PlannedApp,
    { connect, recipes, presence }: AppParts,
    context: UpContext,
  ): Promise<AppRun> {
    const { name, settings, recipe } = app
    const { cluster, clientConfig, sessionTimeout, startOffline } = context.options
    const { logger } = { ...nodeLogger(), ...verboseLogger(context.command) }
    const own = recipe.variables[CONNECT_VARIABLE]
    const local = await createLocalAgent({
      ...agentOptionsOf({ failOpen: true, rollback: true, ...settings }, true),
      name,
      nodes: settings.nodes,
      tasks: [],
      command: recipe.command,
      recipes,
      startOffline,
      tapOutput: presence.tapOf(name),
      openStablePort: portOpener(problem => (run.#portProblem = problem)),
      // An app may have a secret of its own for the hub.
      connect: own?.includes('@') ? own : connect,
      cluster,
      clientConfig,
      sessionTimeoutMs: sessionTimeout,
      logger: logger && withFields(logger, { program: name }),
    })
    const run: AppRun = new AppRun(app, local, context)
    presence.watch(name, local.agent)
    return run
  }

  get works(): boolean {
    return this.#portProblem === undefined && this.local.agent.nodes().some(({ state }) => state === 'up')
  }

  /** Resolves when the agent is registered, or has started offline. */
  async start(): Promise<void> {
    const { name, recipe, settings } = this.app
    const { agent } = this.local
    const { options, signal } = this.#context
    const { listen, watch = options.watch ? ['.'] : undefined } = settings
    tellOfReplicas(agent, appWording(name), signal)
    const sources = watch && (await sourcesOf(recipe.command!, recipe.folder!, watch))
    await startWithServer(this.local, own => agent.start(own), signal)
    tellIfIdle(agent, name)
    if (listen !== undefined && agent.size > 0 && this.#portProblem === undefined) {
      const advice = isLoopback(listen.host)
        ? `; to let other machines connect, give it conclave: { listen: '0.0.0.0:${listen.port}' }`
        : ''
      say(`${name} is at http://${formatEndpoint(listen)}${advice}`)
    }
    if (sources !== undefined) void watchSources(agent, sources, signal)
  }

  /** Resolves with `undefined` when the app is ready, and otherwise with a whole sentence about it. */
  async judge(started: Promise<void>): Promise<NotReady | undefined> {
    const { name, settings, obstacle, advice } = this.app
    const outcome = await untilReady(this.local.agent, started, settings.startTimeout)
    const prefix = `${name} has not started: `
    if (this.#portProblem !== undefined && !this.local.agent.isStopped)
      return { reason: prefix + this.#portProblem, isSlow: false }
    if (outcome === undefined) return undefined
    return {
      ...outcome,
      reason:
        prefix + (obstacle ?? (advice === undefined ? outcome.reason : `${outcome.reason} (${advice})`)),
    }
  }
}
