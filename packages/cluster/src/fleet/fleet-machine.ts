import { assert, type Machine } from '@conclave/core'
import { NO_SETTINGS, type FleetPlan, type FleetSettings, type FleetTarget } from '../znodes/fleet-records.ts'
import { spread, type FleetAgent } from './spread.ts'

export type FleetEvent =
  | { readonly type: 'settings'; readonly settings: FleetSettings }
  /** The live agents. */
  | { readonly type: 'agents'; readonly agents: readonly FleetAgent[] }
  /** The leader's load sample, taken once per second while the fleet has a target or a drained node. */
  | {
      readonly type: 'load'
      /** Tasks are queued because every worker is at capacity. */
      readonly isWaiting: boolean
      /** There is no task at all. */
      readonly isIdle: boolean
      /** The ids and hosts of all nodes that have tasks, or that lead. */
      readonly occupied: ReadonlySet<string>
    }

export type FleetEffect = { readonly type: 'publish'; readonly plan: FleetPlan | undefined }

/** While tasks wait for this long, the number of nodes doubles. */
export const GROW_AFTER_MS = 2_000
/** After this time without any work, the number of nodes returns to the minimum. */
export const SHRINK_AFTER_MS = 60_000

/**
 * Decides how many nodes each agent keeps alive. The leader has one. A dead agent leaves the list of agents, so the others start
 * its nodes.
 */
export class FleetMachine implements Machine<FleetEvent, FleetEffect> {
  /** No timer is needed, because `load` events arrive periodically. */
  readonly wakeAtMs = undefined
  #settings: FleetSettings = NO_SETTINGS
  #agents: readonly FleetAgent[] = []
  #occupied: ReadonlySet<string> = new Set()
  /** The names that were drained when `#occupied` was sampled. Nodes drained since then may still have work. */
  #examined: readonly string[] = []
  /** How many nodes there should be. Set while there is a target. */
  #size: number | undefined
  #waitingSinceMs: number | undefined
  #idleSinceMs: number | undefined
  /** Settings and agents are known before the first `load`. Until then, the plan of the last leader holds. */
  #isReady = false
  #published: FleetPlan | undefined

  step(event: FleetEvent & { readonly nowMs: number }): readonly FleetEffect[] {
    switch (event.type) {
      case 'settings':
        // Without a target, there have been no samples.
        if (this.#settings.target === null) this.#waitingSinceMs = this.#idleSinceMs = undefined
        this.#settings = event.settings
        break
      case 'agents':
        this.#agents = event.agents
        break
      case 'load':
        this.#occupied = event.occupied
        this.#examined = this.#settings.drained
        this.#waitingSinceMs = event.isWaiting ? (this.#waitingSinceMs ?? event.nowMs) : undefined
        this.#idleSinceMs = event.isIdle ? (this.#idleSinceMs ?? event.nowMs) : undefined
        this.#isReady = true
        break
    }
    if (!this.#isReady) return []
    this.#resize(event.nowMs)
    const plan = this.#plan()
    if (JSON.stringify(plan) === JSON.stringify(this.#published)) return []
    this.#published = plan
    return [{ type: 'publish', plan }]
  }

  #resize(nowMs: number): void {
    const { target } = this.#settings
    if (target === null) {
      this.#size = undefined
      return
    }
    const running = this.#agents.reduce((sum, { nodes }) => sum + nodes, 0)
    // A new leader continues with the nodes that it finds.
    let size = within(this.#size ?? running, target)
    if (this.#waitingSinceMs !== undefined && nowMs - this.#waitingSinceMs >= GROW_AFTER_MS) {
      this.#waitingSinceMs = nowMs
      // The last nodes may still be starting.
      if (running >= size) size = within(Math.max(1, 2 * size), target)
    }
    if (this.#idleSinceMs !== undefined && nowMs - this.#idleSinceMs >= SHRINK_AFTER_MS) size = target.min
    this.#size = size
  }

  #plan(): FleetPlan {
    const { drained } = this.#settings
    const empty = drained.filter(name => this.#examined.includes(name) && !this.#occupied.has(name))
    if (this.#size === undefined) return { agents: {}, empty }
    const agents: Record<string, number> = {
      ...spread(
        this.#size,
        this.#agents.filter(({ host }) => !drained.includes(host)),
      ),
    }
    for (const { agentId, host, nodes } of this.#agents) {
      // The nodes of a drained host end after their last task.
      if (drained.includes(host)) agents[agentId] = empty.includes(host) ? 0 : nodes
    }
    return { agents, empty }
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

function within(size: number, { min, max }: FleetTarget): number {
  return Math.min(max, Math.max(min, size))
}
