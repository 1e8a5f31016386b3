import type { ClusterStatus, FleetTarget } from '@conclave/cluster'
import { parseWholeNumber, UsageError } from '@conclave/core'
import { InvalidArgumentError } from 'commander'

const MAX_NODES = 10_000

/** `cores` means one for each CPU core of the program's hosts. */
export type Count = { readonly kind: 'total' | 'change'; readonly value: number } | { readonly kind: 'cores' }

/** One count for both ends, or a count for each end. */
export type TargetChange = { readonly nodes: Count } | { readonly min: Count; readonly max: Count }

export const UNCHANGED: Count = { kind: 'change', value: 0 }

/** Reads `4`, `+2`, `-1` or `max`. */
export function countFrom(least: number): (text: string) => Count {
  return text => {
    if (text.trim().toLowerCase() === 'max') return { kind: 'cores' }
    const value = parseWholeNumber(text) ?? NaN
    const kind = /^\s*[+-]/.test(text) ? 'change' : 'total'
    if (Math.abs(value) <= MAX_NODES && (kind === 'change' || value >= least)) return { kind, value }
    throw new InvalidArgumentError(
      `It must be a whole number from ${least} to ${MAX_NODES}, a change such as +2 or -1, or 'max' for one per CPU core.`,
    )
  }
}

export function isRelative(change: TargetChange): boolean {
  return Object.values<Count>(change).some(({ kind }) => kind === 'change')
}

/** Without a target, a change applies to what the agents run, or would run after `start`. Throws `UsageError`. */
export async function changedTarget(
  readStatus: () => Promise<ClusterStatus>,
  name: string | undefined,
  change: TargetChange,
): Promise<FleetTarget> {
  const counts = 'nodes' in change ? { min: change.nodes, max: change.nodes } : change
  if (counts.min.kind === 'total' && counts.max.kind === 'total')
    return { min: counts.min.value, max: counts.max.value }
  const status = await readStatus()
  const present = isRelative(change) ? presentTarget(status, name) : { min: 0, max: 0 }
  const [min, max] = (['min', 'max'] as const).map(end => {
    const count = counts[end]
    if (count.kind === 'cores') return coresOf(status, name)
    return count.value + (count.kind === 'change' ? present[end] : 0)
  }) as [number, number]
  if (max < 1 || max > MAX_NODES)
    throw new UsageError(
      `this would change the number from ${present.max} to ${max}; it must be from 1 to ${MAX_NODES}`,
    )
  // Only a hub allows a minimum of 0, so a change of both ends never introduces it.
  if ('nodes' in change) return { min: Math.max(min, Math.min(present.min, 1)), max }
  if (min < 0 || min > max)
    throw new UsageError(
      `this would change the minimum from ${present.min} to ${min}; it must be from 0 to the maximum, which would be ${max}`,
    )
  return { min, max }
}

function presentTarget(status: ClusterStatus, name: string | undefined): FleetTarget {
  const program = status.programs?.find(each => each.name === (name ?? null))
  const target = name === undefined ? status.target : program?.target
  if (target) return target
  const running = program?.isStopped ? countAfterStart(status, name!) : (program?.desired ?? 0)
  return { min: running, max: running }
}

function countAfterStart(status: ClusterStatus, name: string): number {
  return usableAgents(status, name).reduce((sum, { ownReplicas = 0 }) => sum + ownReplicas, 0)
}

function usableAgents({ agents, drained }: ClusterStatus, name: string | undefined): ClusterStatus['agents'] {
  return agents.filter(({ program, host }) => program === name && !drained.some(each => each.name === host))
}

/** The machine of this command may be a laptop, so only the hosts of the agents count. */
function coresOf(status: ClusterStatus, name: string | undefined): number {
  const coresByHost = new Map(usableAgents(status, name).map(({ host, capacity }) => [host, capacity]))
  if (coresByHost.size === 0)
    throw new UsageError(
      `'max' counts the CPU cores of the hosts that run ${name ?? 'unnamed agents'}, and there are none; give a number`,
    )
  return [...coresByHost.values()].reduce((sum, cores) => sum + cores)
}
