import { isRecord } from '@conclave/core'
import { isLabels } from '../tasks/task-options.ts'

/** A function of a task module, whose name handlers must leave to the module. */
export interface ModuleClaim {
  /** The full name. */
  readonly task: string
  /** The labels of the module's nodes. */
  readonly labels: readonly string[]
  /** Whether a handler has had the name at the same time. */
  readonly isShared: boolean
  /** When the last of these nodes left. Absent while such a node is present. */
  readonly leftAtMs?: number | undefined
}

/**
 * The work that handlers must leave to task modules, even while no node has such a module. See
 * `ModulePrecedence`.
 */
export interface ModuleClaims {
  readonly names: readonly ModuleClaim[]
  /** For each task with its labels: the zxid of the newest job that a module could run. The older jobs are claimed, too. */
  readonly jobs: readonly (readonly [demand: string, zxid: string])[]
}

/** Says why none of these handlers gets the work. `handlers` has their full names. */
export function moduleAwaited(task: string, handlers: readonly string[]): string {
  return `no node has a task module with '${task}'; to run a handler, write ${[...new Set(handlers)].sort().join(' or ')}`
}

/** Moves the times to another clock. */
export function shiftClaims({ names, jobs }: ModuleClaims, byMs: number): ModuleClaims {
  const shift = (claim: ModuleClaim): ModuleClaim =>
    claim.leftAtMs === undefined ? claim : { ...claim, leftAtMs: claim.leftAtMs + byMs }
  return { names: names.map(shift), jobs }
}

/** A znode that is missing or damaged has no claims. */
export function decodeClaims(data: Uint8Array | null | undefined): ModuleClaims {
  try {
    const { names, jobs } = JSON.parse(new TextDecoder().decode(data ?? undefined)) as ModuleClaims
    return {
      names: names.filter(isClaim),
      jobs: jobs.filter(([, zxid]) => typeof zxid === 'string' && /^\d+$/.test(zxid)),
    }
  } catch {
    return { names: [], jobs: [] }
  }
}

function isClaim(value: unknown): boolean {
  if (!isRecord(value)) return false
  const { task, labels, isShared, leftAtMs = 0 } = value
  return (
    typeof task === 'string' && isLabels(labels) && typeof isShared === 'boolean' && Number.isFinite(leftAtMs)
  )
}
