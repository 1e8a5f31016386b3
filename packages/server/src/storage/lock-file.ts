import { explainOwner, FolderLock, type Disk, type Platform } from '@conclave/core'
import { DataFolderLockedError } from './storage-errors.ts'

type LockPlatform = Pick<Platform, 'clock' | 'disk' | 'random'>

/** Prevents two servers from using one data folder, or one folder of logs. */
export class LockFile {
  readonly #locks: { readonly folder: string; readonly lock: FolderLock }[] = []

  /** Throws `DataFolderLockedError` unless every other server of these folders is proven to be gone, and `NewerFormatError`. */
  static async acquire(platform: LockPlatform, folder: string, logFolder?: string): Promise<LockFile> {
    const locks = new LockFile()
    try {
      const { fileName } = await locks.#add(platform, folder)
      // Two paths can lead to one folder.
      if (logFolder !== undefined && !(await platform.disk.list(logFolder)).includes(fileName)) {
        await locks.#add(platform, logFolder)
      }
      return locks
    } catch (error) {
      await locks.release()
      throw error
    }
  }

  async #add(platform: LockPlatform, folder: string): Promise<FolderLock> {
    const lock = await FolderLock.acquire(platform, folder)
    if (!(lock instanceof FolderLock)) throw new DataFolderLockedError(explainOwner(folder, lock))
    this.#locks.push({ folder, lock })
    return lock
  }

  /** Identifies the lock of the data folder. */
  get id(): string {
    return this.#locks[0]!.lock.id
  }

  /** The error to stop with if a lock file is gone. An operator can remove it. */
  get loss(): DataFolderLockedError | undefined {
    const lost = this.#locks.find(({ lock }) => lock.isLost)
    if (lost === undefined) return undefined
    return new DataFolderLockedError(
      `the lock file in ${lost.folder} was removed, so another server may use the folder: this server stops`,
    )
  }

  onLost(listener: () => void): void {
    for (const { lock } of this.#locks) lock.onLost(listener)
  }

  async release(): Promise<void> {
    for (const { lock } of this.#locks.toReversed()) await lock.release()
  }
}

/** Returns a disk that creates, renames and removes a file only if `checkOwner` does not throw. */
export function fencedDisk(disk: Disk, checkOwner: () => void): Disk {
  const fenced = async <Result>(change: () => Promise<Result>): Promise<Result> => {
    checkOwner()
    return change()
  }
  return {
    open: (path, mode) => fenced(() => disk.open(path, mode)),
    rename: (from, to) => fenced(() => disk.rename(from, to)),
    remove: path => fenced(() => disk.remove(path)),
    makeFolder: path => fenced(() => disk.makeFolder(path)),
    list: folder => disk.list(folder),
    syncFolder: path => disk.syncFolder(path),
    freeBytes: path => disk.freeBytes(path),
  }
}
