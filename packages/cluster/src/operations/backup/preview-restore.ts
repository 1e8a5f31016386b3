import type { ZooKeeper } from '@conclave/client'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import { decodeLastRestore } from '../../base/znodes/restoring.ts'
import type { RestoreOptions } from './restore.ts'
import type { TreeDifference } from './trees/tree-plan.ts'

/** @internal */
export interface RestorePreview {
  /** Which of `queues`, `jobs` and `schedules` the cluster has. */
  readonly clusterData: readonly string[]
  readonly trees: readonly TreeDifference[]
}

/** Says what a restore would replace, and changes nothing. @internal */
export async function previewRestore(
  zk: ZooKeeper,
  cluster: string,
  file: string,
  options: Pick<RestoreOptions, 'replaceZnodes' | 'signal'>,
): Promise<RestorePreview> {
  // These modules load on demand, because they import every stored format, which most applications never need.
  const { BackupReader } = await import('./backup-reader.ts')
  const { findClusterData } = await import('./restore.ts')
  const { compareTrees } = await import('./trees/restore-trees.ts')
  await using backup = await BackupReader.open(zk.platform.disk, file, options.signal)
  const layout = new ClusterLayout(cluster)
  const root = await zk.getData(layout.root).catch(ignoring('NO_NODE'))
  // The remains of an interrupted restore do not count as data, so the next restore needs no `force`.
  const isRestoring = root !== undefined && decodeLastRestore(root.data, layout.root).isRestoring
  return {
    clusterData: isRestoring ? [] : await findClusterData({ zk, layout }),
    trees: (await compareTrees(zk, backup, options)).plans.map(({ difference }) => difference),
  }
}
