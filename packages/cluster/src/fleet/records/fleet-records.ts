import { isCount, isRecord, parseJson } from '@conclave/core'
import { decodeRecord } from '../../base/znodes/record-format.ts'

/** How many nodes all agents together keep alive. The number scales with the load between these limits. */
export interface FleetTarget {
  readonly min: number
  readonly max: number
}

/** The desired state of a cluster's nodes. Stored as JSON in the znode `fleet`. */
export interface FleetSettings {
  /** `null`: each agent keeps its own number of nodes. */
  readonly target: FleetTarget | null
  /** Node ids and host names. These nodes get no work and do not lead. */
  readonly drained: readonly string[]
}

/** What the leader has decided. Stored as JSON in the znode `plan`. */
export interface FleetPlan {
  /** How many nodes each agent keeps alive. An agent that is not in the list keeps its own number. */
  readonly agents: Readonly<Record<string, number>>
  /** The drained nodes and hosts that have no work left. */
  readonly empty: readonly string[]
  /** The named programs that the plan covers. Absent in a plan that 0.6.0 or an earlier release has stored. */
  readonly programs?: readonly string[] | undefined
  /** The agents that autoscaling leaves alone. Their entries in `agents` are placeholders. */
  readonly spared?: readonly string[] | undefined
}

export const NO_SETTINGS: FleetSettings = { target: null, drained: [] }
export const NO_PLAN: FleetPlan = { agents: {}, empty: [] }

/** Returns the defaults if another program has written the znode. Throws `NewerFormatError`. */
export function decodeSettings(data: Uint8Array | null, path: string): FleetSettings {
  const value = decodeRecord(data, path)
  if (!isRecord(value)) return NO_SETTINGS
  const { target, drained } = value
  return {
    target: isTarget(target) ? target : null,
    drained: isTexts(drained) ? drained : [],
  }
}

/** Returns an empty plan if another program has written the znode. */
export function decodePlan(data: Uint8Array | null): FleetPlan {
  const value = parseJson(data)
  if (!isRecord(value)) return NO_PLAN
  const { agents, empty, programs, spared } = value
  const isPlan = isRecord(agents) && Object.values(agents).every(isCount)
  return {
    agents: isPlan ? (agents as Record<string, number>) : {},
    empty: isTexts(empty) ? empty : [],
    programs: isTexts(programs) ? programs : undefined,
    spared: isTexts(spared) ? spared : undefined,
  }
}

export function isTarget(value: unknown): value is FleetTarget {
  return isRecord(value) && isCount(value['min']) && isCount(value['max'])
}

export function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every(each => typeof each === 'string')
}
