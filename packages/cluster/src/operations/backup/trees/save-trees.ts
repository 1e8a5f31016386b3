import type { ZooKeeper } from '@conclave/client'
import type { Moment } from '../backup-records.ts'
import type { BackupWriter } from '../backup-writer.ts'
import { leaveMark } from './backup-marks.ts'
import { readTrees } from './read-trees.ts'

export async function saveTrees(
  zk: ZooKeeper,
  writer: BackupWriter,
  signal: AbortSignal,
): Promise<Pick<Moment, 'mark' | 'znodes' | 'hiddenZnodes'>> {
  let znodes = 0
  const hidden: string[] = []
  for await (const found of readTrees(zk, signal)) {
    if (found.kind === 'persistent') await writer.addTreeZnode(found.znode, found.data)
    if (found.kind === 'persistent' && found.path !== '/') znodes++
    // Servers hide password digests from clients without the permission `admin`.
    const isMasked =
      found.kind === 'persistent' &&
      found.znode.acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))
    if (found.kind === 'hidden' || isMasked) hidden.push(found.path)
  }
  return { mark: await leaveMark(zk), znodes, hiddenZnodes: hidden.sort() }
}
