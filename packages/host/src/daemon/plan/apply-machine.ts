// Decides which agents end, start and return while an edited ecosystem file is applied. `file-apps.ts` is its shell.
//
// An apply has three steps: it starts the apps that need a new agent, lets the other apps restart, and prunes. An app that must
// end early, because it needs a new agent or another app needs its port, returns if the apply fails. A committed restart is final.
//
// A caller on this host drives all steps of one apply. A caller on another host can only restart apps, and this host never learns
// that such a caller has gone. So each of its restarts is an apply of its own, and the last of them prunes.

import { assert, type Machine } from '@conclave/core'
import type {
  ApplyCall,
  ApplyEffect,
  ApplyEvent,
  Edit,
  Refusal,
  Report,
  Task,
  Verdict,
} from './apply-events.ts'
import { planSuccession, planRollback, type Progress } from './apply-rollback.ts'
import { changesOf, sharePort, withFixedSettings, type FileChanges } from './file-changes.ts'
import type { PlannedApp } from './planned-app.ts'

/** A sequence of tasks. It receives the verdicts of each task. */
type Steps<Result = void> = Generator<Task, Result, readonly Verdict[]>

interface Apply extends Progress {
  /** Absent for a caller on another host. */
  readonly caller: number | undefined
  readonly before: readonly PlannedApp[]
  readonly changes: FileChanges
  /** The app of each restart that has no outcome yet. */
  readonly restarts: Map<number, string>
  hasStarted: boolean
  hasFailed: boolean
  /** The rollback's report, until a caller has got it. */
  untold: Report
}

const NOTHING: Report = { started: [], restored: [], ended: [] }

export class ApplyMachine implements Machine<ApplyEvent, ApplyEffect> {
  /** The apps that have an agent. */
  readonly #apps = new Map<string, PlannedApp>()
  /** The apply in progress. */
  #apply: Apply | undefined
  /** The apply of each connected caller, also after its end. */
  readonly #callers = new Map<number, Apply>()
  /** The calls without an answer, oldest first. */
  readonly #calls = new Map<number, ApplyCall>()
  /** The apps that have passed for a pruning caller on another host. `file` has the names of all apps. */
  #tally: { readonly file: string; readonly passed: Map<string, 'started' | 'restarted'> } | undefined
  #work: { readonly steps: Steps; readonly id?: number } | undefined
  #effects: ApplyEffect[] = []
  #isClosed = false

  step(event: ApplyEvent): readonly ApplyEffect[] {
    this.#effects = []
    this.#handle(event)
    if (this.#isClosed) for (const id of this.#calls.keys()) this.#refuse(id, 'closed')
    else while (this.#work === undefined && this.#beginWork()) this.#resume([])
    return this.#effects
  }

  validate(): void {
    const apply = this.#apply
    assert(!this.#isClosed || this.#calls.size === 0, 'a closed machine has answered all calls')
    if (this.#isClosed || this.#work !== undefined) return
    assert(apply !== undefined || this.#calls.size === 0, 'a call waits only for an apply')
    if (apply === undefined) return
    const hasCaller = apply.caller !== undefined && this.#callers.has(apply.caller) && !apply.hasFailed
    assert(hasCaller || apply.restarts.size > 0, 'an idle apply waits for its caller or for a restart')
    for (const name of apply.restarts.values()) assert(this.#apps.has(name), `${name} restarts in an agent`)
  }

  inspect(): unknown {
    return {
      apps: [...this.#apps.keys()],
      calls: [...this.#calls.values()].map(({ type }) => type),
      displaced: this.#apply?.displaced.map(({ name }) => name),
      hasFailed: this.#apply?.hasFailed,
      isWorking: this.#work !== undefined,
    }
  }

  #handle(event: ApplyEvent): void {
    const apply = this.#apply
    switch (event.type) {
      case 'opened':
        for (const app of event.apps) this.#apps.set(app.name, app)
        break
      case 'called':
        this.#calls.set(event.id, event.call)
        break
      case 'callerLeft':
        this.#callers.delete(event.caller)
        if (apply?.caller === event.caller) apply.hasFailed = true
        this.#cancel(call => call.type !== 'restart' && call.caller === event.caller)
        break
      case 'committed':
        if (this.#apps.has(event.app.name)) this.#apps.set(event.app.name, event.app)
        if (apply?.restarts.delete(event.restart)) apply.final.add(event.app.name)
        break
      case 'restartFailed':
        this.#tally = undefined
        if (apply?.restarts.delete(event.restart)) apply.hasFailed = true
        this.#cancel(call => call.type === 'restart' && call.restart === event.restart)
        break
      case 'done':
        if (!this.#isClosed) this.#resume(event.verdicts)
        break
      case 'closed':
        this.#isClosed = true
    }
  }

  #cancel(matches: (call: ApplyCall) => boolean): void {
    for (const [id, call] of this.#calls) if (id !== this.#work?.id && matches(call)) this.#refuse(id, 'over')
  }

  #resume(verdicts: readonly Verdict[]): void {
    const next = this.#work!.steps.next(verdicts)
    if (next.done) this.#work = undefined
    else this.#effects.push(next.value)
  }

  /** Returns whether there is work. */
  #beginWork(): boolean {
    const apply = this.#apply
    // The outcome of a restart decides who keeps a port, so an apply ends only after that outcome.
    if (apply?.restarts.size === 0 && (apply.hasFailed || apply.caller === undefined)) {
      this.#work = { steps: apply.hasFailed ? this.#rollBack(apply) : this.#commitForOtherHost(apply) }
      return true
    }
    const [id, call] = [...this.#calls].find(([, each]) => !this.#mustWait(each)) ?? []
    if (id !== undefined) this.#work = { id, steps: this.#serve(id, call!) }
    return id !== undefined
  }

  #mustWait(call: ApplyCall): boolean {
    const apply = this.#apply
    if (apply === undefined) return false
    if (call.type === 'plan' || call.type === 'restart') return apply.hasFailed || apply.caller === undefined
    return apply.caller === call.caller && apply.restarts.size > 0
  }

  *#serve(id: number, call: ApplyCall): Steps {
    if (call.type === 'restart') return yield* this.#restart(id, call)
    if (call.type === 'plan') {
      if (this.#apply !== undefined) return this.#refuse(id, 'busy')
      this.#tally = undefined
      const planned = this.#open(call.caller, call.edit)
      this.#callers.set(call.caller, planned)
      return this.#answer(id, planned)
    }
    const apply = this.#callers.get(call.caller)
    if (apply === undefined) return this.#refuse(id, 'over')
    if (call.type === 'rollBack') {
      if (apply === this.#apply) yield* this.#rollBack(apply)
      return this.#answer(id, apply)
    }
    if (apply !== this.#apply || apply.hasStarted !== (call.type === 'finish'))
      return this.#refuse(id, 'over')
    const report = yield* call.type === 'start' ? this.#start(apply) : this.#finish(apply)
    this.#answer(id, apply, report)
  }

  #open(caller: number | undefined, edit: Edit): Apply {
    const before = [...this.#apps.values()]
    const all = changesOf(before, edit.apps, edit.stopped)
    // Another host's caller restarts each app through its agent, so that agent must stay.
    const changes =
      caller === undefined ? { ...all, kept: [...all.kept, ...all.replaced], replaced: [] } : all
    this.#apply = {
      caller,
      edit,
      before,
      changes,
      displaced: [],
      launched: new Map(),
      final: new Set(),
      restarts: new Map(),
      hasStarted: false,
      hasFailed: false,
      untold: NOTHING,
    }
    return this.#apply
  }

  *#start(apply: Apply): Steps<Report> {
    const { replaced, added } = apply.changes
    const launch = [...replaced, ...added]
    apply.hasStarted = true
    // All old agents end first, so that two apps can swap their ports.
    const old = [...this.#running(replaced), ...this.#inTheWayOf(launch, apply)]
    apply.displaced.push(...old)
    const started = yield* this.#replace(old, launch)
    for (const verdict of started) {
      apply.launched.set(verdict.name, isReady(verdict))
      apply.final.delete(verdict.name)
    }
    if (!started.every(isReady)) return yield* this.#fail(apply, started)
    // A deployment hook ends with its own app. Its loss must not undo a start that passes, or it could never deploy that app.
    if (apply.hasFailed) for (const { name } of launch) apply.final.add(name)
    return { ...NOTHING, started }
  }

  *#restart(id: number, { restart, name, edit, isLocal }: ApplyCall & { type: 'restart' }): Steps {
    if (!this.#apps.has(name) || (isLocal && this.#apply === undefined)) return this.#refuse(id, 'over')
    const apply = this.#apply ?? this.#open(undefined, edit)
    apply.restarts.set(restart, name)
    const report = apply.caller === undefined ? yield* this.#start(apply) : NOTHING
    if (!report.started.every(isReady)) return this.#answer(id, apply, report)
    if (apply.hasFailed) return this.#refuse(id, 'over')
    // A removed app serves until the very restart that takes its port.
    const next = edit.apps.find(app => app.name === name)
    const old = next ? this.#inTheWayOf([withFixedSettings(this.#apps.get(name)!, next)], apply) : []
    apply.displaced.push(...old)
    yield* this.#replace(old, [])
    this.#answer(id, apply, report)
  }

  *#finish(apply: Apply): Steps<Report> {
    const sizeIn = (apps: readonly PlannedApp[], name: string): number | undefined =>
      apps.find(app => app.name === name)?.settings.nodes
    const names = this.#running(apply.changes.kept)
      .filter(({ name, settings }) => settings.nodes !== sizeIn(apply.before, name))
      .map(({ name }) => name)
    const started = names.length === 0 ? [] : yield { type: 'judge', names }
    if (!started.every(isReady)) return yield* this.#fail(apply, started)
    return { ...(yield* this.#commit(apply, apply.edit.prunes)), started }
  }

  *#commitForOtherHost(apply: Apply): Steps {
    const { edit, changes, launched, final } = apply
    const file = JSON.stringify(edit.apps.map(({ name }) => name))
    const previous = this.#tally?.file === file ? this.#tally.passed : undefined
    // A command restarts each app once, so a second restart belongs to a new command.
    const isNewCommand = [...final].some(name => previous?.get(name) === 'restarted')
    const passed = new Map(isNewCommand ? [] : previous)
    for (const name of launched.keys()) passed.set(name, 'started')
    for (const name of final) passed.set(name, 'restarted')
    const mayPrune = edit.prunes && changes.removed.length > 0
    const isComplete = edit.apps.every(({ name }) => passed.has(name))
    this.#tally = mayPrune && !isComplete ? { file, passed } : undefined
    yield* this.#commit(apply, mayPrune && isComplete)
  }

  *#commit(apply: Apply, prunes: boolean): Steps<Report> {
    yield* this.#replace(prunes ? this.#running(apply.changes.removed) : [], [])
    return this.#conclude(apply, [])
  }

  /** Leaves out the news of the apps that the rollback has ended. */
  *#fail(apply: Apply, started: readonly Verdict[]): Steps<Report> {
    const agents = new Map(this.#apps)
    yield* this.#rollBack(apply)
    const stays = ({ name }: Verdict): boolean => this.#apps.get(name) === agents.get(name)
    return { ...apply.untold, started: started.filter(verdict => !isReady(verdict) || stays(verdict)) }
  }

  *#rollBack(apply: Apply): Steps {
    this.#tally = undefined
    const rollback = planRollback(apply, [...this.#apps.values()])
    const restored = yield* this.#replace(rollback.end, rollback.launch)
    const succession = planSuccession(apply, rollback, restored)
    const started = yield* this.#replace(this.#running(succession.end), succession.launch)
    apply.untold = this.#conclude(apply, restored, started)
  }

  #conclude(apply: Apply, restored: readonly Verdict[], started: readonly Verdict[] = []): Report {
    const ended = apply.changes.removed.map(({ name }) => name).filter(name => !this.#apps.has(name))
    const report = { started, restored, ended }
    this.#apply = undefined
    this.#effects.push({ type: 'concluded', report })
    return report
  }

  *#replace(old: readonly PlannedApp[], launch: readonly PlannedApp[]): Steps<readonly Verdict[]> {
    if (old.length + launch.length === 0) return []
    const end = old.map(({ name }) => name)
    for (const name of end) this.#apps.delete(name)
    // A closed agent reports no outcome.
    for (const [restart, name] of this.#apply!.restarts)
      if (end.includes(name)) this.#handle({ type: 'restartFailed', restart })
    const verdicts = yield { type: 'replace', end, launch }
    for (const app of launch)
      if (verdicts.some(({ name, state }) => name === app.name && state !== 'absent'))
        this.#apps.set(app.name, app)
    return verdicts
  }

  /** Returns the apps of these names as they run. */
  #running(apps: readonly PlannedApp[]): readonly PlannedApp[] {
    return apps.flatMap(({ name }) => this.#apps.get(name) ?? [])
  }

  #inTheWayOf(takers: readonly PlannedApp[], { edit, changes }: Apply): readonly PlannedApp[] {
    const removed = edit.prunes ? this.#running(changes.removed) : []
    return removed.filter(old => takers.some(app => sharePort(old, app)))
  }

  #answer(id: number, apply: Apply, report: Report = apply.untold): void {
    apply.untold = NOTHING
    this.#calls.delete(id)
    this.#effects.push({ type: 'answer', id, changes: apply.changes, report })
  }

  #refuse(id: number, reason: Refusal): void {
    this.#calls.delete(id)
    this.#effects.push({ type: 'refuse', id, reason })
  }
}

function isReady({ state }: Verdict): boolean {
  return state === 'ready'
}
