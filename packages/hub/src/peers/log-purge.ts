// Apache purges its files at most once an hour, and a busy hub fills its disk sooner. So the hub purges them, by the rule of
// Apache's `PurgeTxnLog`.

import { open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { dataFilesIn } from '@conclave/launcher'

const MIB = 1024 * 1024
/** Two snapshots suffice, because the other two hubs have the data too. */
const KEPT_SNAPSHOTS = 2
/** Each whole snapshot ends with the string "/". */
const SEAL = Buffer.from([0, 0, 0, 1, 0x2f])

/** The server takes a snapshot after logs of this size, so the logs that stay fill about a tenth of a small disk. 0 means an unknown size. */
export function logBytesPerSnapshot(diskBytes: number): number {
  return Math.min(512 * MIB, Math.max(4 * MIB, (diskBytes || Infinity) / 32))
}

/** Removes the logs and snapshots that no recovery needs. The server may run meanwhile. */
export async function purgeLogs(data: string): Promise<void> {
  const pathOf = (name: string): string => join(data, 'version-2', name)
  const files = dataFilesIn(data)
  const snapshots = inOrder(files, 'snapshot')
  if (snapshots.length <= KEPT_SNAPSHOTS) return
  const kept: string[] = []
  for (const name of snapshots.toReversed())
    if (kept.length < KEPT_SNAPSHOTS && (await syncIfWhole(pathOf(name)))) kept.unshift(name)
  if (kept.length < KEPT_SNAPSHOTS) return
  const logs = inOrder(files, 'log')
  const firstNeeded = logs.findLastIndex(name => zxidOf(name) <= zxidOf(kept[0]!))
  // Snapshots go first, because `snapshot.0` is the evidence that the logs are complete.
  const unneeded = [
    ...snapshots.slice(0, snapshots.indexOf(kept[0]!)),
    ...logs.slice(0, Math.max(0, firstNeeded)),
  ]
  for (const name of unneeded) await rm(pathOf(name), { force: true })
}

function inOrder(files: readonly string[], kind: 'log' | 'snapshot'): string[] {
  const pattern = new RegExp(`^${kind}\\.[\\da-f]+$`)
  return files.filter(name => pattern.test(name)).sort((a, b) => Number(zxidOf(a) - zxidOf(b)))
}

function zxidOf(name: string): bigint {
  return BigInt(`0x${name.split('.')[1]}`)
}

/** Apache does not sync its snapshots, so a power failure could tear the snapshots that replace the logs. */
async function syncIfWhole(path: string): Promise<boolean> {
  const file = await open(path, 'r+')
  try {
    const { size } = await file.stat()
    const { buffer } = await file.read(
      Buffer.alloc(SEAL.length),
      0,
      SEAL.length,
      Math.max(0, size - SEAL.length),
    )
    if (!buffer.equals(SEAL)) return false
    await file.sync()
    return true
  } finally {
    await file.close()
  }
}
