import type { ZooKeeper } from '@conclave/client'
import { CLUSTERS_PATH } from '../../znodes/layout.ts'
import { untilAnswered } from '../../znodes/until-answered.ts'
import type { Moment } from '../backup-records.ts'
import type { BackupWriter } from '../backup-writer.ts'
import { readTrees } from './read-trees.ts'

export async function saveTrees(
  zk: ZooKeeper,
  writer: BackupWriter,
  signal: AbortSignal,
): Promise<Pick<Moment, 'birth' | 'znodes' | 'hiddenZnodes'>> {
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
  return { birth: await untilAnswered(zk, () => readBirth(zk), signal), znodes, hiddenZnodes: hidden.sort() }
}

/** Tells these servers from all others, also from those that have restored their backup. */
export async function readBirth(zk: ZooKeeper): Promise<string> {
  const stat = await zk.exists(CLUSTERS_PATH)
  return `${stat?.czxid}@${stat?.ctime}`
}
