import type { FleetPlan, FleetSettings } from '../records/fleet-records.ts'
import type { ProgramRecord, ServedWork } from '../records/program-records.ts'
import { contestedNames, FleetMachine, type FleetEvent } from './fleet-machine.ts'
import { neededNodes, type FleetWork } from './needed-nodes.ts'
import { learnWork, wakesFor } from './served-work.ts'
import { isSpared, type ListedAgent } from './shares.ts'

interface PlannedProgram {
  readonly machine: FleetMachine
  target: FleetSettings['target']
  serves?: ServedWork | undefined
  /** The name of the copy to which each node belongs. */
  members: ReadonlyMap<string, string>
  plan?: FleetPlan | undefined
  retiring?: ReadonlySet<string>
}

/** Runs one `FleetMachine` for the unnamed program and one for each named target, and merges their decisions. It does no I/O. */
export class ProgramPlanner {
  readonly #minCopies: number
  readonly #unnamed = newProgram()
  readonly #programs = new Map<string | undefined, PlannedProgram>([[undefined, this.#unnamed]])
  #agents: readonly ListedAgent[] = []
  #sampledAtMs = Infinity

  /** Without a hub, `minCopies` is 1, so that a node stays to lead. */
  constructor(minCopies: number) {
    this.#minCopies = minCopies
  }

  get hasTarget(): boolean {
    return [...this.#programs.values()].some(({ target }) => target !== null)
  }

  /** `undefined` before the first sample. */
  get plan(): FleetPlan | undefined {
    const { plan, target } = this.#unnamed
    if (plan === undefined) return undefined
    const planned = [...this.#programs].filter(([, program]) => program.plan !== undefined)
    // A spared agent has a placeholder in `agents`, as in the plans of 0.10.0.
    const spared = this.#agents.filter(agent => isSpared(agent, target)).map(({ agentId }) => agentId)
    return {
      agents: Object.fromEntries([
        ...spared.map(agentId => [agentId, 0] as const),
        ...planned.flatMap(([, program]) => Object.entries(program.plan!.agents)),
      ]),
      empty: plan.empty,
      programs: planned.flatMap(([name]) => name ?? []),
      ...(spared.length > 0 && { spared }),
    }
  }

  /** The surplus copies, which must get no more tasks. */
  get retiring(): ReadonlySet<string> {
    return new Set([...this.#programs.values()].flatMap(({ retiring = [] }) => [...retiring]))
  }

  setSettings(settings: FleetSettings, named: ReadonlyMap<string, ProgramRecord>, nowMs: number): void {
    for (const name of this.#programs.keys())
      if (name !== undefined && !named.has(name)) this.#programs.delete(name)
    for (const name of named.keys()) if (!this.#programs.has(name)) this.#programs.set(name, newProgram())
    for (const [name, program] of this.#programs) {
      const record = name === undefined ? undefined : named.get(name)
      const { target } = record ?? settings
      program.target = target && { ...target, min: Math.max(target.min, this.#minCopies) }
      program.serves = record?.serves
    }
    // The target decides which agents are spared.
    this.setAgents(this.#agents, nowMs)
    for (const program of this.#programs.values())
      step(program, { type: 'settings', settings: { ...settings, target: program.target } }, nowMs)
  }

  setAgents(all: readonly ListedAgent[], nowMs: number): void {
    this.#agents = all
    const contested = contestedNames(all)
    for (const [name, program] of this.#programs) {
      const own = all.filter(agent => agent.program === name && !isSpared(agent, program.target))
      program.members = membersOf(own)
      const agents = own.map(agent => ({
        ...agent,
        nodes: agent.nodes.length,
        copies: agent.copies.map(copy => (contested.has(copy.name) ? { ...copy, isNode: false } : copy)),
      }))
      step(program, { type: 'agents', agents }, nowMs)
    }
  }

  /** Returns the named programs that serve more than their records say. */
  sample(work: FleetWork, occupied: ReadonlySet<string>, nowMs: number): ReadonlyMap<string, ServedWork> {
    const learned = new Map<string, ServedWork>()
    for (const [name, program] of this.#programs) {
      step(program, { type: 'load', needed: this.#neededBy(program, work), occupied }, nowMs)
      if (name === undefined) continue
      const serves = learnWork(
        program.serves,
        work.workers.filter(({ nodeId }) => program.members.has(nodeId)),
      )
      if (serves !== program.serves) learned.set(name, serves!)
    }
    this.#sampledAtMs = this.hasTarget ? nowMs : Infinity
    return learned
  }

  #neededBy(program: PlannedProgram, work: FleetWork): number {
    const { target, serves, members } = program
    if (target?.min === target?.max) return 0
    // Only a running copy shows what a program serves. This also keeps a web server from scaling to zero.
    if (program !== this.#unnamed && serves === undefined) return 1
    const named = [...this.#programs.values()].flatMap(each => each.serves ?? [])
    // A short task can begin and end between two samples, so any assignment since the last sample keeps one node.
    const hasWorked = work.workers.some(
      each => each.assignedAtMs > this.#sampledAtMs && members.has(each.nodeId),
    )
    const yielding = new Set(this.#programsAfter(program).flatMap(each => nodesAboveMinimum(each, work)))
    const workers = work.workers.filter(({ nodeId }) => members.has(nodeId) || !yielding.has(nodeId))
    return Math.max(
      Number(hasWorked),
      neededNodes({ ...work, workers }, members, spec => wakesFor(spec, serves, named)),
    )
  }

  /**
   * Programs claim shared demand in an order that every leader agrees on. If each subtracted the other's slots, both would oscillate.
   * The unnamed program sorts last, because it wakes for work that it may not serve.
   */
  #programsAfter(program: PlannedProgram): readonly PlannedProgram[] {
    const names = [...this.#programs.keys()].filter(name => name !== undefined).sort()
    const ordered = [...names, undefined].map(name => this.#programs.get(name)!)
    return ordered.slice(ordered.indexOf(program) + 1)
  }
}

/** Returns the nodes that autoscaling could remove from a program. */
function nodesAboveMinimum({ target, members }: PlannedProgram, { workers }: FleetWork): readonly string[] {
  if (target === null || target.min === target.max) return []
  const copies = new Set(workers.flatMap(({ nodeId }) => members.get(nodeId) ?? []))
  const kept = new Set([...copies].slice(0, target.min))
  return [...members].flatMap(([nodeId, copy]) => (kept.has(copy) ? [] : nodeId))
}

/** Maps the nodes of these agents to the names of their copies. */
export function membersOf(agents: readonly ListedAgent[]): ReadonlyMap<string, string> {
  return new Map([
    ...agents.flatMap(({ furtherNodes }) => furtherNodes),
    ...agents.flatMap(({ copies }) => copies.map(({ name }) => [name, name] as const)),
  ])
}

function newProgram(): PlannedProgram {
  return { machine: new FleetMachine(), target: null, members: new Map() }
}

function step(program: PlannedProgram, event: FleetEvent, nowMs: number): void {
  for (const effect of program.machine.step({ ...event, nowMs })) {
    if (effect.type === 'publish') program.plan = effect.plan
    else program.retiring = effect.nodeIds
  }
}
