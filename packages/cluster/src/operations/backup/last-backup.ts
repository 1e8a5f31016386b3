// Each whole backup touches the znode `backups`. Its `mtime` is the whole record, so older releases see nothing new.

import type { ZooKeeper } from '@conclave/client'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import type { BackupInfo } from './backup-records.ts'

/** The backup is whole without its record, so it does not wait long for the servers. */
const RECORD_TIMEOUT_MS = 5_000

/** Call this once the backup is in its final place. A failure only makes the last backup seem older. @internal */
export async function recordBackup(zk: ZooKeeper, { cluster, lacks }: BackupInfo): Promise<void> {
  if (lacks !== undefined) return
  const waiting = new AbortController()
  const timer = zk.platform.clock.setTimer(RECORD_TIMEOUT_MS, () => waiting.abort())
  await zk.setData(new ClusterLayout(cluster).backups, null, { signal: waiting.signal }).catch(() => {})
  timer.cancel()
}

/** The servers' time of the last whole backup, or else of the cluster's creation. `undefined` without a cluster. @internal */
export async function readBackupTime(
  zk: ZooKeeper,
  cluster: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  const layout = new ClusterLayout(cluster)
  const [root, backups] = await Promise.all([
    zk.exists(layout.root, { signal }),
    zk.exists(layout.backups, { signal }),
  ])
  return backups !== null && backups.version > 0 ? backups.mtime : root?.ctime
}
