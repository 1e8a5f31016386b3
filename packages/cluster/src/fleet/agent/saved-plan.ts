// The format of the plan that an agent saves for a start without servers, and the rules for running it.
// It has no leadership, lock or shard, because those end with their leases.

import { isCount, isRecord, parseJson } from '@conclave/core'
import type { CommittedRelease } from '@conclave/supervisor'
import { isRelease } from '../records/agent-record.ts'
import { MAX_NODES } from '../control/fleet-control.ts'
import type { FleetState } from '../control/shares.ts'

const FORMAT = 1

/** What the cluster has assigned to one agent. */
export interface Assignment {
  readonly agentId: string
  /** `null`: the agent's own number of replicas applies. */
  readonly share: number | null
  readonly target: { readonly min: number; readonly max: number } | null
  /** Only a drained host counts, because replicas get new names with each agent. */
  readonly isDrained: boolean
  readonly isStopped: boolean
}

export interface SavedPlan extends Assignment, CommittedRelease {}

export type OfflineDecision =
  | { readonly action: 'run' }
  /** `idle` is a finished start without replicas. */
  | { readonly action: 'idle' | 'wait'; readonly reason: string }

export function decideOffline({ share, target, isDrained, isStopped }: Assignment): OfflineDecision {
  if (isStopped) return { action: 'idle', reason: 'the program was stopped' }
  if (isDrained) return { action: 'idle', reason: 'this host was drained' }
  if (target?.max === 1)
    return { action: 'wait', reason: 'the target is 1, and that replica may have moved to another host' }
  return share === 0 ? { action: 'idle', reason: 'the target needed no replica here' } : { action: 'run' }
}

/** Whether the servers still list the agent that has saved the plan. They do so until its session expires. */
export function listsPredecessor(
  saved: Assignment,
  { agents, plan }: Pick<FleetState, 'agents' | 'plan'>,
): boolean {
  return saved.agentId in plan.agents || agents.some(({ agentId }) => agentId === saved.agentId)
}

/**
 * Whether an agent that has met its dead predecessor keeps at least its saved share. Returning servers split the host's share between
 * the two. Healthy replicas would stop, only to start again seconds later.
 */
export function keepsSavedShare(saved: Assignment, live: Assignment): boolean {
  const hasSameTarget = saved.target?.min === live.target?.min && saved.target?.max === live.target?.max
  return saved.agentId !== live.agentId && hasSameTarget && !live.isDrained && !live.isStopped
}

const isSize = (value: unknown): boolean => isCount(value) && value <= MAX_NODES

const FIELDS: Readonly<Record<keyof SavedPlan | 'format', (value: unknown) => boolean>> = {
  format: value => value === FORMAT,
  agentId: value => typeof value === 'string',
  share: value => value === null || isSize(value),
  target: value => value === null || (isRecord(value) && isSize(value['min']) && isSize(value['max'])),
  isDrained: value => typeof value === 'boolean',
  isStopped: value => typeof value === 'boolean',
  release: isRelease,
  settledId: value => value === undefined || typeof value === 'string',
}

export function encodeSavedPlan(plan: SavedPlan): string {
  return `${JSON.stringify({ format: FORMAT, ...plan })}\n`
}

/** Returns the plan, or what is wrong with it. No field has a default, because a guess could start a stopped program. */
export function decodeSavedPlan(data: Uint8Array): SavedPlan | string {
  const value = parseJson(data)
  if (!isRecord(value)) return 'it is not a JSON object in UTF-8'
  const { format, ...plan } = value
  if (isCount(format) && format > FORMAT) return `it has format ${format}, which needs a newer Conclave`
  const [field] = Object.entries(FIELDS).find(([name, isValid]) => !isValid(value[name])) ?? []
  return field === undefined ? (plan as unknown as SavedPlan) : `its field ${field} is missing or invalid`
}
