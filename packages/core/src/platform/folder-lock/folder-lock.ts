import { accessSync, watch, type FSWatcher } from 'node:fs'
import { basename, resolve } from 'node:path'
import { sleep } from '../../clock.ts'
import { codeOf } from '../../errors.ts'
import type { Platform } from '../../platform.ts'
import { uuid } from '../../random.ts'
import { isStillRunning, ownIdentity } from '../process-identity.ts'
import { removeSocket } from '../unix-socket.ts'
import { KERNEL_LOCKS, takeKernelLock, type KernelLock, type KernelLockKind } from './kernel-lock.ts'
import {
  DATA_LOCK,
  isBefore,
  kernelLockPath,
  LOCK_FORMAT,
  lockIds,
  lockPrefix,
  readOwner,
  socketPath,
  UNFINISHED,
  type LockFileRecord,
  type FolderOwner,
} from './owners.ts'
import { ifRevealed, siteOf } from './site.ts'

/** How often, and at what interval, the first of several contenders waits for the others to withdraw. */
const LOOKS = 50
const LOOK_MS = 20

type LockPlatform = Pick<Platform, 'clock' | 'disk' | 'random'>

/**
 * Gives a folder one owner, also across containers. Each contender first creates a file of its own and then looks for the
 * files of others. So of any two contenders, at least one sees the other. If several start at once, the first continues and
 * the others withdraw.
 *
 * A file appears only after its process holds a kernel lock for it, and its name is never used again. Others remove the file
 * only if `verdict.ts` proves that its owner is gone.
 *
 * @internal
 */
export class FolderLock implements AsyncDisposable {
  readonly #platform: LockPlatform
  readonly #folder: string
  readonly #name: string
  readonly #claim: LockFileRecord
  /** The absolute path of the lock file. `undefined` on a simulated disk. */
  #realFile: string | undefined
  #kernelLock: KernelLock | undefined
  #watcher: FSWatcher | undefined

  private constructor(platform: LockPlatform, folder: string, name: string) {
    this.#platform = platform
    this.#folder = folder
    this.#name = name
    this.#claim = { ...ownIdentity(), id: uuid(platform.random), site: siteOf(folder) }
  }

  /** Returns the lock, or the owner that is in the way. Throws `NewerFormatError`. */
  static async acquire(
    platform: LockPlatform,
    folder: string,
    name: string = DATA_LOCK,
  ): Promise<FolderLock | FolderOwner> {
    const lock = new FolderLock(platform, folder, name)
    let outcome: FolderLock | FolderOwner | undefined
    try {
      await lock.#announce()
      outcome = (await lock.#findRival()) ?? lock
      return outcome
    } finally {
      if (outcome !== lock) await lock.release()
    }
  }

  /**
   * Removes the lock files of processes that have ended here. On a network volume, another machine could not prove their end.
   * Writes nothing, so it works on a full disk. Throws `NewerFormatError`.
   */
  static async removeStale(platform: LockPlatform, folder: string): Promise<void> {
    await new FolderLock(platform, folder, DATA_LOCK).#readOthers()
  }

  /** Random, and never used again. */
  get id(): string {
    return this.#claim.id
  }

  /** The name of the lock file in its folder. */
  get fileName(): string {
    return basename(this.#pathOf(this.id))
  }

  /** A child process that inherits this descriptor keeps the lock after `leaveToChild`. Absent without `flock`. */
  get descriptor(): number | undefined {
    return this.#kernelLock?.descriptor
  }

  /** Whether somebody has removed the lock file, so that another process may own the folder. */
  get isLost(): boolean {
    try {
      if (this.#realFile !== undefined) accessSync(this.#realFile)
      return false
    } catch (error) {
      return codeOf(error) === 'ENOENT'
    }
  }

  /** Reports the loss of the lock early, if the file system has notifications. */
  onLost(listener: () => void): void {
    const file = this.#realFile
    if (file === undefined) return
    this.#watcher = ifRevealed(() => watch(file, { persistent: false }, () => this.isLost && listener()))
    this.#watcher?.on('error', () => {})
  }

  /** Lets another process own the folder. */
  async release(): Promise<void> {
    this.#watcher?.close()
    try {
      await this.#remove(this.#pathOf(this.id))
    } finally {
      await this.#closeKernelLock()
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  async #closeKernelLock(): Promise<void> {
    const kernelLock = this.#kernelLock
    this.#kernelLock = undefined
    await kernelLock?.close()
  }

  /** Lets the lock end with the child that has inherited `descriptor`. Without a descriptor, releases the lock. */
  async leaveToChild(): Promise<void> {
    if (this.descriptor === undefined) return this.release()
    await this.#closeKernelLock()
  }

  /** Writes the file under a temporary name first, so that nobody finds it incomplete or unlocked. */
  async #announce(): Promise<void> {
    const path = this.#pathOf(this.id)
    const temporary = `${path}${UNFINISHED}`
    try {
      for (const kind of [...KERNEL_LOCKS, undefined]) {
        const isReal = await this.#write(temporary, kind)
        if (isReal) this.#realFile = resolve(path)
        if (!isReal || kind === undefined) break
        this.#kernelLock = await takeKernelLock(kind, kernelLockPath(kind, this.#folder, this.id, temporary))
        if (this.#kernelLock !== undefined) break
        await this.#remove(temporary)
      }
      await this.#platform.disk.rename(temporary, path)
    } catch (error) {
      await this.#remove(temporary)
      throw error
    }
  }

  /** Returns `false` on a simulated disk. */
  async #write(path: string, kind: KernelLockKind | undefined): Promise<boolean> {
    const file = await this.#platform.disk.open(path, 'create')
    try {
      const isReal = file.descriptor !== undefined
      const lock = kind === 'pipe' ? { hasPipe: true } : { kernelLock: kind }
      const claim: LockFileRecord = { ...this.#claim, ...(isReal && lock) }
      await file.write(Buffer.from(JSON.stringify({ format: LOCK_FORMAT, ...claim })), 0)
      return isReal
    } finally {
      await file.close()
    }
  }

  async #findRival(): Promise<FolderOwner | undefined> {
    for (let looks = 1; ; looks++) {
      const others = await this.#readOthers()
      const first = others.find(other => isBefore(other, this.#claim) && !isEnding(other))
      if (first !== undefined || others.length === 0 || looks === LOOKS) return first ?? others[0]
      await sleep(this.#platform.clock, LOOK_MS)
    }
  }

  async #readOthers(): Promise<FolderOwner[]> {
    const { disk } = this.#platform
    const others: FolderOwner[] = []
    const staleIds: string[] = []
    for (const id of await lockIds(disk, this.#folder, this.#name)) {
      if (id === this.id) continue
      const other = await readOwner(disk, this.#folder, this.#pathOf(id))
      if (other === undefined) staleIds.push(id)
      else others.push(other)
    }
    // A folder with a newer lock must stay as it is, so all files are read first.
    for (const id of staleIds) {
      removeSocket(socketPath(this.#folder, id))
      await this.#remove(this.#pathOf(id))
    }
    return others
  }

  async #remove(path: string): Promise<void> {
    try {
      await this.#platform.disk.remove(path)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
    }
  }

  #pathOf(id: string): string {
    return `${this.#folder}/${lockPrefix(this.#name)}${id}`
  }
}

/** A killed process keeps its kernel lock until its last thread has ended. */
function isEnding(owner: FolderOwner): boolean {
  return owner.verdict === 'here' && !isStillRunning(owner)
}
