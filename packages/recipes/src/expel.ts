import type { ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { callPath } from './queue/contender.ts'
import { orGivenUp } from './wait.ts'

/** Deletes the znode of another contender. If that contender is alive and waiting, it notices the deletion at once. */
export async function expel(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<void> {
  try {
    // The server executes the requests in order. Both take only one round trip.
    const [{ stat }] = await Promise.all([zk.getData(path), zk.delete(path, { signal })])
    const call = callPath(parentPath(path), stat.ephemeralOwner)
    const waking = zk.multi([
      { op: 'create', path: call },
      { op: 'delete', path: call },
    ])
    await orGivenUp(waking, signal)
  } catch (error) {
    if (codeOf(error) !== 'NO_NODE') throw error
  }
}
