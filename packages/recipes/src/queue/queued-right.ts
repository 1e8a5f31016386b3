import { sheddable, type ZooKeeper } from '@conclave/client'
import { checkOptions } from '@conclave/core'
import { LeaseEndedError } from '../errors.ts'
import type { Lease } from '../lease.ts'
import { WAIT_OPTIONS, withSignal, type WaitOptions } from '../wait.ts'
import { whileHeld } from '../while-held.ts'
import { Contender, type Queue } from './contender.ts'

/** A right for which contenders wait in a queue. */
export class QueuedRight<L extends Lease = Lease> {
  /** The znode whose children are the contenders. */
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #queue: Queue
  readonly #toLease: (lease: Lease, contender: Contender) => L

  /** Sends no requests. Use `Lock` or another recipe instead. `toLease` adds what only this right offers. */
  constructor(zk: ZooKeeper, queue: Queue, toLease: (lease: Lease, contender: Contender) => L) {
    this.path = queue.path
    this.#zk = zk
    this.#queue = queue
    this.#toLease = toLease
  }

  /**
   * Waits for the right. Rejects with `TimeoutError` after `timeoutMs`, with `AbortedError` when the signal aborts, and with
   * `LeaseEndedError` when the client is closed or the server refuses. Nothing remains in the queue then.
   */
  acquire(options: WaitOptions = {}): Promise<L> {
    return this.#contend(this.#queue, options)
  }

  /** Resolves with `null` if others are ahead of this contender. Waits only for the replies of the server. */
  async tryAcquire(options: WaitOptions = {}): Promise<L | null> {
    return orNull(this.#contend({ ...this.#queue, leavesIfOccupied: true }, options))
  }

  /**
   * Waits for the right, calls the function with the lease, releases the lease, and resolves with the function's result.
   * If the lease ends before the function does, it waits for the function and then rejects with the `LeaseEndedError`. The
   * function should therefore stop when `lease.signal` aborts. When the client closes, the signal aborts, too, but the
   * right lasts until the function has returned.
   *
   * It does not wait for the reply to the release. To tell another process that the right is free, use `acquire` and
   * `release`.
   */
  async withLock<T>(work: (lease: L) => T | Promise<T>, options: WaitOptions = {}): Promise<T> {
    return whileHeld(this.#zk, await this.acquire(options), work)
  }

  async #contend(queue: Queue, options: WaitOptions): Promise<L> {
    const what = `the wait for ${queue.what}`
    checkOptions(what, options, WAIT_OPTIONS)
    return sheddable(this.#zk, { what, signal: options.signal }, async signal => {
      const contender = new Contender(this.#zk, queue)
      return this.#toLease(await contender.acquire(withSignal(options, signal)), contender)
    })
  }
}

/** The lease, or `null` if the contender has left. */
export async function orNull<L extends Lease>(leaving: Promise<L>): Promise<L | null> {
  try {
    return await leaving
  } catch (error) {
    if (error instanceof LeaseEndedError && error.reason === 'released') return null
    throw error
  }
}
