import { stat, statfs } from 'node:fs/promises'
import { nodeDisk, type Disk, type DiskFile } from '@conclave/core'
import { marginOf } from './reserve-plan.ts'

/** A file may reach this size without a look at the disk. The store needs such files to delete objects. */
const SMALL_FILE_BYTES = 64 * 1024
/** A large file grows by this much between two looks at the disk. */
const GRANT_BYTES = 1024 * 1024
/** Large values stop before other work does, and a few of their writes are in flight. */
const HEADROOM = 2

/**
 * The disk for large values, pages and backups. They get `ENOSPC` while the server's log still has room. Otherwise a single value
 * could end the connections of all applications.
 */
export function sparingDisk(dataDir: string): Disk {
  return {
    ...nodeDisk,
    async open(path, mode) {
      const file = await nodeDisk.open(path, mode)
      return mode === 'read' ? file : sparing(file, path, dataDir)
    },
  }
}

function sparing(file: DiskFile, path: string, dataDir: string): DiskFile {
  let grantedBytes = SMALL_FILE_BYTES
  return {
    async write(bytes, position) {
      if (position + bytes.length > grantedBytes) {
        await demandRoom(path, bytes.length, dataDir)
        grantedBytes = position + bytes.length + Math.min(position, GRANT_BYTES)
      }
      await file.write(bytes, position)
    },
    writeSync: (bytes, position) => file.writeSync(bytes, position),
    read: (into, position) => file.read(into, position),
    sync: () => file.sync(),
    truncate: lengthBytes => file.truncate(lengthBytes),
    sizeBytes: () => file.sizeBytes(),
    close: () => file.close(),
  }
}

async function demandRoom(path: string, bytes: number, dataDir: string): Promise<void> {
  const { bsize = 0, blocks = 0, bavail = 0 } = (await statfs(path).catch(() => undefined)) ?? {}
  if (blocks === 0 || bavail * bsize - bytes >= HEADROOM * marginOf(blocks * bsize)) return
  const [own, log] = await Promise.all([path, dataDir].map(each => stat(each).catch(() => undefined)))
  // A file on another volume takes no room from the log.
  if (own?.dev !== log?.dev) return
  throw Object.assign(new Error(`ENOSPC: the disk is nearly full, write '${path}'`), { code: 'ENOSPC' })
}
