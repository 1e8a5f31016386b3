// The apps of an ecosystem file in a running `up`, and the shell of `apply-machine.ts`. An ordinary restart carries the change
// of each app, so it has the usual trial, commit and rollback. A caller on this host supplies its variables through
// `file-service.ts`. Other hosts learn from the restart's request that they should apply their own file.

import { basename, dirname } from 'node:path'
import type { ApplyOrder, Recipe, RecipeSource } from '@conclave/cluster'
import { codeOf, deferred, forShell, messageOf, UsageError, type Deferred } from '@conclave/core'
import { CONNECT_VARIABLE } from '../../base/settings.ts'
import type { DaemonContext } from '../events.ts'
import type { LocalPresence } from '../control/local-presence.ts'
import { areSameServers, serversNameOf } from '../entries/servers-name.ts'
import type {
  ApplyCall,
  ApplyEffect,
  ApplyEvent,
  Edit,
  Refusal,
  Report,
  Verdict,
} from '../plan/apply-events.ts'
import { ApplyMachine } from '../plan/apply-machine.ts'
import type { Variables } from '../plan/caller-variables.ts'
import type { Ecosystem, PlannedApp } from '../plan/planned-app.ts'
import { changesOf, describeSkippedEdits, needsNewAgent, type FileChanges } from '../plan/file-changes.ts'
import type { AppRun } from './app-run.ts'
import { describeEnded, describeRemoved, outcomeOf } from './file-outcome.ts'
import { watchTrial } from './trial-replicas.ts'

/** Both paths are absolute, with their links unresolved. */
export interface FileSource {
  readonly file: string
  /** The folder in which `up` runs. */
  readonly folder: string
  readonly environment: string | undefined
}

export interface FileParts {
  readonly source: FileSource
  /** Evaluates the file again. Rejects with `UsageError`. */
  readonly read: (callerVariables: Variables, relocate?: ReadOptions['relocate']) => Promise<Ecosystem>
  readonly connect: string
  readonly presence: LocalPresence
  /** The warnings that `up` has printed. */
  readonly warnings: readonly string[]
  /** See `RecipeSource.problem`. It concerns only the apps that `up` starts. */
  readonly startProblem: string | undefined
  /** Creates the agent of an app, without starting it. Rejects with `UsageError`. */
  readonly createRun: (app: PlannedApp, recipes: RecipeSource) => Promise<AppRun>
  readonly emit: DaemonContext['emit']
}

type ReadOptions = Parameters<RecipeSource['read']>[0]

interface Answer {
  readonly changes: FileChanges
  readonly report: Report
}

export class FileApps implements AsyncDisposable {
  readonly parts: FileParts
  /** What earlier callers have laid over the agent's variables, if all their restarts have passed. */
  variables: Variables = {}
  /** The variables of the caller on this host that is applying the file. They include `variables`. */
  staged: Variables | undefined
  /** Called after an app has started or ended. */
  onChange: () => void = () => {}
  readonly #runs = new Map<string, AppRun>()
  readonly #machine = new ApplyMachine()
  readonly #calls = new Map<number, Deferred<Answer>>()
  #lastId = 0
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

  /** Creates the first agents, without starting them. Rejects with `UsageError`. */
  async add(apps: readonly PlannedApp[]): Promise<readonly AppRun[]> {
    const runs = await Promise.all(apps.map(app => this.#create(app, this.parts.startProblem)))
    for (const run of runs) this.#runs.set(run.app.name, run)
    this.#step({ type: 'opened', apps })
    this.#publish()
    return runs
  }

  /** Rejects with `UsageError` if any app of the file cannot run. */
  async check({ apps }: Ecosystem): Promise<void> {
    const { source, connect, presence } = this.parts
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
        (this.#runs.has(app.name) ? undefined : presence.describeRival(app.name))
      if (obstacle !== undefined) throw new UsageError(`${source.file}, app ${app.name}: ${obstacle}`)
      await (await this.#create(app)).close()
    }
  }

  editOf({ apps }: Ecosystem, prunes: boolean): Edit {
    const namesOf = (matches: (run: AppRun) => boolean): string[] =>
      this.runs.filter(matches).map(({ app }) => app.name)
    return {
      apps,
      prunes,
      working: namesOf(run => run.works),
      stopped: namesOf(run => run.local.agent.isStopped),
    }
  }

  /** Returns the number of a new caller on this host. `closed` aborts when the caller has gone. */
  admit(closed: AbortSignal): number {
    const caller = ++this.#lastId
    closed.addEventListener('abort', () => this.#step({ type: 'callerLeft', caller }))
    return caller
  }

  call(call: ApplyCall): Promise<Answer> {
    const id = ++this.#lastId
    const answer = deferred<Answer>()
    this.#calls.set(id, answer)
    this.#step({ type: 'called', id, call })
    return answer.promise
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    this.#step({ type: 'closed' })
    await Promise.all(this.runs.map(run => run.close()))
  }

  #step(event: ApplyEvent): void {
    for (const effect of this.#machine.step(event)) this.#execute(effect)
  }

  #execute(effect: ApplyEffect): void {
    const report = (verdicts: readonly Verdict[]): void => this.#step({ type: 'done', verdicts })
    if (effect.type === 'replace') void this.#replace(effect.end, effect.launch).then(report)
    else if (effect.type === 'judge')
      void Promise.all(effect.names.map(name => judge(this.#runs.get(name)!))).then(report)
    else if (effect.type === 'concluded') this.#log(effect.report)
    else {
      const answer = this.#calls.get(effect.id)!
      this.#calls.delete(effect.id)
      if (effect.type === 'answer') answer.resolve(effect)
      else answer.reject(new Error(describeRefusal(effect.reason, this.parts.source.file)))
    }
  }

  /** Never rejects, because the machine waits for the verdicts. */
  async #replace(end: readonly string[], launch: readonly PlannedApp[]): Promise<readonly Verdict[]> {
    const onError = (error: unknown): void =>
      this.parts.emit({ type: 'applyFailed', description: messageOf(error) })
    await Promise.all(end.map(name => this.#runs.get(name)!.close().catch(onError)))
    const created = await Promise.allSettled(launch.map(app => this.#create(app)))
    if (this.#isClosed) return []
    const runs = created.flatMap(each => (each.status === 'fulfilled' ? each.value : []))
    for (const name of end) if (!runs.some(({ app }) => app.name === name)) this.#runs.delete(name)
    for (const run of runs) this.#runs.set(run.app.name, run)
    try {
      this.#publish()
    } catch (error) {
      onError(error)
    }
    // `judge` reports a failed start.
    for (const run of runs) run.start().catch(() => {})
    return Promise.all(
      created.map(async (each, index): Promise<Verdict> =>
        each.status === 'fulfilled'
          ? judge(each.value)
          : { name: launch[index]!.name, state: 'absent', problem: messageOf(each.reason) },
      ),
    )
  }

  #log(report: Report): void {
    const { emit } = this.parts
    const { news, warnings, failures } = outcomeOf({ ...report, ended: [] })
    for (const description of [...warnings, ...news]) emit({ type: 'rolledBack', description })
    for (const description of failures) emit({ type: 'applyFailed', description })
    for (const name of report.ended) emit({ type: 'appEnded', description: describeEnded(name) })
  }

  async #create(app: PlannedApp, problem?: string): Promise<AppRun> {
    const { source, createRun } = this.parts
    try {
      return await createRun(app, this.#recipesOf(app, problem))
    } catch (error) {
      if (codeOf(error) !== 'USAGE') throw error
      throw new UsageError(`${source.file}, app ${app.name}: ${messageOf(error)}`, error)
    }
  }

  #publish(): void {
    if (this.#isClosed) return
    const { source, presence } = this.parts
    presence.update({ programs: [...this.#runs.keys()], folders: foldersOf(source, this.apps) })
    this.onChange()
  }

  /** Rereads the file for each restart of one app. */
  #recipesOf({ name, recipe: first }: PlannedApp, problem: string | undefined): RecipeSource {
    let restart: Restart | undefined
    return {
      first,
      problem,
      onRestart: order => {
        const own: Restart = { id: ++this.#lastId, order, staged: this.staged }
        restart = own
        return isCommitted => {
          if (restart === own) restart = undefined
          void this.#conclude(name, own, isCommitted)
        }
      },
      read: async options => {
        if (options.isForRestart) return this.#reread(name, restart ?? { id: ++this.#lastId }, options)
        const { apps } = await this.parts.read(this.variables, options.relocate)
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
    const present = await this.parts.read(staged ?? this.variables, relocate)
    const next = present.apps.find(app => app.name === name)
    if (staged === undefined) {
      for (const warning of present.warnings) if (!this.parts.warnings.includes(warning)) warn(warning)
      const { added, removed } = changesOf(this.apps, present.apps)
      if (order === undefined)
        for (const app of added) warn(`the new app ${app.name} needs '${command}' on that host`)
      else await this.check(present)
      if (order?.prunes === false)
        for (const app of removed) warn(describeRemoved(app.name, `${command} --all-hosts`))
    }
    if (next === undefined && isApplying) {
      await this.#prepare(run, restart, present)
      restart.trial = { run, next: run.app }
      return run.app.recipe
    }
    if (next === undefined)
      throw new UsageError(`${file} no longer has the app ${name}; '${command} --prune' ends it`)
    if (next.obstacle !== undefined) throw new UsageError(`${file}, app ${name}: ${next.obstacle}`)
    const isAssigned = ({ recipe }: PlannedApp): boolean => recipe.conventions.port === 'assigned'
    if (isAssigned(next) !== isAssigned(run.app) && (!isApplying || needsNewAgent(run.app, next)))
      throw new UsageError(
        `${file} changes who listens on the PORT of ${name}, which needs '${command}' on that host`,
      )
    describeSkippedEdits(run.app, next, { command, isApplying }).forEach(warn)
    if (isApplying) await this.#prepare(run, restart, present)
    restart.trial = {
      run,
      next: isApplying ? await run.tryOut(next) : { ...run.app, recipe: next.recipe },
      untilPortIsFree: isApplying ? watchTrial(run, next) : undefined,
    }
    // The restart may have been cancelled during the evaluation.
    if (restart.isCommitted === false) void run.adopt(run.app)
    return next.recipe
  }

  /** Lets the machine free the app's port. For a caller on another host, the machine also starts the added apps. */
  async #prepare({ app: { name } }: AppRun, restart: Restart, present: Ecosystem): Promise<void> {
    if (restart.isCommitted === false) throw new Error(describeRefusal('over', this.parts.source.file))
    const { report } = await this.call({
      type: 'restart',
      restart: restart.id,
      name,
      edit: this.editOf(present, restart.order?.prunes === true),
      isLocal: restart.staged !== undefined,
    })
    const { failures, warnings } = outcomeOf(report)
    if (failures.length > 0) throw new UsageError([...failures, ...warnings].join('; '))
  }

  /** A commit can follow a failure. See `RecipeSource.onRestart`. */
  async #conclude(name: string, restart: Restart, isCommitted: boolean): Promise<void> {
    const { id, trial } = restart
    if (restart.isCommitted === isCommitted) return
    restart.isCommitted = isCommitted
    if (trial !== undefined && trial.run === this.#runs.get(name)) {
      const { run, next, untilPortIsFree } = trial
      void run.adopt(isCommitted ? next : run.app)
      if (isCommitted) {
        this.#step({ type: 'committed', restart: id, app: next })
        return this.#publish()
      }
      await untilPortIsFree?.()
    }
    this.#step({ type: 'restartFailed', restart: id })
  }
}

/** One restart of one app. */
interface Restart {
  readonly id: number
  readonly order?: ApplyOrder | undefined
  readonly staged?: Variables | undefined
  /** Set once the file has been read. `next` is what the app becomes at the commit. */
  trial?: {
    readonly run: AppRun
    readonly next: PlannedApp
    readonly untilPortIsFree?: (() => Promise<void>) | undefined
  }
  isCommitted?: boolean
}

async function judge(run: AppRun): Promise<Verdict> {
  const { name } = run.app
  const failure = await run.judge()
  if (failure === undefined) return { name, state: 'ready', summary: run.describeState() }
  if (failure.isFallback)
    return {
      name,
      state: 'fallback',
      summary: run.describeState(),
      problem: failure.reason,
      output: run.lastFailure,
    }
  return { name, state: 'failed', problem: failure.reason, output: run.lastFailure }
}

function describeRefusal(reason: Refusal, file: string): string {
  return {
    busy: `another restart is applying ${file}`,
    over: `the restart of ${file} has failed or was interrupted`,
    closed: 'the agent shuts down',
  }[reason]
}

/** See `AgentEntry.folders`. */
export function foldersOf({ folder, file }: FileSource, apps: readonly PlannedApp[]): readonly string[] {
  return [...new Set([folder, dirname(file), ...apps.map(({ recipe }) => recipe.folder!)])]
}
