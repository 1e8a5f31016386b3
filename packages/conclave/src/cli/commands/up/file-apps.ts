// The apps of an ecosystem file in a running `up`, and how they follow an edit of the file. An ordinary restart carries the
// change of each app, so it has the usual trial, commit and rollback. A caller on this host supplies its variables through
// `file-service.ts`. Other hosts learn from the restart's request that they should apply their own file.

import { basename, dirname } from 'node:path'
import type { ApplyOrder, Recipe, RecipeSource } from '@conclave/cluster'
import { codeOf, forShell, messageOf, UsageError } from '@conclave/core'
import { CONNECT_VARIABLE } from '../../../api/settings.ts'
import type { Outcome } from '../../agents/file-session.ts'
import type { LocalPresence } from '../../agents/local-presence.ts'
import { areSameServers, serversNameOf } from '../../agents/servers-name.ts'
import type { Variables } from '../../ecosystem/caller-variables.ts'
import { readEcosystem, type Ecosystem, type EcosystemOptions } from '../../ecosystem/ecosystem.ts'
import type { PlannedApp } from '../../ecosystem/planned-app.ts'
import {
  changesOf,
  describeSkippedEdits,
  needsNewAgent,
  publicPortOf,
  type FileChanges,
} from '../../ecosystem/file-changes.ts'
import type { AppRun } from './app-run.ts'

export interface FileParts {
  readonly source: EcosystemOptions
  readonly connect: string
  readonly presence: LocalPresence
  /** The warnings that `up` has printed. */
  readonly warnings: readonly string[]
  /** See `RecipeSource.problem`. It concerns only the apps that `up` starts. */
  readonly startProblem: string | undefined
  /** Creates the agent of an app, without starting it. Rejects with `UsageError`. */
  readonly createRun: (app: PlannedApp, recipes: RecipeSource) => Promise<AppRun>
  readonly onEvent: (event: FileEvent) => void
}

/** What the agent's log should say. */
export type FileEvent =
  | { readonly type: 'appEnded'; readonly name: string; readonly message: string }
  | { readonly type: 'failure'; readonly message: string }

type ReadOptions = Parameters<RecipeSource['read']>[0]

export class FileApps implements AsyncDisposable {
  readonly parts: FileParts
  /** What earlier callers have laid over the agent's variables, if all their restarts have passed. */
  variables: Variables = {}
  /** The variables of the caller on this host that is applying the file. They include `variables`. */
  staged: Variables | undefined
  /** Called after an app has started or ended. */
  onChange: () => void = () => {}
  readonly #runs = new Map<string, AppRun>()
  /** The apps that a caller on another host has applied with `--prune`. The removed apps end once no other app is missing here. */
  readonly #applied = new Set<string>()
  /** Apps start and end in one operation at a time. */
  #turn: Promise<unknown> = Promise.resolve()
  #isClosed = false

  constructor(parts: FileParts) {
    this.parts = parts
  }

  get runs(): readonly AppRun[] {
    return [...this.#runs.values()]
  }

  get apps(): readonly PlannedApp[] {
    return this.runs.map(({ app }) => app)
  }

  /** The command that applies the file. */
  get command(): string {
    return `conclave restart ${forShell(basename(this.parts.source.file))}`
  }

  /** Rejects with `UsageError`. */
  read(callerVariables: Variables, relocate?: ReadOptions['relocate']): Promise<Ecosystem> {
    return readEcosystem({ ...this.parts.source, callerVariables, isRunning: true }, relocate)
  }

  /** Creates the agents of these apps, without starting them. Rejects with `UsageError`. */
  async add(apps: readonly PlannedApp[]): Promise<readonly AppRun[]> {
    const runs = await Promise.all(apps.map(app => this.#create(app)))
    if (this.#isClosed) throw new UsageError('the agent shuts down')
    for (const run of runs) this.#runs.set(run.app.name, run)
    this.#publish()
    return runs
  }

  /** Returns what applying the file would change. Rejects with `UsageError` if any of its apps cannot run. */
  async check({ apps }: Ecosystem): Promise<FileChanges> {
    const { source, connect, presence } = this.parts
    const changes = changesOf(this.apps, apps)
    for (const app of apps) {
      const own = app.recipe.variables[CONNECT_VARIABLE]
      const hasOtherServers =
        !!own &&
        own !== process.env[CONNECT_VARIABLE] &&
        !areSameServers(serversNameOf(own), serversNameOf(connect))
      const obstacle =
        app.obstacle ??
        (hasOtherServers
          ? `its ${CONNECT_VARIABLE} names other servers than the agent's, which needs 'conclave down' and 'conclave up'`
          : undefined) ??
        (changes.added.includes(app) ? presence.describeRival(app.name) : undefined)
      if (obstacle !== undefined) throw new UsageError(`${source.file}, app ${app.name}: ${obstacle}`)
      await (await this.#create(app)).close()
    }
    return changes
  }

  /** Starts the added apps, and gives the replaced apps their new agents. With `prunes`, a removed app first frees a port that is needed. */
  start({ added, kept, replaced, removed }: FileChanges, prunes: boolean): Promise<Outcome> {
    return this.#inTurn(async () => {
      const needed = [...added, ...kept, ...replaced].map(publicPortOf)
      const inTheWay = removed.filter(app => prunes && needed.includes(publicPortOf(app) ?? 0))
      const outcomes = [await this.#end(inTheWay)]
      if (replaced.length > 0) outcomes.push(await this.#replace(replaced))
      if (outcomes.every(({ failures }) => failures.length === 0))
        outcomes.push(await this.#launch(added.filter(({ name }) => !this.#runs.has(name))))
      return joinOutcomes(outcomes)
    })
  }

  end(apps: readonly PlannedApp[]): Promise<Outcome> {
    return this.#inTurn(() => this.#end(apps))
  }

  /** Waits until these apps are ready or have failed. */
  async judge(runs: readonly AppRun[]): Promise<Outcome> {
    const failures = await Promise.all(runs.map(run => run.judge()))
    const failed = runs.filter((_, index) => failures[index] !== undefined)
    return {
      news: runs.filter(run => !failed.includes(run)).map(run => run.describeState()),
      warnings: [],
      failures: failures.flatMap(failure => failure?.reason ?? []),
      output: failed.map(({ lastFailure }) => lastFailure).join(''),
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.runs.map(run => run.close()))
  }

  #inTurn(work: () => Promise<Outcome>): Promise<Outcome> {
    const outcome = this.#turn.then(work)
    this.#turn = outcome.catch(() => {})
    return outcome
  }

  async #create(app: PlannedApp): Promise<AppRun> {
    const { source, createRun } = this.parts
    try {
      return await createRun(app, this.#recipesOf(app))
    } catch (error) {
      if (codeOf(error) !== 'USAGE') throw error
      throw new UsageError(`${source.file}, app ${app.name}: ${messageOf(error)}`, error)
    }
  }

  /** An app that fails keeps its agent, as it does under `up`. */
  async #launch(apps: readonly PlannedApp[]): Promise<Outcome> {
    const runs = await this.add(apps)
    // `judge` reports a failed start.
    for (const run of runs) run.start().catch(() => {})
    return this.judge(runs)
  }

  /** All old agents end first, so that two apps can swap their ports. */
  async #replace(apps: readonly PlannedApp[]): Promise<Outcome> {
    const runs = (): readonly AppRun[] => apps.flatMap(({ name }) => this.#runs.get(name) ?? [])
    const previous = runs().map(({ app }) => app)
    await Promise.all(runs().map(run => run.close()))
    const outcome = await this.#launch(apps)
    if (outcome.failures.length === 0) return outcome
    await Promise.all(runs().map(run => run.close()))
    const restored = await this.#launch(previous)
    const warnings = restored.news.map(state => `the previous settings apply again, and ${state}`)
    return { ...outcome, news: [], warnings, failures: [...outcome.failures, ...restored.failures] }
  }

  async #end(apps: readonly PlannedApp[]): Promise<Outcome> {
    const runs = apps.flatMap(({ name }) => this.#runs.get(name) ?? [])
    await Promise.all(runs.map(run => run.close()))
    for (const { app } of runs) this.#runs.delete(app.name)
    this.#publish()
    const news = runs.map(({ app }) => `${app.name} has left the file, and has ended`)
    for (const [index, { app }] of runs.entries())
      this.parts.onEvent({ type: 'appEnded', name: app.name, message: news[index]! })
    return { news, warnings: [], failures: [], output: '' }
  }

  #publish(): void {
    if (this.#isClosed) return
    const { source, presence } = this.parts
    presence.update({ programs: [...this.#runs.keys()], folders: foldersOf(source, this.apps) })
    this.onChange()
  }

  /** Rereads the file for each restart of one app. */
  #recipesOf({ name, recipe: first }: PlannedApp): RecipeSource {
    let restart: Restart | undefined
    return {
      first,
      // An app that a restart adds has passed the check of the file.
      problem: this.#runs.size === 0 ? this.parts.startProblem : undefined,
      onRestart: order => {
        const own = (restart = { order, staged: this.staged })
        return isCommitted => {
          if (restart === own) restart = undefined
          this.#conclude(name, own, isCommitted)
        }
      },
      read: async options => {
        if (options.isForRestart) return this.#reread(name, restart ?? {}, options)
        const { apps } = await this.read(this.variables, options.relocate)
        const app = apps.find(each => each.name === name)
        if (app === undefined || app.obstacle !== undefined)
          throw new UsageError(`${name} cannot run from this file`)
        return app.recipe
      },
    }
  }

  async #reread(name: string, restart: Restart, { relocate, warn }: ReadOptions): Promise<Recipe> {
    const { order, staged } = restart
    const { file } = this.parts.source
    const { command } = this
    const run = this.#runs.get(name)!
    const isApplying = (order ?? staged) !== undefined
    const present = await this.read(staged ?? this.variables, relocate)
    const next = present.apps.find(app => app.name === name)
    const changes = changesOf(this.apps, present.apps)
    if (staged === undefined) {
      for (const warning of present.warnings) if (!this.parts.warnings.includes(warning)) warn(warning)
      if (order !== undefined) await this.#startForOtherHost(present, order, warn)
      else for (const app of changes.added) warn(`the new app ${app.name} needs '${command}' on that host`)
    }
    if (next === undefined && isApplying) return run.app.recipe
    if (next === undefined)
      throw new UsageError(`${file} no longer has the app ${name}; '${command} --prune' ends it`)
    if (next.obstacle !== undefined) throw new UsageError(`${file}, app ${name}: ${next.obstacle}`)
    const isAssigned = ({ recipe }: PlannedApp): boolean => recipe.conventions.port === 'assigned'
    if (isAssigned(next) !== isAssigned(run.app) && (!isApplying || needsNewAgent(run.app, next)))
      throw new UsageError(
        `${file} changes who listens on the PORT of ${name}, which needs '${command}' on that host`,
      )
    describeSkippedEdits(run.app, next, { command, isApplying }).forEach(warn)
    restart.next = isApplying ? await run.tryOut(next) : { ...run.app, recipe: next.recipe }
    restart.changes = changes
    // The restart may have been cancelled during the evaluation.
    if (restart.hasFailed) void run.adopt(run.app)
    return next.recipe
  }

  /** A caller on another host cannot call `start`, so the first restart that reaches this host does. */
  async #startForOtherHost(
    present: Ecosystem,
    { prunes }: ApplyOrder,
    warn: ReadOptions['warn'],
  ): Promise<void> {
    const changes = await this.check(present)
    if (!prunes)
      for (const { name } of changes.removed) warn(describeRemoved(name, `${this.command} --all-hosts`))
    const { failures } = await this.start({ ...changes, replaced: [] }, prunes)
    if (failures.length > 0) throw new UsageError(failures.join('; '))
    if (prunes) for (const { name } of changes.added) this.#applied.add(name)
  }

  #conclude(name: string, restart: Restart, isCommitted: boolean): void {
    const { order, staged, next, changes } = restart
    const run = this.#runs.get(name)
    restart.hasFailed = !isCommitted
    if (!isCommitted) this.#applied.clear()
    if (run === undefined || next === undefined) return
    void run.adopt(isCommitted ? next : run.app)
    if (!isCommitted) return
    this.#publish()
    if (order?.prunes !== true || staged !== undefined) return
    const { kept, replaced, removed } = changes!
    this.#applied.add(name)
    if (![...kept, ...replaced].every(app => this.#applied.has(app.name))) return
    this.#applied.clear()
    this.end(removed).catch((error: unknown) =>
      this.parts.onEvent({ type: 'failure', message: messageOf(error) }),
    )
  }
}

/** One restart of one app. */
interface Restart {
  readonly order?: ApplyOrder | undefined
  readonly staged?: Variables | undefined
  /** What the app becomes at the commit. Set once the file has been read. */
  next?: PlannedApp
  changes?: FileChanges
  hasFailed?: boolean
}

/** See `AgentEntry.folders`. */
export function foldersOf(
  { folder, file }: EcosystemOptions,
  apps: readonly PlannedApp[],
): readonly string[] {
  return [...new Set([folder, dirname(file), ...apps.map(({ recipe }) => recipe.folder!)])]
}

export function describeRemoved(name: string, command: string): string {
  return `${name} has left the file, and keeps running; '${command} --prune' ends it`
}

export function joinOutcomes(outcomes: readonly Outcome[]): Outcome {
  return {
    news: outcomes.flatMap(({ news }) => news),
    warnings: outcomes.flatMap(({ warnings }) => warnings),
    failures: outcomes.flatMap(({ failures }) => failures),
    output: outcomes.map(({ output }) => output).join(''),
  }
}
