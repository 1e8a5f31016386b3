import { NodeExistsError, type ZooKeeper } from '@conclave/client'
import { parentPath } from '@conclave/protocol'

/**
 * Creates a container znode if it is missing, with persistent ancestors. The servers delete a container some time after
 * its last child, so that unused paths do not pile up.
 *
 * @internal
 */
export async function ensureContainer(zk: ZooKeeper, path: string, signal?: AbortSignal): Promise<void> {
  if ((await zk.exists(path, { signal })) !== null) return
  await zk.ensurePath(parentPath(path), { signal })
  try {
    await zk.create(path, null, { mode: 'container', signal })
  } catch (error) {
    if (!(error instanceof NodeExistsError)) throw error
  }
}
