// What `lead` and the `serve` of shards have in common: how they start, and how they end in a graceful shutdown.

import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { ClosedError, codeOf, orAborted, sleep } from '@conclave/core'
import type { Address } from '../provider/service-request.ts'
import type { ReachSurvey } from '../reach/reach-survey.ts'
import type { OwnReadiness } from './own-readiness.ts'

/** The registered instance of this process. */
export interface Candidacy {
  readonly address: Address & { readonly id: string }
  readonly noticeMs: number
  readonly readiness: OwnReadiness
  /** Absent if probes would prove nothing. */
  readonly survey?: ReachSurvey | undefined
}

/** Returns `false` if the call has nothing left to do. Throws `ClosedError`. */
export function mayStart(zk: ZooKeeper, serviceName: string, signal: AbortSignal | undefined): boolean {
  const shutdown = shutdownOf(zk)
  if (signal?.aborted === true || shutdown.endsProcess) return false
  if (shutdown.hasBegun('leave')) throw new ClosedError(`the connection of the service ${serviceName}`)
  return true
}

/**
 * Calls `resign` in the first step of a shutdown, and keeps the port open until `running` has settled. `resign` returns whether this
 * process had a term, whose callers then get `noticeMs` to turn elsewhere. The returned function cancels all this.
 */
export function resignAtShutdown(
  zk: ZooKeeper,
  running: Promise<void>,
  noticeMs: number,
  resign: () => boolean,
): () => void {
  const shutdown = shutdownOf(zk)
  return shutdown.add('leave', async () => {
    const hadTerm = resign()
    const cancelLimit = hadTerm ? shutdown.limitStreams?.() : undefined
    await running.catch(() => {})
    cancelLimit?.()
    if (hadTerm) await sleep(shutdown.settings.clock, noticeMs)
  })
}

/** Waits for the last requests and tasks of a shutdown, because the code after `await lead()` may close what they need. */
export async function untilRequestsDrained(zk: ZooKeeper, signal: AbortSignal | undefined): Promise<void> {
  const shutdown = shutdownOf(zk)
  if (shutdown.hasBegun('leave') && !shutdown.hasBegun('handOver'))
    await orAborted(new Promise<void>(resolve => shutdown.add('handOver', resolve)), signal).catch(() => {})
}

/** Describes an error for the agent. It leaves out the message, which may contain a secret. */
export function nameOf(error: unknown): string {
  const [name, code] = [(error as Error | undefined)?.name, codeOf(error)].map(word =>
    typeof word === 'string' && /^[\w.-]{1,60}$/.test(word) ? word : undefined,
  )
  return `${name ?? 'an error'}${code === undefined ? '' : ` (${code})`}`
}
