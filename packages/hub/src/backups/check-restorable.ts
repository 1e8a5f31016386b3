import { checkHubBackup, type BackupInfo } from '@conclave/cluster'
import { UsageError } from '@conclave/core'
import type { AccessRecord } from '../access/access-record.ts'
import { decodeAccess } from '../access/stored-access.ts'

/**
 * Checks that a new hub can restore a backup, and returns the backup with the key and the secrets that it holds. `source` names
 * the file in errors. Throws `UsageError` and `CORRUPT_BACKUP`.
 *
 * @internal
 */
export async function checkRestorable(
  file: string,
  { source, hasStore }: { readonly source: string; readonly hasStore: boolean },
): Promise<BackupInfo & { readonly access: AccessRecord | undefined }> {
  const { hubAccess, ...info } = await checkHubBackup(file, source)
  if (info.objects > 0 && !hasStore)
    throw new UsageError(
      `${source} has tasks or outcomes from a store: give all hubs a --store, or restore it on a single hub and grow that to three`,
    )
  return { ...info, access: hubAccess === undefined ? undefined : decodeAccess(Buffer.from(hubAccess)) }
}
