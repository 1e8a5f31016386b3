// Copies of a service need not be nodes, so their cluster may have no leader. Where a plan is missing, each agent derives its share
// from the same znodes with the same rule as a leader. The shares therefore agree. Only a leader's plan stops a copy that is a node.

import type { CopyInfo, StoredAgent } from '../records/agent-record.ts'
import type { FleetPlan, FleetSettings } from '../records/fleet-records.ts'
import type { RestartRecord } from '../records/restart-record.ts'
import { spread, type FleetAgent } from './spread.ts'

export interface ListedAgent extends StoredAgent {
  readonly agentId: string
  /** The zxid of its registration. */
  readonly since?: bigint | undefined
}

export interface FleetState {
  /** Has the target of one program. */
  readonly settings: FleetSettings
  readonly plan: FleetPlan
  readonly agents: readonly ListedAgent[]
  /** Some node leads, or will lead soon. */
  readonly hasCandidates: boolean
  /** The committed restarts of that program. */
  readonly restarts?: RestartRecord | undefined
}

/** Returns how many copies an agent should run, or `undefined` if its own setting applies. It runs `present` copies now. */
export function shareOf(
  self: ListedAgent,
  present: number,
  state: FleetState,
  ownSize = 0,
): number | undefined {
  const {
    settings: { target, drained },
    plan,
    agents,
    hasCandidates,
  } = state
  if (state.restarts?.isStopped) return 0
  const isDrained = drained.includes(self.host)
  const hasNodes = self.copies.some(({ isNode }) => isNode)
  if (isDrained && hasCandidates && hasNodes && !plan.empty.includes(self.host)) return present
  if (target === null) return isDrained ? 0 : undefined
  const isUnplanned =
    self.program !== undefined && hasCandidates && plan.programs?.includes(self.program) !== true
  const peers = agents.filter(({ program, host }) => program === self.program && !drained.includes(host))
  const scaled = peers.filter(agent => !isSpared(agent, target))
  if (isSpared(self, target) || (isUnplanned && target.min < target.max)) {
    if (isDrained) return 0
    // Nobody autoscales these copies. They still make up the minimum, unless workers do.
    const minimum = isUnplanned || scaled.length === 0 ? target.min : 0
    // Until its first copy is up, a service passes for a worker. So `present` may be a worker's share.
    const kept = isSpared(self, target) ? Math.max(present, ownSize) : present
    return Math.max(kept, spread(minimum, peers.map(counted))[self.agentId] ?? 0) || undefined
  }
  // The plan lags behind a first join or a new target, and has no share for this agent yet.
  if (hasCandidates && plan.spared?.includes(self.agentId)) return present
  const usable = scaled.map(counted)
  // Only a leader knows the load, and which nodes have tasks.
  const planned = hasCandidates ? plan.agents : {}
  const total = sum(usable.map(({ agentId }) => planned[agentId] ?? 0))
  if (hasNodes && !isDrained && self.agentId in planned) return planned[self.agentId]
  const isPlanned = total >= target.min && usable.every(({ agentId }) => agentId in planned)
  const least = hasCandidates ? target.min : Math.max(1, target.min)
  const shares = isPlanned ? planned : spread(Math.min(target.max, Math.max(least, total)), usable)
  const share = isDrained ? 0 : (shares[self.agentId] ?? 0)
  if (hasNodes && !isDrained) return Math.max(share, present)
  // A copy that moves to another host ends only when its successor is up.
  return Math.max(share, Math.min(present, share + missingCopies(shares, usable)(self.agentId)))
}

/**
 * Tells an agent about the other hosts of its program. `isNeeded`: the agent's `share` is 0, and the hosts that have a share lack
 * a ready replica. A host without a share does not count, because it is about to stop its replicas too.
 */
export function readinessElsewhere(
  self: ListedAgent,
  share: number | undefined,
  state: FleetState,
): { readonly isReadyElsewhere: boolean; readonly isNeeded: boolean } {
  const isReady = ({ health, nodes }: ListedAgent): boolean => (health?.ready ?? nodes.length) > 0
  const peers = state.agents.filter(
    ({ program, agentId }) => program === self.program && agentId !== self.agentId,
  )
  const isLeaving = share === 0 && isReady(self) && !state.settings.drained.includes(self.host)
  const staying = isLeaving ? peers.filter(peer => shareOf(peer, 0, state) !== 0) : []
  return { isReadyElsewhere: peers.some(isReady), isNeeded: staying.length > 0 && !staying.some(isReady) }
}

/** Whether autoscaling leaves an agent alone. The backlog says nothing about an unnamed service that shares the workers' target. */
export function isSpared({ program, onlyServes }: StoredAgent, target: FleetSettings['target']): boolean {
  return program === undefined && onlyServes === true && target?.min !== target?.max
}

function counted(agent: ListedAgent): Omit<ListedAgent, 'nodes'> & FleetAgent {
  return { ...agent, nodes: agent.nodes.length }
}

/** Returns a function that tells how many copies the other agents lack for their shares. */
export function missingCopies(
  shares: Readonly<Record<string, number>>,
  agents: readonly (Pick<FleetAgent, 'agentId' | 'nodes'> & {
    readonly copies: readonly Pick<CopyInfo, 'state'>[]
  })[],
): (agentId: string) => number {
  const missing = new Map(
    agents.map(({ agentId, nodes, copies }) => {
      const filled = nodes + copies.filter(({ state }) => state === 'drained').length
      return [agentId, Math.max(0, shares[agentId]! - filled)]
    }),
  )
  const total = sum([...missing.values()])
  return agentId => total - (missing.get(agentId) ?? 0)
}

/** Whether a drained node, copy or host has no work left. */
export function isEmpty(
  name: string,
  { plan, agents, hasCandidates }: Omit<FleetState, 'settings'>,
): boolean {
  const services = agents.filter(({ runsService }) => runsService)
  const hasCopy = services.some(({ host, copies }) =>
    copies.some(copy => copy.state !== 'drained' && (host === name || (copy.name === name && !copy.isNode))),
  )
  return !hasCopy && (plan.empty.includes(name) || (services.length > 0 && !hasCandidates))
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0)
}
