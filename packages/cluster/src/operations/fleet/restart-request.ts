// The caller of a restart asks one agent after the other, through an ephemeral znode. So only one restart runs at a time, and it
// ends with its caller. Each agent answers in its own znode.

import type { ZooKeeper } from '@conclave/client'
import { ConclaveError, isRecord, MAX_TIMER_MS, messageOf, parseJson, UsageError } from '@conclave/core'
import { SharedValue } from '@conclave/recipes'
import type { ClusterLayout } from '../../base/znodes/layout.ts'

/** The options of a rolling restart. */
export interface AgentRestartOptions {
  /** How long each new copy must stay healthy before the next copy is replaced. Default 2,000 ms. */
  readonly trialMs?: number | undefined
  /** Stops the restart. The remaining copies keep running. */
  readonly signal?: AbortSignal | undefined
}

export interface RestartRequest {
  readonly id: string
  readonly agentId: string
  readonly trialMs: number
}

export interface RestartAnswer {
  /** The id of the request. */
  readonly id: string
  readonly problem?: string | undefined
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

interface RestartServer {
  readonly agentId: string
  readonly signal: AbortSignal
  readonly restart: (options: AgentRestartOptions) => Promise<void>
  readonly answer: (answer: RestartAnswer) => void
}

/** Runs the requests for one agent until the signal aborts. */
export async function serveRestarts(
  zk: ZooKeeper,
  layout: ClusterLayout,
  server: RestartServer,
): Promise<void> {
  const { signal, restart, answer } = server
  let served: { readonly id: string; readonly withdrawn: AbortController } | undefined
  for await (const { data } of new SharedValue(zk, layout.restart).observe({ signal })) {
    const { id, agentId, trialMs } = decodeRequest(data)
    if (id === served?.id) continue
    served?.withdrawn.abort(restartFailed('the caller of the restart has gone'))
    if (id === undefined || agentId !== server.agentId) continue
    served = { id, withdrawn: new AbortController() }
    restart({ trialMs, signal: served.withdrawn.signal }).then(
      () => answer({ id, problem: signal.aborted ? 'the agent shuts down' : undefined }),
      (error: unknown) => answer({ id, problem: messageOf(error) }),
    )
  }
}
