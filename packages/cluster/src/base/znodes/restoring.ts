import type { Watcher, ZooKeeper } from '@conclave/client'
import { ConclaveError, isRecord, type Logger } from '@conclave/core'
import type { ClusterLayout, ClusterZnodes } from './layout.ts'
import { decodeRecord, encodeRecord, RecordFormat } from './record-format.ts'
import { listPaths } from './requests.ts'
import { untilFound } from './until-answered.ts'

/** What the root of a cluster says about its last restore. */
export interface LastRestore {
  /** Random. Absent if the cluster was never restored. */
  readonly restoreId?: string | undefined
  /** The restore runs, or was interrupted. Only a part of the data is there. */
  readonly isRestoring: boolean
}

/** Older processes do not know the mark of an unfinished restore, so its format keeps them away. */
export function encodeLastRestore({ restoreId, isRestoring }: LastRestore): Buffer {
  return isRestoring
    ? encodeRecord({ restoreId, isRestoring }, RecordFormat.restoring)
    : encodeRecord({ restoreId })
}

/** Throws `NewerFormatError`. */
export function decodeLastRestore(data: Uint8Array | null, root: string): LastRestore {
  const record = decodeRecord(data, root)
  const { restoreId, isRestoring } = isRecord(record) ? record : {}
  return {
    restoreId: typeof restoreId === 'string' ? restoreId : undefined,
    isRestoring: isRestoring === true,
  }
}

export function restoringError({ cluster }: ClusterLayout): ConclaveError {
  const message = `the restore of cluster '${cluster}' has not finished: wait for it, or run 'conclave restore' again`
  return new ConclaveError(message, { code: 'RESTORING', retryable: true })
}

/** Resolves at once unless the cluster is only partly restored. Rejects when the signal aborts. */
export async function awaitRestore(
  { zk, layout, logger }: ClusterZnodes & { readonly logger: Logger },
  signal: AbortSignal,
): Promise<void> {
  const isWhole = async (watch: Watcher): Promise<true | undefined> => {
    const { isRestoring } = decodeLastRestore((await zk.getData(layout.root, { watch })).data, layout.root)
    if (isRestoring) logger.log('warn', 'the leader runs nothing', { reason: restoringError(layout).message })
    return !isRestoring || undefined
  }
  await untilFound(zk, [layout.root], isWhole, signal)
}

/**
 * Resolves when no backup is being written. Call this between the decision to remove something and the removal. A backup that
 * begins later no longer needs it. Rejects when the signal aborts.
 */
export async function awaitBackups(
  zk: ZooKeeper,
  { backups }: ClusterLayout,
  signal: AbortSignal,
): Promise<void> {
  const hasNone = async (watch: Watcher): Promise<true | undefined> =>
    (await listPaths(zk, backups, watch)).length === 0 || undefined
  await untilFound(zk, [backups], hasNone, signal)
}
