import { assert, type Machine } from '@conclave/core'
import type { CopyInfo } from '../records/agent-record.ts'
import { NO_SETTINGS, type FleetPlan, type FleetSettings } from '../records/fleet-records.ts'
import { missingCopies } from './shares.ts'
import { Sizing } from './sizing.ts'
import { spread, type FleetAgent } from './spread.ts'

type PlannedCopy = Pick<CopyInfo, 'name' | 'place' | 'state' | 'isNode'>

export interface PlannedAgent extends FleetAgent {
  readonly copies: readonly PlannedCopy[]
}

export type FleetEvent =
  | { readonly type: 'settings'; readonly settings: FleetSettings }
  /** The live agents. */
  | { readonly type: 'agents'; readonly agents: readonly PlannedAgent[] }
  /** The leader's load sample, taken once per second while the fleet has a target or a drained node. */
  | {
      readonly type: 'load'
      /** See `neededNodes`. */
      readonly needed: number
      /** The ids and hosts of all nodes that have tasks, or that lead. */
      readonly occupied: ReadonlySet<string>
    }

export type FleetEffect =
  | { readonly type: 'publish'; readonly plan: FleetPlan | undefined }
  /** These nodes are surplus, and must get no more tasks. */
  | { readonly type: 'retire'; readonly nodeIds: ReadonlySet<string> }

/** A released node that still runs after this time gets tasks again. Its agent may be frozen, or cut off from the servers. */
export const RELEASE_MS = 30_000

/**
 * Decides how many nodes each agent of one program keeps alive. The leader runs this machine. A dead agent leaves the list of agents, so the others
 * start its nodes. An agent stops its highest-numbered nodes first. So those nodes retire: they get no more tasks, and the plan
 * lowers the agent's count when they are idle.
 */
export class FleetMachine implements Machine<FleetEvent, FleetEffect> {
  /** No timer is needed, because `load` events arrive periodically. */
  readonly wakeAtMs = undefined
  #settings: FleetSettings = NO_SETTINGS
  #agents: readonly PlannedAgent[] = []
  #occupied: ReadonlySet<string> = new Set()
  /** The names that were drained or retiring when `#occupied` was sampled. Other nodes may have got work since then. */
  #examined: ReadonlySet<string> = new Set()
  #retiring: ReadonlySet<string> = new Set()
  /** The retiring nodes that the plan no longer counts. Their agents may stop them at any moment, so they must get no task. */
  #released = new Map<string, { readonly atMs: number }>()
  /** Set while there is a target. */
  #sizing: Sizing | undefined
  #size: number | undefined
  /** Set by the first `load`, which follows the settings and the agents. Until then, the plan of the last leader holds. */
  #isReady = false
  #published: FleetPlan | undefined

  step(event: FleetEvent & { readonly nowMs: number }): readonly FleetEffect[] {
    switch (event.type) {
      case 'settings':
        this.#settings = event.settings
        break
      case 'agents':
        this.#agents = event.agents
        break
      case 'load':
        this.#occupied = event.occupied
        this.#examined = new Set([...this.#settings.drained, ...this.#retiring])
        this.#isReady = true
        break
    }
    if (!this.#isReady) return []
    this.#resize(event)
    const effects: FleetEffect[] = []
    const before = this.#retiring
    const plan = this.#plan(event.nowMs)
    if (before.size !== this.#retiring.size || [...before].some(name => !this.#retiring.has(name)))
      effects.push({ type: 'retire', nodeIds: this.#retiring })
    if (JSON.stringify(plan) !== JSON.stringify(this.#published)) effects.push({ type: 'publish', plan })
    this.#published = plan
    return effects
  }

  #resize(event: FleetEvent & { readonly nowMs: number }): void {
    const { target } = this.#settings
    if (target === null) return (this.#sizing = this.#size = undefined)
    // A new leader continues with the nodes that it finds.
    this.#sizing ??= new Sizing(this.#agents.reduce((sum, { nodes }) => sum + nodes, 0))
    if (event.type === 'load') this.#sizing.follow(event.needed, target, event.nowMs)
    this.#size = this.#sizing.within(target)
  }

  #plan(nowMs: number): FleetPlan {
    for (const [name, { atMs }] of this.#released) if (nowMs - atMs >= RELEASE_MS) this.#released.delete(name)
    const { drained } = this.#settings
    const empty = drained.filter(name => this.#isEmpty(name))
    const usable = this.#agents.filter(({ host }) => !drained.includes(host))
    const shares = spread(this.#size ?? 0, usable)
    const missing = missingCopies(shares, usable)
    const contested = contestedNames(this.#agents)
    const retiring = new Set<string>()
    const agents: Record<string, number> = {}
    for (const { agentId, host, nodes, copies } of this.#size === undefined ? [] : this.#agents) {
      if (drained.includes(host)) {
        // The nodes of a drained host end after their last task.
        agents[agentId] = empty.includes(host) ? 0 : nodes
        continue
      }
      const members = copies.filter(({ name, isNode }) => isNode && !contested.has(name))
      // A node that moves to another host works until its successor is up.
      const kept = shares[agentId]! + missing(agentId)
      for (const { name, place } of members) if (place >= kept || this.#released.has(name)) retiring.add(name)
      const count = this.#placesOf(members, shares[agentId]!, retiring)
      for (const { name, place } of members)
        if (place >= count && retiring.has(name) && !this.#released.has(name))
          this.#released.set(name, { atMs: nowMs })
      agents[agentId] = count
    }
    this.#retiring = retiring
    this.#examined = new Set([...this.#examined].filter(name => retiring.has(name) || drained.includes(name)))
    return { agents, empty }
  }

  /** Returns how many nodes an agent keeps: its share, or more if a higher-numbered node may still have a task. */
  #placesOf(members: readonly PlannedCopy[], share: number, retiring: ReadonlySet<string>): number {
    let [least, most] = [share, Infinity]
    for (const { name, place, state } of members) {
      if (state === 'stopping') continue
      // Keep the count below a released node. If the count rose again, the agent might keep that node, which
      // gets no tasks.
      if (this.#released.has(name)) most = Math.min(most, place)
      else if (!retiring.has(name) || !this.#isEmpty(name)) least = Math.max(least, place + 1)
    }
    return Math.min(least, most)
  }

  #isEmpty(name: string): boolean {
    return this.#examined.has(name) && !this.#occupied.has(name)
  }

  validate(): void {
    const { target } = this.#settings
    if (target === null || !this.#isReady) return
    assert(this.#size! >= target.min && this.#size! <= target.max, 'the number of nodes is within its limits')
  }

  inspect(): { readonly size: number | undefined; readonly plan: FleetPlan | undefined } {
    return { size: this.#size, plan: this.#published }
  }
}

/** Returns the nodes that several agents list. These never retire, or one agent's false list could stop another agent's node. */
export function contestedNames(
  agents: readonly Pick<PlannedAgent, 'agentId' | 'copies'>[],
): ReadonlySet<string> {
  const owners = new Map<string, string>()
  const contested = new Set<string>()
  for (const { agentId, copies } of agents)
    for (const { name, isNode } of copies) {
      if (!isNode) continue
      if ((owners.get(name) ?? agentId) !== agentId) contested.add(name)
      owners.set(name, agentId)
    }
  return contested
}
