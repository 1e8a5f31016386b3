import type { Disk, Logger } from '@conclave/core'
import type { Identity } from '../../base/znodes/cluster-id.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { splitName, ValueFiles, ValueStorageError } from './value-files.ts'
import { clusterFolderOf } from './values-folder.ts'

/**
 * Gives the copy of a cluster the large values that its original has on this host. Only the first node of the host does that.
 * `folder` is its `valuesFolder`. Throws `ValueStorageError` if the disk is full.
 */
export async function inheritValues(
  { disk, logger, folder }: { readonly disk: Disk; readonly logger: Logger; readonly folder: string },
  { id, originalId }: Identity,
): Promise<void> {
  if (originalId === undefined) return
  const [from, to] = [clusterFolderOf(folder, originalId), clusterFolderOf(folder, id)]
  const mark = `${to}-inherited`
  const marked = await disk.open(mark, 'read').catch(ignoring('ENOENT'))
  if (marked !== undefined) return marked.close()
  const values = await copyValues(new ValueFiles(disk, from), new ValueFiles(disk, to))
  await (await disk.open(mark, 'create-or-open')).close()
  if (values > 0)
    logger.log('info', 'the large values of the original cluster are copied', { values, from, to })
}

/** Resolves to the number of values. */
export async function copyValues(from: ValueFiles, to: ValueFiles): Promise<number> {
  const names = await from.names()
  for (const { jobId, hash } of names.map(splitName)) {
    await to.write(jobId, from.chunks(jobId, hash)).catch((error: unknown) => {
      const isRemoved = error instanceof ValueStorageError && error.cause === undefined
      if (!isRemoved) throw error
    })
  }
  return names.length
}
