import { constants, fdatasync, fsync } from 'node:fs'
import { mkdir, open, readdir, rename, rm, stat, statfs, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import type { Disk, DiskFile } from '../disk.ts'
import { codeOf } from '../errors.ts'
import { BlockingFile } from './blocking-file.ts'
import { nodeClock } from './node-clock.ts'
import { repeatWhileInUse } from './while-in-use.ts'

/** Yarn's Plug'n'Play replaces the file handles of Node.js with its own, which cannot sync. */
const HANDLES_CAN_SYNC = process.versions['pnp'] === undefined

class HandleFile implements DiskFile {
  readonly #handle: FileHandle
  /** The syncs that bypass the handle. The descriptor must stay open until they end. */
  #syncs: Promise<void> | undefined

  constructor(handle: FileHandle) {
    this.#handle = handle
  }

  get descriptor(): number {
    return this.#handle.fd
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    let written = 0
    while (written < bytes.length) {
      const { bytesWritten } = await this.#handle.write(
        bytes,
        written,
        bytes.length - written,
        position + written,
      )
      written += bytesWritten
    }
  }

  writeSync(bytes: Uint8Array, position: number): void {
    new BlockingFile(this.#handle.fd).write(bytes, position)
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    let total = 0
    while (total < into.length) {
      const { bytesRead } = await this.#handle.read(into, total, into.length - total, position + total)
      if (bytesRead === 0) break
      total += bytesRead
    }
    return total
  }

  sync(): Promise<void> {
    if (HANDLES_CAN_SYNC) return this.#handle.datasync()
    const synced = promisify(fdatasync)(this.#handle.fd)
    this.#syncs = Promise.allSettled([this.#syncs, synced]).then(() => {})
    return synced
  }

  truncate(lengthBytes: number): Promise<void> {
    return this.#handle.truncate(lengthBytes)
  }

  async sizeBytes(): Promise<number> {
    return (await this.#handle.stat()).size
  }

  async linkCount(): Promise<number> {
    return (await this.#handle.stat()).nlink
  }

  close(): Promise<void> {
    return this.#syncs?.then(() => this.#handle.close()) ?? this.#handle.close()
  }
}

const { O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants

/**
 * `O_NOFOLLOW` protects shared folders: another user may have created a link there, to have its target
 * overwritten. Windows does not support it.
 */
const FLAGS = {
  create: 'wx+',
  existing: 'r+',
  // Opening a pipe would otherwise wait for its writer.
  read: O_RDONLY | (O_NONBLOCK ?? 0),
  'create-or-open': O_RDWR | O_CREAT | (O_NOFOLLOW ?? 0),
} as const

/**
 * Creates one level at a time. A recursive `mkdir` never ends if the file system returns ENOENT for every
 * folder, as /proc does.
 */
async function makeFolder(path: string): Promise<void> {
  if (await isFolder(path)) return
  const parent = dirname(path)
  if (parent !== path) await makeFolder(parent)
  try {
    await mkdir(path, { mode: 0o700 })
  } catch (error) {
    // Another process may have created it meanwhile.
    if (codeOf(error) !== 'EEXIST' || !(await isFolder(path))) throw error
  }
}

async function isFolder(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory()
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false
    throw error
  }
}

/** The file system of Node.js. */
export const nodeDisk: Disk = {
  open: async (path, mode) => new HandleFile(await open(path, FLAGS[mode], 0o600)),
  list: folder => readdir(folder),
  makeFolder,
  rename: (from, to) =>
    process.platform === 'win32' ? repeatWhileInUse(nodeClock, () => rename(from, to)) : rename(from, to),
  remove: path => rm(path),
  async syncFolder(path) {
    const handle = await open(path, 'r')
    try {
      await (HANDLES_CAN_SYNC ? handle.sync() : promisify(fsync)(handle.fd))
    } catch (error) {
      // Windows syncs only what is open for writing (EPERM). Some network file systems cannot sync folders (EINVAL).
      if (codeOf(error) !== 'EPERM' && codeOf(error) !== 'EINVAL') throw error
    } finally {
      await handle.close()
    }
  },
  async freeBytes(path) {
    const { bavail, bsize } = await statfs(path)
    return bavail * bsize
  },
}
