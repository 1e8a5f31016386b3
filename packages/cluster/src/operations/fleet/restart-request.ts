// The caller of a restart asks one agent after the other, through an ephemeral znode. So only one restart runs at a time, and it
// ends with its caller. Each agent answers in its own znode. When all have passed, the caller deletes the request and writes the
// program's restart record in one transaction. A request that vanishes without that record is rolled back.

import { ConclaveError, isRecord, MAX_TIMER_MS, parseJson, UsageError } from '@conclave/core'
import type { RestartAnswer } from '@conclave/supervisor'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import {
  decodeRestartRecord,
  restartRecordPath,
  type RestartRecord,
} from '../../base/znodes/restart-record.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'

/** The options of a rolling restart. */
export interface AgentRestartOptions {
  /** How long each new replica must stay healthy before the next replica is replaced. Default 2,000 ms. */
  readonly trialMs?: number | undefined
  /** Stops the restart. The remaining replicas keep running, and an agent with `rollback` restores the others. */
  readonly signal?: AbortSignal | undefined
}

export interface RestartRequest {
  readonly id: string
  readonly agentId: string
  readonly trialMs: number
  /** The caller will commit the restart. Absent up to 0.7.0. */
  readonly commits: boolean
  readonly isCanary: boolean
  /** `null`: the unnamed program. */
  readonly program: string | null
}

/** Throws `UsageError`. */
export function trialOf({ trialMs = 2_000 }: AgentRestartOptions): number {
  if (typeof trialMs === 'number' && trialMs >= 0 && trialMs <= MAX_TIMER_MS) return trialMs
  throw new UsageError(`trialMs is ${trialMs}; it must be a number of milliseconds from 0`)
}

export function restartFailed(message: string): ConclaveError {
  return new ConclaveError(message, { code: 'RESTART_FAILED' })
}

export function decodeRequest(data: Uint8Array | null): Partial<RestartRequest> {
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
