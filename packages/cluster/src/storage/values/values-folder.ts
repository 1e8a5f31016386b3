import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expandHome, messageOf, UsageError, type Disk } from '@conclave/core'

/** Unlike `/tmp`, this folder is never in memory. Some systems and containers do not have it, or protect it. */
const ON_DISK = '/var/tmp'
const PROBE = 'conclave-write-probe-'

/** Each cluster has a folder of its own in the folder of a host. Other users of the host cannot guess its name. */
export function clusterFolderOf(folder: string, clusterId: Uint8Array): string {
  return join(folder, `conclave-values-${Buffer.from(clusterId).toString('hex')}`)
}

/**
 * Returns the given folder, and creates it if necessary. Without one, returns a folder for temporary files, on disk if possible.
 * Throws `UsageError` if this process cannot write to the given folder.
 */
export async function usableFolder(disk: Disk, given: string | undefined): Promise<string> {
  if (given === undefined) {
    return tryToWrite(disk, ON_DISK).then(
      () => ON_DISK,
      () => tmpdir(),
    )
  }
  const folder = expandHome(given)
  try {
    await disk.makeFolder(folder)
    await tryToWrite(disk, folder)
  } catch (error) {
    throw new UsageError(
      `large values cannot be kept in ${given}, choose another folder: ${messageOf(error)}`,
      error,
    )
  }
  return folder
}

/** Writes and removes a probe file. It also removes the probes that killed nodes have left. */
async function tryToWrite(disk: Disk, folder: string): Promise<void> {
  const own = `${PROBE}${process.pid}-${process.hrtime.bigint()}`
  const file = await disk.open(`${folder}/${own}`, 'create')
  await file.close()
  // Ignore errors: the folder may not be listable, a probe may belong to another user, or another node may remove it
  // first.
  for (const name of await disk.list(folder).catch(() => [own]))
    if (name.startsWith(PROBE)) await disk.remove(`${folder}/${name}`).catch(() => {})
}
