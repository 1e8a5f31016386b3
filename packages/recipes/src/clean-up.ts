import type { ZooKeeper } from '@conclave/client'
import { deferred, type Timer } from '@conclave/core'

/** A move to another server, or the election of a quorum leader, usually takes less. */
const PATIENCE_MS = 3_000

/** The client notices a silent server only after seconds. */
const REPLY_MS = 1_000

/**
 * Waits for a clean-up, but not for servers that stay away. The clean-up then goes on in the background.
 *
 * @internal
 */
export async function awaitCleanUp(zk: ZooKeeper, cleanUp: Promise<unknown>): Promise<void> {
  const over = deferred()
  let timer: Timer | undefined
  const follow = (): void => {
    if (zk.state === 'closed') over.resolve()
    else if (zk.state !== 'connected') timer ??= zk.platform.clock.setTimer(PATIENCE_MS, over.resolve)
    else {
      timer?.cancel()
      timer = undefined
    }
  }
  const off = zk.on('state', follow)
  follow()
  try {
    await Promise.race([cleanUp, over.promise])
  } finally {
    off()
    timer?.cancel()
  }
}

/**
 * Like `awaitCleanUp`, for a caller whose signal or timeout has fired. It waits only for a prompt reply.
 *
 * @internal
 */
export async function awaitBriefly(zk: ZooKeeper, cleanUp: Promise<unknown>): Promise<void> {
  const over = deferred()
  if (zk.state !== 'connected') over.resolve()
  const off = zk.on('state', () => over.resolve())
  const timer = zk.platform.clock.setTimer(REPLY_MS, over.resolve)
  try {
    await Promise.race([cleanUp, over.promise])
  } finally {
    off()
    timer.cancel()
  }
}
