import { MultiError, SessionExpiredError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { applyOnce } from './apply-once.ts'
import { DeposedError } from './deposed-error.ts'

export { DeposedError }

/** Like `applyOnce`, with the check of the leader's office as the first operation. Throws `DeposedError`. */
export async function applyFenced(
  zk: ZooKeeper,
  fence: TransactionOp,
  ops: readonly TransactionOp[],
): Promise<void> {
  try {
    await applyOnce(zk, [fence, ...ops], { isFence: index => index === 0 })
  } catch (error) {
    const isDeposed =
      error instanceof SessionExpiredError || (error instanceof MultiError && error.index === 0)
    throw isDeposed ? new DeposedError(error) : error
  }
}
