import type { Logger } from '@conclave/core'
import { settleIdentity, writeClusterId } from '../../base/znodes/cluster-id.ts'
import { awaitRestore } from '../../base/znodes/restoring.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { copyValues } from './inherit-values.ts'
import type { ValueSource } from './value-client.ts'
import { ValueFiles } from './value-files.ts'
import { clusterFolderOf } from './values-folder.ts'

export interface ReclaimOptions extends ValueSource {
  readonly logger: Logger
  /** The node's `valuesFolder`, and the id that names the cluster's folder in it. */
  readonly folder: string
  readonly clusterId: Uint8Array
}

/**
 * Call this when the servers have lost or replaced the cluster. If a restore ran before this node reconnected, the
 * cluster has a new id, and its values are in the folder of that id. The node copies them to its own folder, and
 * restores its own id.
 */
export async function reclaimFolder(
  options: ReclaimOptions,
  own: ValueFiles,
  signal: AbortSignal,
): Promise<void> {
  const { zk, folder, clusterId } = options
  await awaitRestore(options, signal)
  const { id: present } = await untilAnswered(zk, () => settleIdentity(options, clusterId), signal)
  if (Buffer.compare(present, clusterId) === 0) return
  const restored = new ValueFiles(zk.platform.disk, clusterFolderOf(folder, present))
  if ((await copyValues(restored, own)) > 0)
    await untilAnswered(zk, () => writeClusterId(options, clusterId), signal)
}
