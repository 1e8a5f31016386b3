import type { ZooKeeper } from '@conclave/client'
import { decodeStoreHold, extendStoreHold } from '@conclave/protocol'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { ClusterLayout, type ClusterZnodes } from '../../base/znodes/layout.ts'
import { isWritten } from '../../base/znodes/requests.ts'

export interface StoreHold {
  /** When somebody last asked for the hold, by the servers' clock, and when the hold ends, by the requester's clock. */
  readonly atMs: number
  readonly untilMs: number
}

/** Resolves to `undefined` unless the store is held now. */
export async function readStoreHold({ zk, layout }: ClusterZnodes): Promise<StoreHold | undefined> {
  const znode = await zk.getData(layout.storeHold).catch(ignoring('NO_NODE'))
  if (znode === undefined) return undefined
  const untilMs = decodeStoreHold(znode.data)
  return untilMs > zk.platform.clock.wallMs() ? { atMs: znode.stat.mtime, untilMs } : undefined
}

/** Keeps unused objects from deletion for at least `forMs`, and resolves to the end of this hold. 0 ends all holds. */
export async function holdStore(source: ClusterZnodes, forMs: number): Promise<number> {
  const { zk, layout } = source
  for (;;) {
    await createStoreHold(source)
    const { data: present, stat } = await zk.getData(layout.storeHold)
    const data = forMs === 0 ? null : extendStoreHold(present, zk.platform.clock.wallMs() + forMs)
    if (await isWritten(zk.setData(layout.storeHold, data, { expectedVersion: stat.version })))
      return decodeStoreHold(data)
  }
}

/** The embedded server holds a store for its snapshots only if this znode exists. */
export async function createStoreHold({ zk, layout }: ClusterZnodes): Promise<void> {
  if ((await zk.exists(layout.storeHold)) !== null) return
  await zk.create(layout.storeHold).catch(ignoring('NODE_EXISTS'))
}

/** `holdStore` for the command line. @internal */
export function holdStoreOf(zk: ZooKeeper, cluster: string, forMs: number): Promise<number> {
  return holdStore({ zk, layout: new ClusterLayout(cluster) }, forMs)
}
