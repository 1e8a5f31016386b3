import type { TransactionOp } from '@conclave/client'

/**
 * An exclusive right that ends when the holder can no longer prove it. Stop when `signal` aborts. Pass `fencingToken` to
 * the systems that you write to, and put `check` into each transaction. Then a holder that was paused changes nothing.
 *
 * `await using lease = await lock.acquire()` releases the lease at the end of the block.
 */
export interface Lease extends AsyncDisposable {
  /**
   * Grows with every holder. It is the zxid of the write that gave the right to this holder. After a restore on other servers,
   * an offset is added, and the token exceeds 2^53.
   */
  readonly fencingToken: bigint
  /** The holder's znode. */
  readonly path: string
  /** An operation for `multi` that fails after the end of this lease. */
  readonly check: TransactionOp
  /**
   * Aborts when the lease ends. At an orderly stop of `lead`, `withLock` or `withPermit` it aborts earlier, and the lease lasts
   * until the function has returned. The reason is a `LeaseEndedError`.
   */
  readonly signal: AbortSignal
  /** Whether the lease is valid now, by the clock. Use it after a blocked event loop, when `signal` can be late. */
  isHeld(): boolean
  /**
   * Gives the right back. Resolves when the znode is gone, or after three seconds without a server. The deletion then goes on
   * in the background.
   */
  release(): Promise<void>
}
