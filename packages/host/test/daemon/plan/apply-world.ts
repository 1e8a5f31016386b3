// One host with the real `ApplyMachine`. Agents, ports and callers are simulated, and pending work finishes in a random order.

import { assert } from '@conclave/core'
import type {
  ApplyCall,
  ApplyEffect,
  ApplyEvent,
  Edit,
  Task,
  Verdict,
} from '../../../src/daemon/plan/apply-events.ts'
import { ApplyMachine } from '../../../src/daemon/plan/apply-machine.ts'
import { publicPortOf, withFixedSettings } from '../../../src/daemon/plan/file-changes.ts'
import type { PlannedApp } from '../../../src/daemon/plan/planned-app.ts'

export interface AppSpec {
  readonly name: string
  readonly port?: number | undefined
  readonly isStable?: boolean
  readonly nodes?: number
  /** `uncreatable` gets no agent. `unscalable` passes a restart, but its added replicas fail. */
  readonly code?: 'good' | 'broken' | 'uncreatable' | 'unscalable'
}

export function appOf({ name, port, isStable = false, nodes = 1, code = 'good' }: AppSpec): PlannedApp {
  const listen = isStable && port !== undefined ? { host: '127.0.0.1', port } : undefined
  const recipe = {
    command: [code],
    variables: { PORT: String(port) },
    conventions: { port: listen ? 'assigned' : 'own' },
  }
  return { name, recipe, settings: { nodes, listen } } as unknown as PlannedApp
}

export interface Command {
  readonly apps: readonly PlannedApp[]
  readonly prunes: boolean
  /** `all hosts` also restarts the apps that have just got a new agent. */
  readonly from: 'this host' | 'all hosts' | 'another host'
  /** The chance to vanish at each step. */
  readonly vanishes?: number
  /** The command ends before it calls `rollBack`. */
  readonly skipsRollBack?: boolean
}

export type Result = 'passed' | 'failed' | 'vanished'
/** Plants a bug in the effects. */
export type Sabotage = (task: Task, world: World) => Task

type Reply = Extract<ApplyEffect, { id: number }>
/** A caller waits for a condition at each `yield`. */
type Script<Value> = Generator<() => boolean, Value, void>

const codeOf = (app: PlannedApp): string => app.recipe.command[0]!

export class World {
  readonly agents = new Map<string, PlannedApp>()
  /** The versions whose files a deployment has overwritten. They run, but cannot start again. */
  readonly overwritten = new Set<PlannedApp>()
  /** The apps that the latest command has changed for good, although it may have failed later. */
  readonly final = new Set<string>()
  /** The apps whose new agent has passed in the latest command. */
  readonly passed = new Set<string>()
  /** The agents, the file and the tasks of each command, for the message of a failure. */
  readonly history: string[] = []
  file: readonly PlannedApp[]
  isClosed = false
  readonly #machine = new ApplyMachine()
  readonly #random: () => number
  readonly #sabotage: Sabotage | undefined
  readonly #serving = new Set<string>()
  readonly #replies = new Map<number, Reply | undefined>()
  readonly #pending: (() => void)[] = []
  #isBusy = false
  #lastId = 0
  /** The calls of the latest command. */
  #startId: number | undefined
  #finishId: number | undefined
  #advances = 0

  constructor(random: () => number, apps: readonly PlannedApp[], sabotage?: Sabotage) {
    this.#random = random
    this.#sabotage = sabotage
    this.file = apps
    for (const app of apps) this.agents.set(app.name, app)
    this.#retry()
    this.#step({ type: 'opened', apps })
  }

  /** The apps that serve, with their ports. */
  get serving(): ReadonlyMap<string, number | undefined> {
    return new Map([...this.#serving].map(name => [name, publicPortOf(this.agents.get(name)!)]))
  }

  /** Whether `finish` has passed for the latest command, even if its caller has vanished. */
  get hasFinished(): boolean {
    const reply = this.#replies.get(this.#finishId ?? 0)
    return reply !== undefined && hasPassed(reply)
  }

  /** Runs a command to its end. Its rollback may still be pending. `shutsDown` is the chance of a shutdown at each step. */
  run(command: Command, shutsDown = 0): Result {
    const caller = ++this.#lastId
    const script = command.from === 'another host' ? this.#restartAll(command) : this.#apply(caller, command)
    this.history.push(`agents: ${describe([...this.agents.values()])}; serving: ${[...this.#serving].join()}`)
    this.history.push(JSON.stringify({ ...command, apps: describe(command.apps) }))
    this.file = command.apps
    this.#startId = this.#finishId = undefined
    this.final.clear()
    this.passed.clear()
    let result: Result = 'vanished'
    for (let next = script.next(); ;) {
      if (next.done) result = next.value
      if (next.done || this.#random() < (command.vanishes ?? 0)) break
      if (this.#random() < shutsDown) this.#close()
      if (next.value() && (this.#pending.length === 0 || this.#random() < 0.7)) next = script.next()
      else this.#advance()
    }
    if (command.from !== 'another host') this.#step({ type: 'callerLeft', caller })
    // A start that has lost its caller holds if it passes.
    if (result === 'vanished' && this.#isStarting) for (const { name } of command.apps) this.final.add(name)
    return result
  }

  settle(): void {
    while (this.#pending.length > 0) this.#advance()
    assert(![...this.#replies.values()].includes(undefined), 'every call gets an answer')
  }

  /** Asks for a plan in the name of a second caller, who leaves at once. */
  interfere(): void {
    this.#pending.push(() => {
      const caller = ++this.#lastId
      this.#send({ type: 'plan', caller, edit: this.#editOf({ apps: [], prunes: true }) })
      this.#step({ type: 'callerLeft', caller })
    })
  }

  get #isStarting(): boolean {
    return this.#startId !== undefined && this.#replies.get(this.#startId) === undefined
  }

  *#apply(caller: number, command: Command): Script<Result> {
    const plan = yield* this.#call({ type: 'plan', caller, edit: this.#editOf(command) })
    if (plan.type === 'refuse') return 'failed'
    this.#startId = this.#lastId + 1
    let isGood = hasPassed(yield* this.#call({ type: 'start', caller }))
    for (const app of command.from === 'all hosts' ? command.apps : plan.changes.kept)
      isGood &&= yield* this.#restart(app, command)
    if (isGood) this.#finishId = this.#lastId + 1
    isGood &&= hasPassed(yield* this.#call({ type: 'finish', caller }))
    if (!isGood && !command.skipsRollBack) yield* this.#call({ type: 'rollBack', caller })
    return isGood ? 'passed' : 'failed'
  }

  *#restartAll(command: Command): Script<Result> {
    for (const app of command.apps.filter(({ name }) => this.agents.has(name)))
      if (!(yield* this.#restart(app, command))) return 'failed'
    return 'passed'
  }

  /** The agent continues without the caller, and may learn the outcome after the caller. */
  *#restart(edited: PlannedApp, command: Command): Script<boolean> {
    const { name } = edited
    const restart = ++this.#lastId
    const old = this.agents.get(name)
    let isCommitted: boolean | undefined
    const conclude = (app?: PlannedApp): void => {
      isCommitted = app !== undefined
      this.history.push(`restart of ${name}: ${isCommitted ? 'committed' : 'failed'}`)
      this.#pending.push(() =>
        this.#step(app ? { type: 'committed', restart, app } : { type: 'restartFailed', restart }),
      )
    }
    const tryOut = (id: number): void => {
      const reply = this.#replies.get(id)
      if (reply === undefined) return void this.#pending.push(() => tryOut(id))
      const next = withFixedSettings(old!, edited)
      if (!hasPassed(reply) || this.agents.get(name) !== old || !this.#canServe(next)) return conclude()
      this.agents.set(name, next)
      this.final.add(name)
      this.#retry()
      conclude(next)
    }
    if (old?.recipe.conventions.port !== edited.recipe.conventions.port) conclude()
    else {
      const isLocal = command.from !== 'another host'
      const id = this.#send({ type: 'restart', restart, name, edit: this.#editOf(command), isLocal })
      this.#pending.push(() => tryOut(id))
    }
    yield () => isCommitted !== undefined
    return isCommitted!
  }

  *#call(call: ApplyCall): Script<Reply> {
    const id = this.#send(call)
    yield () => this.#replies.get(id) !== undefined
    return this.#replies.get(id)!
  }

  #send(call: ApplyCall): number {
    const id = ++this.#lastId
    this.#replies.set(id, undefined)
    this.#step({ type: 'called', id, call })
    return id
  }

  #editOf({ apps, prunes }: Pick<Command, 'apps' | 'prunes'>): Edit {
    return { apps, prunes, working: [...this.#serving], stopped: [] }
  }

  #advance(): void {
    assert(this.#pending.length > 0 && ++this.#advances < 100_000, 'every call gets an answer')
    this.#pending.splice(Math.floor(this.#random() * this.#pending.length), 1)[0]!()
  }

  #close(): void {
    this.isClosed = true
    this.#step({ type: 'closed' })
  }

  #step(event: ApplyEvent): void {
    const effects = this.#machine.step(event)
    this.#machine.validate()
    for (const effect of effects) {
      if (effect.type === 'concluded') continue
      if ('id' in effect) {
        assert(this.#replies.get(effect.id) === undefined, 'no call gets two answers')
        this.#replies.set(effect.id, effect)
        continue
      }
      assert(!this.#isBusy && !this.isClosed, 'one task runs at a time, and none after a shutdown')
      this.#isBusy = true
      this.#pending.push(() => {
        const verdicts = this.#perform(this.#sabotage?.(effect, this) ?? effect)
        this.#isBusy = false
        this.#step({ type: 'done', verdicts })
      })
    }
  }

  #perform(task: Task): readonly Verdict[] {
    if (task.type === 'judge')
      return task.names.map(name => ({
        name,
        state: codeOf(this.agents.get(name)!) === 'good' ? 'ready' : 'failed',
      }))
    this.history.push(`end ${task.end.join()}; launch ${describe(task.launch)}`)
    for (const name of task.end) {
      assert(this.agents.delete(name), 'only an existing agent ends')
      this.#serving.delete(name)
    }
    // An agent that waits for a port is faster than a new agent.
    this.#retry()
    for (const app of task.launch) {
      assert(!this.agents.has(app.name), 'no app has two agents')
      if (codeOf(app) !== 'uncreatable') this.agents.set(app.name, app)
    }
    this.#retry()
    if (task.launch.every(app => this.file.includes(app)))
      for (const { name } of task.launch) if (this.#serving.has(name)) this.passed.add(name)
    return task.launch.map(({ name }) => ({
      name,
      state: this.#serving.has(name) ? 'ready' : this.agents.has(name) ? 'failed' : 'absent',
    }))
  }

  /** Each failed agent keeps trying. */
  #retry(): void {
    for (const app of this.agents.values()) if (this.#canServe(app)) this.#serving.add(app.name)
  }

  #canServe(app: PlannedApp): boolean {
    const port = publicPortOf(app)
    const isTaken = [...this.serving].some(([name, taken]) => name !== app.name && taken === (port ?? 0))
    return ['good', 'unscalable'].includes(codeOf(app)) && !this.overwritten.has(app) && !isTaken
  }
}

function hasPassed(reply: Reply): boolean {
  return reply.type === 'answer' && reply.report.started.every(({ state }) => state === 'ready')
}

function describe(apps: readonly PlannedApp[]): string {
  return apps
    .map(app => `${app.name}:${publicPortOf(app) ?? '-'}:${app.recipe.conventions.port}:${codeOf(app)}`)
    .join(' ')
}
