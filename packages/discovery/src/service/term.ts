import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { abortAfter, deferred, orAborted, sleep } from '@conclave/core'
import { LeaseEndedError, type Leadership, type Lease } from '@conclave/recipes'
import { NotLeaderError, ServiceUnavailableError } from '../errors.ts'

/** How long a busy term keeps declining, so that the last responses get written, and its callers stop calling. */
const QUIET_PERIOD_MS = 200

export type Work<L extends Lease = Leadership> = (leadership: L) => unknown

/** The time in which a service's leader, or the owner of a shard, runs its work and admits requests. */
export class Term<L extends Lease = Leadership> {
  readonly leadership: L
  /** The election, or the lock of the shard. */
  readonly path: string
  /** Set by `quiesce`. */
  isQuiescing = false
  readonly #zk: ZooKeeper
  /** Aborts when the term admits no more requests. */
  readonly #ending = new AbortController()
  readonly #requests = new Set<Promise<unknown>>()
  readonly #finished = deferred()
  readonly #endListeners = new Set<() => void>()
  #usedAtMs = -Infinity

  constructor(zk: ZooKeeper, path: string, leadership: L) {
    this.#zk = zk
    this.path = path
    this.leadership = leadership
    this.#ending.signal.addEventListener('abort', () => {
      for (const listener of this.#endListeners) listener()
    })
  }

  get isAdmitting(): boolean {
    return !this.isQuiescing && !this.#ending.signal.aborted && this.leadership.isHeld()
  }

  /** Calls the listener when the term admits no more requests, or at once if it has ended. Returns a function that removes the listener. */
  onEnd(listener: () => void): () => void {
    if (this.#ending.signal.aborted) listener()
    else this.#endListeners.add(listener)
    return () => void this.#endListeners.delete(listener)
  }

  /** Resolves when the term has ended, and its work and requests have finished. Rejects if the work fails before the end. */
  async serve(work: Work<L>): Promise<void> {
    const { leadership } = this
    const { signal } = this.#ending
    const ended = new Promise(resolve => signal.addEventListener('abort', resolve))
    leadership.signal.addEventListener('abort', () => this.#ending.abort(leadership.signal.reason))
    try {
      if (!this.isAdmitting) return
      await work({ ...leadership, signal })
      await ended
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      this.#ending.abort()
      await orAborted(Promise.all(this.#requests), leadership.signal).catch(() => {
        if (this.#requests.size > 0) this.#warn('a leadership ends before its requests have finished')
      })
      this.#finished.resolve()
    }
  }

  /** The term does not finish before this request. */
  async track<Result>(request: () => Result | Promise<Result>): Promise<Result> {
    const finished = deferred()
    this.#requests.add(finished.promise)
    try {
      return await request()
    } catch (cause) {
      if (!(cause instanceof NotLeaderError)) throw cause
      // This request has started, so its caller must not repeat it.
      throw new ServiceUnavailableError(`a nested asLeader or asOwner has failed: ${cause.message}`, {
        outcome: 'unknown',
        cause,
      })
    } finally {
      this.#usedAtMs = this.#zk.platform.clock.nowMs()
      this.#requests.delete(finished.promise)
      finished.resolve()
    }
  }

  /** Resolves when the requests that run now have finished. */
  async untilIdle(): Promise<void> {
    await Promise.all(this.#requests)
  }

  /** Declines new requests, and aborts the signal of the work. The admitted requests keep their leadership. */
  end(reason: 'closed' | 'released'): void {
    this.#ending.abort(new LeaseEndedError(`the leadership of ${this.path}`, reason))
  }

  /** Declines new requests, and lets the admitted requests answer while the work continues. Call `drain` next. */
  async quiesce(timeoutMs: number): Promise<void> {
    const { clock } = this.#zk.platform
    this.isQuiescing = true
    if (clock.nowMs() - this.#usedAtMs > timeoutMs && this.#requests.size === 0) return
    await orAborted(Promise.all(this.#requests), abortAfter(clock, timeoutMs)).catch(() => {})
    await sleep(clock, QUIET_PERIOD_MS)
  }

  /** Ends the term. Resolves when it has finished, or after `timeoutMs`. */
  async drain(timeoutMs: number): Promise<void> {
    this.end('released')
    const overdue = deferred()
    const timer = shutdownOf(this.#zk).settings.clock.setTimer(timeoutMs, () => {
      this.#warn('a leader hands over before its functions have returned')
      overdue.resolve()
    })
    await Promise.race([this.#finished.promise, overdue.promise])
    timer.cancel()
  }

  #warn(message: string): void {
    shutdownOf(this.#zk).warn(message, { path: this.path })
  }
}
