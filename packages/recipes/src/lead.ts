import { AbortedError, shutdownOf, type ZooKeeper } from '@conclave/client'
import { LeaseEndedError } from './errors.ts'
import type { Lease } from './lease.ts'
import { askToStop, releaseBriefly } from './queue/contender.ts'
import { keepUntilReturned } from './while-held.ts'

export interface LeadOptions {
  /** Ends the campaign, and aborts `leadership.signal`. The leadership lasts until the function has returned. */
  readonly signal?: AbortSignal | undefined
  /**
   * How long the function may take to return at an orderly stop, in milliseconds. After that, the leadership ends, and so
   * does the call. Default: the leadership ends after the `drainTimeoutMs` of the client, and the call goes on waiting.
   */
  readonly drainTimeoutMs?: number | undefined
}

interface Candidacy<L extends Lease> {
  readonly what: string
  readonly campaign: (signal: AbortSignal) => Promise<L>
  readonly work: (leadership: L) => void | Promise<void>
}

/** See `LeaderElection.lead`. */
export async function lead<L extends Lease>(
  zk: ZooKeeper,
  { what, campaign, work }: Candidacy<L>,
  { signal, drainTimeoutMs }: LeadOptions,
): Promise<void> {
  const isAborted = (): boolean => signal?.aborted === true
  if (isAborted()) return
  const shutdown = shutdownOf(zk)
  if (shutdown.hasBegun('handOver')) throw new LeaseEndedError(what, 'closed')
  const stopping = new AbortController()
  let present: L | undefined
  const stop = (): void => {
    stopping.abort()
    if (present !== undefined) askToStop(present, isAborted() ? 'released' : 'closed')
  }
  const serveTerm = async (leadership: L): Promise<void> => {
    present = leadership
    try {
      if (stopping.signal.aborted) return
      await keepUntilReturned(zk, leadership, {
        work: () => work(leadership),
        onClose: stop,
        stopping: stopping.signal,
        drainTimeoutMs: drainTimeoutMs ?? shutdown.settings.drainTimeoutMs,
        awaitsOverdue: drainTimeoutMs === undefined,
      })
    } catch (error) {
      if (leadership.isHeld() && !stopping.signal.aborted) throw error
    } finally {
      await releaseBriefly(leadership)
    }
  }
  const forget = shutdown.add('handOver', stop)
  signal?.addEventListener('abort', stop)
  try {
    while (!stopping.signal.aborted) await serveTerm(await campaign(stopping.signal))
  } catch (error) {
    if (!stopping.signal.aborted || !(error instanceof AbortedError)) throw error
  } finally {
    forget()
    signal?.removeEventListener('abort', stop)
  }
  if (!isAborted() && !shutdown.endsProcess) throw new LeaseEndedError(what, 'closed')
}
