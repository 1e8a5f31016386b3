import { nodeDisk } from '@conclave/core'
import type { BackupInfo } from './backup-records.ts'

/** Reads a whole backup, and returns what it contains and `lacks`. Throws `CORRUPT_BACKUP` if the file is cut or damaged. */
export async function checkBackup(
  file: string,
  options: {
    readonly signal?: AbortSignal | undefined
    /** What errors call the backup if the file is a temporary copy. @internal */
    readonly source?: string | undefined
  } = {},
): Promise<BackupInfo> {
  // The reader needs every stored format, which applications need not load.
  const { BackupReader } = await import('./backup-reader.ts')
  await using backup = await BackupReader.open(nodeDisk, file, options.signal, options.source)
  return backup.info
}

/** Like `checkBackup`, and also returns the access record if a hub has taken the backup. @internal */
export async function checkHubBackup(
  file: string,
  source: string,
): Promise<BackupInfo & { readonly hubAccess: string | undefined }> {
  const { BackupReader } = await import('./backup-reader.ts')
  await using backup = await BackupReader.open(nodeDisk, file, undefined, source)
  return { ...backup.info, hubAccess: backup.moment.hubAccess }
}
