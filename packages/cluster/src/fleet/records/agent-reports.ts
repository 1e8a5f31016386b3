// The parts of an agent's record that judge releases. An agent that has this object answers inspections, and counts outcomes.

import { isCount, isRecord } from '@conclave/core'
import type { BakeReport, DiskState, HostTraffic } from '@conclave/supervisor'

/** An agent's answer to the question that precedes a restart. */
export interface Inspection extends DiskState {
  /** The ID of the restart. */
  readonly id: string
  /** The hosts whose agents have gone since the last full restart. */
  readonly goneHosts: readonly string[]
}

export interface AgentReports {
  /** Present while the restart lasts. */
  readonly inspection?: Inspection | undefined
  readonly traffic?: HostTraffic | undefined
  readonly bake?: BakeReport | undefined
  /** When the caller of the running restart will commit it, in milliseconds since the Unix epoch. */
  readonly bakeEndsAtMs?: number | undefined
  /** See `SupervisorSnapshot.rejectedFolder`. */
  readonly rejectedFolder?: string | undefined
}

/** Leaves out each part that is malformed. */
export function decodeReports(value: unknown): AgentReports {
  const { inspection, traffic, bake, bakeEndsAtMs, rejectedFolder } = isRecord(value) ? value : {}
  return {
    ...(isInspection(inspection) && { inspection }),
    ...(isTraffic(traffic) && { traffic }),
    ...(isBake(bake) && { bake }),
    ...(isCount(bakeEndsAtMs) && { bakeEndsAtMs }),
    ...(typeof rejectedFolder === 'string' && { rejectedFolder }),
  }
}

function isInspection(value: unknown): value is Inspection {
  const { id, folder, link = '', goneFolder = '', goneHosts } = isRecord(value) ? value : {}
  return (
    Array.isArray(goneHosts) &&
    [id, folder, link, goneFolder, ...goneHosts].every(each => typeof each === 'string')
  )
}

function isTraffic(value: unknown): value is HostTraffic {
  const { spanMs, tallies, latencies, requests, succeededAtMs, failedAgainAtMs } = isRecord(value)
    ? value
    : {}
  return (
    isCount(spanMs) &&
    spanMs > 0 &&
    hasOnly(tallies, isTally) &&
    (requests === undefined || isRequestTally(requests)) &&
    hasOnly(latencies, isCount) &&
    Object.keys(latencies).every(bucket => /^\d{1,3}$/.test(bucket)) &&
    [succeededAtMs, failedAgainAtMs].every(times => hasOnly(times, Number.isFinite))
  )
}

function isBake(value: unknown): value is BakeReport {
  const { id, before, after, failedSeconds = {} } = isRecord(value) ? value : {}
  return (
    typeof id === 'string' &&
    hasOnly(before, isTally) &&
    hasOnly(after, isTally) &&
    hasOnly(failedSeconds, isCount)
  )
}

function isRequestTally(value: unknown): boolean {
  return isRecord(value) && isTally(value) && isCount(value['shed']) && isCount(value['unanswered'])
}

function isTally(value: unknown): boolean {
  const { count, failures } = isRecord(value) ? value : {}
  return isCount(count) && isCount(failures) && count > 0 && failures <= count
}

function hasOnly(value: unknown, isValid: (item: unknown) => boolean): value is Record<string, unknown> {
  return isRecord(value) && Object.values(value).every(isValid)
}
