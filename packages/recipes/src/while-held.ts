import { shutdownOf, type ZooKeeper } from '@conclave/client'
import type { Timer } from '@conclave/core'
import { LeaseEndedError } from './errors.ts'
import type { Lease } from './lease.ts'
import { askToStop } from './queue/contender.ts'

/** A function of the user that runs under a lease, and how it is stopped. */
interface Holder<T> {
  readonly work: () => T | Promise<T>
  /** Tells the function to stop, because the client closes. */
  readonly onClose: () => void
  /** Aborts when the recipe has told the function to stop. */
  readonly stopping?: AbortSignal | undefined
  /** How long the lease lasts after that. Default: until the client closes, and then the limit of the client. */
  readonly drainTimeoutMs?: number | undefined
  /** Whether the caller waits for the function even after that time. */
  readonly awaitsOverdue?: boolean
}

/**
 * Runs a function, and keeps its lease through an orderly stop until it has returned. Otherwise the next holder would begin
 * beside it. If the function is overdue, this releases the lease, and rejects with `LeaseEndedError`.
 */
export function keepUntilReturned<T>(
  zk: ZooKeeper,
  lease: Pick<Lease, 'path' | 'signal' | 'release'>,
  holder: Holder<T>,
): Promise<T> {
  const { work, onClose, stopping, drainTimeoutMs, awaitsOverdue = drainTimeoutMs === undefined } = holder
  const shutdown = shutdownOf(zk)
  const { clock } = shutdown.settings
  shutdown.leaseSignals.add(lease.signal)
  return new Promise((resolve, reject) => {
    if (shutdown.hasBegun('end')) {
      onClose()
      return reject(new LeaseEndedError(`the lease ${lease.path}`, 'closed'))
    }
    let timer: Timer | undefined
    let stoppedAtMs: number | undefined
    let letClientClose: (() => void) | undefined
    const end = (): void => {
      timer?.cancel()
      stopping?.removeEventListener('abort', onStopping)
      forget()
      letClientClose?.()
    }
    const limit = (limitMs: number | undefined): void => {
      stoppedAtMs ??= clock.nowMs()
      if (limitMs === undefined) return
      timer ??= clock.setTimer(Math.max(0, stoppedAtMs + limitMs - clock.nowMs()), () => {
        shutdown.warn('a lease ends before its function has returned', {
          path: lease.path,
          drainTimeoutMs: limitMs,
        })
        lease.release().catch(() => {})
        end()
        if (!awaitsOverdue) reject(lease.signal.reason as Error)
      })
    }
    const onStopping = (): void => limit(drainTimeoutMs)
    const forget = shutdown.add('handOver', () => {
      limit(drainTimeoutMs ?? shutdown.settings.drainTimeoutMs)
      onClose()
      return new Promise(done => (letClientClose = done))
    })
    if (stopping?.aborted === true) onStopping()
    stopping?.addEventListener('abort', onStopping)
    void (async () => work())().then(resolve, reject).then(end)
  })
}

/**
 * Calls the function with the lease, and then releases the lease. Rejects with the `LeaseEndedError` if the lease's signal has
 * aborted before the function has ended: the work may be incomplete, or somebody else may have held the right meanwhile.
 *
 * Does not wait for the reply to the release. The server executes the requests of a session in order, so the next request of
 * the caller already sees the release. A busy lock is a third faster this way.
 */
export async function whileHeld<L extends Lease, T>(
  zk: ZooKeeper,
  lease: L,
  work: (lease: L) => T | Promise<T>,
): Promise<T> {
  let isClosing = false
  const onClose = (): void => {
    isClosing = true
    askToStop(lease, 'closed')
  }
  const isUndisturbed = (): boolean => lease.isHeld() && !isClosing
  try {
    const result = await keepUntilReturned(zk, lease, { work: () => work(lease), onClose })
    if (!isUndisturbed()) throw lease.signal.reason
    return result
  } catch (error) {
    // The function usually fails because the lease has ended.
    throw isUndisturbed() ? error : lease.signal.reason
  } finally {
    void lease.release()
  }
}
