import { BadVersionError, isTransient, type ZooKeeper } from '@conclave/client'
import { Backoff, orAborted, sleep } from '@conclave/core'

/**
 * Repeats an action until a server has answered it: after a lost reply, while no server can be reached, and if another
 * client was faster. The action must be idempotent. Rejects when the client is closed.
 *
 * @internal
 */
export async function untilAnswered<T>(
  zk: ZooKeeper,
  action: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const backoff = new Backoff(zk.platform.random)
  for (;;) {
    try {
      return await orAborted(action(), signal)
    } catch (error) {
      const canRepeat = isTransient(error) || error instanceof BadVersionError
      if (!canRepeat || zk.state === 'closed') throw error
    }
    await sleep(zk.platform.clock, backoff.nextDelayMs(), signal)
  }
}
