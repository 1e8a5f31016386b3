import { isTransient, NoNodeError, type ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { baseName, childPath, parentPath } from '@conclave/protocol'
import { awaitBriefly } from './clean-up.ts'
import { keptPlace } from './election-rule.ts'
import { guaranteedDelete } from './guaranteed-delete.ts'
import type { Lease } from './lease.ts'
import { callPath, type Contender } from './queue/contender.ts'
import { limited, type WaitOptions } from './wait.ts'

interface Holder {
  readonly contender: Contender
  readonly lease: Lease
}

/**
 * Ends a leadership and keeps its place for a candidate. One transaction does both, so nobody else can lead in between. The
 * candidate then moves to that place. Returns whether it has done so.
 */
export function handOver(
  zk: ZooKeeper,
  leader: Holder,
  to: string,
  { signal, timeoutMs = 2 * zk.session.negotiatedTimeoutMs }: WaitOptions,
): Promise<boolean> {
  return limited(zk.platform.clock, `the hand-over to ${to}`, { signal, timeoutMs }, ended =>
    keepPlace(zk, leader, to, ended),
  )
}

async function keepPlace(
  zk: ZooKeeper,
  { contender, lease }: Holder,
  to: string,
  signal: AbortSignal,
): Promise<boolean> {
  const { stat } = await zk.getData(to, { signal })
  if (!lease.isHeld()) throw lease.signal.reason
  const election = parentPath(lease.path)
  const kept = childPath(election, keptPlace(baseName(lease.path), baseName(to)))
  const call = callPath(election, stat.ephemeralOwner)
  const { sessionId } = zk.session
  let hasMoved = false
  await contender.releaseWith(async path => {
    try {
      await zk.multi(
        [
          { op: 'delete', path },
          { op: 'create', path: kept, mode: 'ephemeral' },
          { op: 'check', path: to },
          { op: 'create', path: call },
          { op: 'delete', path: call },
        ],
        { signal },
      )
      await untilGone(zk, to, signal)
      // The candidate deletes this znode when it moves.
      hasMoved = (await zk.exists(kept, { signal })) === null && zk.session.sessionId === sessionId
    } catch (error) {
      // The candidate or the connection is gone. The election goes on without this hand-over.
      if (codeOf(error) !== 'NO_NODE' && !isTransient(error)) throw error
    } finally {
      await awaitBriefly(zk, Promise.all([path, kept].map(each => guaranteedDelete(zk, each))))
    }
  })
  return hasMoved
}

/** Resolves when the candidate has moved or died. */
async function untilGone(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<void> {
  const gone = new Promise<void>((resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason as Error))
    zk.getChildren(path, { watch: () => resolve(), signal }).catch(reject)
  })
  await gone.catch((error: unknown) => {
    if (!(error instanceof NoNodeError)) throw error
  })
}
