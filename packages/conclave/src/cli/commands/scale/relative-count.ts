import type { ClusterStatus, FleetTarget } from '@conclave/cluster'
import { parseWholeNumber, UsageError } from '@conclave/core'
import { InvalidArgumentError } from 'commander'

export const MAX_NODES = 10_000

export interface Count {
  readonly value: number
  readonly isRelative: boolean
}

/** Reads `4`, `+2` or `-1`. */
export function parseCount(text: string): Count {
  const value = parseWholeNumber(text) ?? 0
  if (value !== 0 && Math.abs(value) <= MAX_NODES) return { value, isRelative: /^\s*[+-]/.test(text) }
  throw new InvalidArgumentError(
    `It must be a whole number from 1 to ${MAX_NODES}, or a change such as +2 or -1.`,
  )
}

/** Moves both ends of a range. Without a target, the change applies to what the agents run. Throws `UsageError`. */
export function changedTarget(status: ClusterStatus, name: string | undefined, change: number): FleetTarget {
  const program = status.programs?.find(each => each.name === (name ?? null))
  // A hub before 0.7.0 lists no programs.
  const present =
    program?.desired ??
    status.agents.filter(agent => agent.program === name).flatMap(({ nodes }) => nodes).length
  const { min, max } = (name === undefined ? status.target : program?.target) ?? {
    min: present,
    max: present,
  }
  if (max + change < 1 || max + change > MAX_NODES)
    throw new UsageError(
      `this would change the number from ${max} to ${max + change}; it must be from 1 to ${MAX_NODES}`,
    )
  // Only a hub allows a minimum of 0, so a change never introduces it.
  return { min: Math.max(min + change, Math.min(min, 1)), max: max + change }
}
