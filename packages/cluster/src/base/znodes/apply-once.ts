import {
  isTransient,
  MultiError,
  SessionExpiredError,
  SystemError,
  type TransactionOp,
  type ZooKeeper,
} from '@conclave/client'
import { Backoff, sleep } from '@conclave/core'
import { continuityOf } from './continuity.ts'

/** After this many failures in a row, the transaction itself is the cause. For example, it may end each connection. */
const MAX_ATTEMPTS = 5

export interface ApplyOnceOptions {
  /**
   * Operations whose failure is always real, even if an earlier attempt may have applied the transaction. Default none.
   */
  readonly isFence?: (index: number) => boolean
  readonly signal?: AbortSignal | undefined
}

/**
 * Applies a transaction exactly once. One of its operations must create a znode, or change a znode whose version it
 * expects. After a transient failure, this function tries again. If that operation then fails because the change
 * exists, an earlier attempt has succeeded. Throws `MultiError`, and errors that end the session or the wait. Their
 * `outcome` covers all attempts.
 */
export async function applyOnce(
  zk: ZooKeeper,
  ops: readonly TransactionOp[],
  { isFence = () => false, signal }: ApplyOnceOptions = {},
): Promise<void> {
  let backoff: Backoff | undefined
  const continuity = continuityOf(ops)
  let mayBeApplied = false
  for (let attempt = 1; ; attempt++) {
    while (continuity?.doubt !== undefined) await continuity.doubt
    try {
      const results = await zk.multi(ops, { signal })
      return continuity?.noteWrite(ops, results)
    } catch (error) {
      // A full disk says nothing about the transaction, and another leader could do no better.
      if (error instanceof SystemError) attempt = 0
      const isSessionOver = error instanceof SessionExpiredError
      if (isTransient(error) && !isSessionOver && attempt < MAX_ATTEMPTS) {
        mayBeApplied ||= error.outcome === 'unknown'
        backoff ??= new Backoff(zk.platform.random)
        await sleep(zk.platform.clock, backoff.nextDelayMs(), signal)
        continue
      }
      if (!mayBeApplied) throw error
      if (error instanceof MultiError && isDoneAlready(error) && !isFence(error.index))
        return continuity?.noteWrite(ops, [])
      if (isSessionOver) {
        throw new SessionExpiredError({ operation: 'multi', outcome: 'unknown', cause: error })
      }
      throw error
    }
  }
}

function isDoneAlready(error: MultiError): boolean {
  return error.code === 'NODE_EXISTS' || error.code === 'BAD_VERSION'
}
