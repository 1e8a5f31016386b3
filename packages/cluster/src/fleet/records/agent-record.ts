import {
  CONCLAVE_VERSION,
  isCount,
  isRecord,
  oldReleaseError,
  parseJson,
  refusalOfRelease,
  type ConclaveError,
  type Endpoint,
} from '@conclave/core'
import type { CopyInfo, FurtherNode, ProgramHealth, ReleaseInfo, RolloutInfo } from '@conclave/supervisor'
import { isProgramName } from './program-records.ts'
import { decodeReports, type AgentReports } from './agent-reports.ts'

export type { CopyInfo, FurtherNode, ProgramHealth, ReleaseInfo, RolloutInfo }

const COPY_STATES = ['starting', 'up', 'stopping', 'down', 'drained'] as const

const ROLLOUT_PHASES = ['replacing', 'passed', 'rollingBack'] as const

/** The content of an agent's znode, as JSON. */
export interface AgentRecord {
  /** The name of its program. Absent for the unnamed program. */
  readonly program?: string | undefined
  /** The name of the machine. */
  readonly host: string
  readonly pid: number
  /** How many processors the machine has. The leader distributes the replicas in this proportion. */
  readonly capacity: number
  /** The names of the agent's replicas that are up. */
  readonly nodes: readonly string[]
  readonly copies: readonly CopyInfo[]
  /** Whether the replicas do more than run the cluster's tasks, so that a drain stops them. */
  readonly runsService: boolean
  /** Whether the agent rolls a failed restart back. */
  readonly rollsBack: boolean
  /** Present while a restart or a rollback runs on this host. */
  readonly rollout?: RolloutInfo | undefined
  /** The agent has seen that an operator has stopped its program. */
  readonly isStopped?: boolean | undefined
  /** While its program is stopped: how many replicas it would run without a target. */
  readonly ownReplicas?: number | undefined
  /** The resident memory of each replica in bytes, by its `pid`. Absent on Windows, and before the first sample. */
  readonly memoryByPid?: Readonly<Record<string, number>> | undefined
}

/** The record with the part that a status leaves out. */
export interface StoredAgent extends AgentRecord {
  readonly furtherNodes: readonly FurtherNode[]
  readonly health: ProgramHealth
  /** The program has worked, and no copy has ever joined the cluster. */
  readonly onlyServes?: boolean | undefined
  readonly reports: AgentReports
  /** The stable port. */
  readonly listen?: Endpoint | undefined
}

/** An agent whose release is too old to take part. */
export interface RefusedAgent extends Pick<AgentRecord, 'program' | 'host'> {
  readonly refusal: ConclaveError
}

/** The record of a named agent is nested, because 0.10.0 reads it that way. */
export function encodeAgentRecord({ program, ...fields }: StoredAgent, restart: object | undefined): string {
  const agent = { ...fields, release: CONCLAVE_VERSION }
  return JSON.stringify(program === undefined ? { ...agent, restart } : { program, agent, restart })
}

/** Returns `undefined` if another program has written the znode. */
export function decodeAgentRecord(data: Uint8Array | null): StoredAgent | RefusedAgent | undefined {
  const value = parseJson(data)
  if (!isRecord(value)) return undefined
  const { program, agent } = value
  if (!isProgramName(program) || !isRecord(agent)) return agentOf(value)
  const record = agentOf(agent)
  return record && { ...record, program }
}

function agentOf(value: Readonly<Record<string, unknown>>): StoredAgent | RefusedAgent | undefined {
  const { host, pid, capacity, nodes, copies, furtherNodes, runsService, health, onlyServes } = value
  const { rollsBack, rollout, isStopped, ownReplicas, reports, listen, memoryByPid, release } = value
  const isAgent =
    typeof host === 'string' &&
    isCount(pid) &&
    isCount(capacity) &&
    Array.isArray(nodes) &&
    nodes.every(isText)
  if (!isAgent) return undefined
  const who = `the agent on ${host}`
  const refusal =
    reports === undefined ? oldReleaseError(who, '0.8.0 or older') : refusalOfRelease(who, release)
  if (refusal !== undefined) return { host, refusal }
  if (!Array.isArray(copies) || !isHealth(health)) return undefined
  return {
    host,
    pid,
    capacity,
    nodes,
    copies: copies.filter(isCopy),
    runsService: runsService === true,
    health,
    rollsBack: rollsBack === true,
    ...(isRollout(rollout) && { rollout }),
    ...(isStopped === true && { isStopped }),
    ...(isCount(ownReplicas) && { ownReplicas }),
    ...(onlyServes === true && { onlyServes }),
    reports: decodeReports(reports),
    ...(isCounts(memoryByPid) && { memoryByPid }),
    ...(isListen(listen) && { listen }),
    furtherNodes: Array.isArray(furtherNodes) ? furtherNodes.filter(isFurtherNode) : [],
  }
}

function isCopy(value: unknown): value is CopyInfo {
  if (!isRecord(value)) return false
  const { name, place, state, isNode, restarts, pid = 0, port = 0, startedAtMs = 0, problem = '' } = value
  const { leads = [], childPids = [], instances = [], lastCrash } = value
  return (
    Array.isArray(childPids) &&
    Array.isArray(instances) &&
    Array.isArray(leads) &&
    [name, problem, ...leads, ...instances].every(isText) &&
    [place, restarts, pid, port, ...childPids].every(isCount) &&
    (lastCrash === undefined || isCrash(lastCrash)) &&
    typeof startedAtMs === 'number' &&
    typeof isNode === 'boolean' &&
    (value['release'] === undefined || isRelease(value['release'])) &&
    COPY_STATES.some(each => each === state)
  )
}

function isCrash(value: unknown): boolean {
  return isRecord(value) && Number.isFinite(value['atMs']) && isText(value['cause'])
}

function isCounts(value: unknown): value is Readonly<Record<string, number>> {
  return isRecord(value) && Object.values(value).every(isCount)
}

function isListen(value: unknown): value is Endpoint {
  return isRecord(value) && isText(value['host']) && isCount(value['port'])
}

export function isRelease(value: unknown): value is ReleaseInfo {
  if (!isRecord(value)) return false
  const { folder, restartId = '', isCanary = false } = value
  return isText(folder) && isText(restartId) && typeof isCanary === 'boolean'
}

function isRollout(value: unknown): value is RolloutInfo {
  if (!isRecord(value)) return false
  const { restartId, phase, replaced, total } = value
  return (
    isText(restartId) && ROLLOUT_PHASES.some(each => each === phase) && isCount(replaced) && isCount(total)
  )
}

function isHealth(value: unknown): value is ProgramHealth {
  if (!isRecord(value)) return false
  const {
    desired,
    ready,
    restarts,
    failures,
    memoryBytes = 0,
    cpu = 0,
    lastFailure = '',
    problem = '',
    waiting = 0,
    unreachable = '',
  } = value
  return (
    [desired, ready, restarts, failures, memoryBytes, waiting].every(isCount) &&
    Number.isFinite(cpu) &&
    [lastFailure, problem, unreachable].every(isText)
  )
}

function isFurtherNode(value: unknown): value is FurtherNode {
  return Array.isArray(value) && value.length === 2 && value.every(isText)
}

function isText(value: unknown): value is string {
  return typeof value === 'string'
}
