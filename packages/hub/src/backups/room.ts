import { rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf, nodeDisk, type Logger } from '@conclave/core'

/** The expected size of a backup, as a multiple of the last one. */
const GROWTH = 1.25

/**
 * Calls `write`, and deletes the oldest backups while the disk is too small for it. The newest backup always stays.
 * `names` are this hub's whole backups in the folder, oldest first.
 */
export async function withRoom<T>(
  { folder, logger }: { readonly folder: string; readonly logger: Logger },
  names: readonly string[],
  write: () => Promise<T>,
): Promise<T> {
  const spare = names.map(name => join(folder, name))
  const newest = spare.pop()
  const dropOldest = async (): Promise<void> => {
    const file = spare.shift()!
    await rm(file, { force: true })
    logger.log('warn', 'the disk is too small for all backups, so the oldest is deleted', { file })
  }
  const neededBytes = newest === undefined ? 0 : (await stat(newest)).size * GROWTH
  for (;;) {
    while (spare.length > 0 && (await isShortOf(folder, neededBytes))) await dropOldest()
    try {
      return await write()
    } catch (error) {
      const code = codeOf((error as Error).cause)
      if (spare.length === 0 || (code !== 'ENOSPC' && code !== 'EDQUOT')) throw error
      await dropOldest()
    }
  }
}

/** Some network file systems always report 0. There, only a failed write proves a shortage. */
async function isShortOf(folder: string, bytes: number): Promise<boolean> {
  const freeBytes = await nodeDisk.freeBytes(folder).catch(() => 0)
  return freeBytes > 0 && freeBytes < bytes
}
