// The caller of a restart asks one agent after the other, through an ephemeral znode. So only one restart runs at a time, and it
// ends with its caller. Each agent answers in its own znode. When all have passed, the caller deletes the request and writes the
// program's restart record in one transaction. A request that vanishes without that record is rolled back.
// Before the first of these requests, an `InspectionRequest` asks all agents of the program what is on their disks.

import { ConclaveError, isRecord, MAX_TIMER_MS, parseJson, UsageError } from '@conclave/core'
import type { ApplyOrder, RestartAnswer } from '@conclave/supervisor'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { decodeRestartRecord, restartRecordPath, type RestartRecord } from '../records/restart-record.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'

/** The options of a rolling restart. */
export interface AgentRestartOptions {
  /** How long each new replica must stay healthy before the next replica is replaced. Default 2,000 ms. */
  readonly trialMs?: number | undefined
  /**
   * Judges the release by its real traffic, and commits it only this long after the last replacement. A lasting rise of failed
   * requests or tasks fails the restart, as does a crash. Shed and unanswered requests have failed too. Default: no wait, and a
   * rise causes only a warning.
   */
  readonly bakeMs?: number | undefined
  /** Set this for a release that adds a long poll. Requests then do not fail by waiting for their responses. Default `false`. */
  readonly allowLongPolls?: boolean | undefined
  /** Called with each fact that does not stop the restart, such as an absent host, or too little traffic to judge. */
  readonly onWarning?: ((warning: string) => void) | undefined
  /** Stops the restart. The remaining replicas keep running, and an agent with `rollback` restores the others. */
  readonly signal?: AbortSignal | undefined
}

export interface InspectionRequest {
  readonly id: string
  readonly inspects: true
  /** `null`: the unnamed program. */
  readonly program: string | null
}

export interface RestartRequest extends Pick<InspectionRequest, 'id' | 'program'> {
  readonly agentId: string
  readonly trialMs: number
  readonly bakeMs?: number | undefined
  readonly allowLongPolls?: boolean | undefined
  /** Set once all hosts have passed, in milliseconds since the Unix epoch. */
  readonly bakeEndsAtMs?: number | undefined
  /** The caller will commit the restart. 0.10.0 agents read this. */
  readonly commits: boolean
  readonly isCanary: boolean
  readonly apply?: ApplyOrder | undefined
}

/** Throws `UsageError`. */
export function timesOf({
  trialMs = 2_000,
  bakeMs,
  allowLongPolls,
}: AgentRestartOptions): Pick<RestartRequest, 'trialMs' | 'bakeMs' | 'allowLongPolls'> {
  for (const [name, value] of Object.entries({ trialMs, bakeMs: bakeMs === undefined ? 0 : bakeMs }))
    if (!(typeof value === 'number' && value >= 0 && value <= MAX_TIMER_MS))
      throw new UsageError(`${name} is ${value}; it must be a number of milliseconds from 0`)
  if (allowLongPolls !== undefined && typeof allowLongPolls !== 'boolean')
    throw new UsageError(`allowLongPolls is ${String(allowLongPolls)}; it must be true or false`)
  return { trialMs, bakeMs, allowLongPolls }
}

export function restartFailed(message: string): ConclaveError {
  return new ConclaveError(message, { code: 'RESTART_FAILED' })
}

export function decodeRequest(data: Uint8Array | null): Partial<RestartRequest & InspectionRequest> {
  const value = parseJson(data)
  return isRecord(value) ? value : {}
}

/** Reads the znode of an agent. */
export function decodeAnswer(data: Uint8Array | null): Partial<RestartAnswer> {
  const value = parseJson(data)
  return isRecord(value) && isRecord(value['restart']) ? value['restart'] : {}
}

/** Includes every commit before the call, also on a lagging server. `version` is absent if there is no record. */
export function readRestartRecord(
  { zk, layout }: ClusterZnodes,
  program: string | undefined,
  signal?: AbortSignal,
): Promise<RestartRecord & { readonly version: number | undefined }> {
  const path = restartRecordPath(layout, program)
  const read = async (): ReturnType<typeof readRestartRecord> => {
    await zk.sync(layout.fleet)
    const znode = await zk.getData(path).catch(ignoring('NO_NODE'))
    return { ...decodeRestartRecord(znode?.data, path), version: znode?.stat.version }
  }
  return untilAnswered(zk, read, signal)
}
