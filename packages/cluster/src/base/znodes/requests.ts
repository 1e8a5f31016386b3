import type { TransactionOp, Watcher, ZooKeeper } from '@conclave/client'
import { ignoring } from './ignoring.ts'

export type Znode = Awaited<ReturnType<ZooKeeper['getData']>>

/** A missing folder has no children. */
export async function listPaths(zk: ZooKeeper, folder: string, watch?: Watcher): Promise<string[]> {
  const listing = await zk.getChildren(folder, { watch }).catch(ignoring('NO_NODE'))
  return listing?.children.map(name => `${folder}/${name}`) ?? []
}

/** Replaces the version that was read, or creates the znode if it was absent. */
export function putOp(path: string, data: Uint8Array | string | null, version?: number): TransactionOp {
  return version === undefined
    ? { op: 'create', path, data }
    : { op: 'setData', path, data, expectedVersion: version }
}

/** Resolves to `false` if another writer was faster. */
export async function isWritten(write: Promise<unknown>): Promise<boolean> {
  return (await write.then(() => true, ignoring('NODE_EXISTS', 'BAD_VERSION'))) ?? false
}

export async function haveChildren(zk: ZooKeeper, folders: readonly string[]): Promise<boolean> {
  const stats = await Promise.all(folders.map(path => zk.exists(path)))
  return stats.some(stat => stat !== null && stat.numChildren > 0)
}
