import { outsideRequests, type ZooKeeper } from '@conclave/client'
import { MAX_TIMER_MS, orAborted, sleep, type Timer } from '@conclave/core'
import { awaitBriefly, awaitCleanUp } from '../clean-up.ts'
import { LeaseEndedError } from '../errors.ts'
import type { EndReason } from '../queue/contender-machine.ts'
import { keepUntilReturned } from '../while-held.ts'
import type { LockRequest } from './acquisition.ts'
import { LockCall, type Grant } from './lock-call.ts'
import { isFrom, type Holder } from './lock-znodes.ts'

/** The function gets the rest of the time to live to stop. */
const TRUSTED_PART = 0.9

interface Taken {
  readonly root: string
  readonly request: LockRequest
  readonly grant: Grant
  /** The caller's signal. It cuts the wait for the release short. */
  readonly givenUp: AbortSignal | undefined
}

/** Extends the locks while a function runs, and then releases them. Rejects with `LeaseEndedError` if they have ended earlier. */
export async function whileExtended<T>(
  zk: ZooKeeper,
  { root, request, grant, givenUp }: Taken,
  work: (signal: AbortSignal) => T | Promise<T>,
): Promise<T> {
  const { clock } = zk.platform
  const { locks, ttlMs, id } = request
  const path = locks.join(', ')
  const ended = new AbortController()
  const released = new AbortController()
  const { signal } = ended
  let { sentAt } = grant
  let deadline: Timer | undefined

  const isOwn = (holder: Holder): boolean => isFrom(holder, id)
  const end = (reason: EndReason, cause?: unknown): void =>
    ended.abort(new LeaseEndedError(`the lock ${path}`, reason, cause))
  // The monotonic clock stops while the machine is suspended.
  const ageMs = (): number => Math.max(clock.nowMs() - sentAt.nowMs, clock.wallMs() - sentAt.wallMs)
  const checkDeadline = (): void => {
    deadline?.cancel()
    const leftMs = ttlMs * TRUSTED_PART - ageMs()
    if (leftMs <= 0) end('unproven')
    else deadline = clock.setTimer(Math.min(leftMs, MAX_TIMER_MS), checkDeadline)
  }
  const keepExtending = async (): Promise<void> => {
    for (;;) {
      await sleep(clock, Math.min(Math.max(0, ttlMs / 3 - ageMs()), MAX_TIMER_MS), released.signal)
      const next = await new LockCall(zk, root, released.signal).extend(locks, request, isOwn)
      if (next === false) return end('deleted')
      sentAt = next.sentAt
    }
  }
  const release = async (): Promise<void> => {
    end('released')
    released.abort()
    deadline?.cancel()
    // A failed release must not hide the result of the function. The locks then expire.
    const dropping = outsideRequests(() => new LockCall(zk, root).drop(locks, isOwn)).catch(() => {})
    await orAborted(awaitCleanUp(zk, dropping), givenUp).catch(() => awaitBriefly(zk, dropping))
  }
  const checkHeld = (): void => {
    checkDeadline()
    signal.throwIfAborted()
  }
  const run = async (): Promise<T> => {
    try {
      checkHeld()
      outsideRequests(keepExtending).catch((error: unknown) =>
        end(zk.state === 'closed' ? 'closed' : 'failed', error),
      )
      return await (async () => work(signal))().finally(checkHeld)
    } finally {
      await release()
    }
  }
  return keepUntilReturned(zk, { path, signal, release }, { work: run, onClose: () => end('closed') })
}
