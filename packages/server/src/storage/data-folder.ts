import { codeOf, expandHome, type Disk } from '@conclave/core'
import { EXTENSIONS, type SnapshotForm } from './compression/snapshot-form.ts'
import { checkFileVersion } from './folder-format.ts'
import { DataFolderError } from './storage-errors.ts'

/** The folder with the files of ZooKeeper inside a data folder. The number is the version of their format. */
const VERSION_FOLDER = 'version-2'
/** Other names that a data folder may contain, such as configuration files, hidden files and a mount's `lost+found`. */
const KNOWN_NAMES =
  /^(myid|initialize|zookeeper_server\.pid|conclave-server\..*|lost\+found|.*\.(cfg|properties|dynamic(\..*)?)|\..*)$/
/** Prefix of unfinished files. */
export const TEMPORARY_PREFIX = 'tmp.'

/** More than the largest request. */
const PROBE_BYTES = 4 << 20

/**
 * Returns the name of a file that shows that a folder belongs to another program. `undefined`: a server may use the
 * folder.
 *
 * @internal
 */
export function foreignFileIn(names: readonly string[]): string | undefined {
  return names.includes(VERSION_FOLDER) ? undefined : names.find(name => !KNOWN_NAMES.test(name))
}

/** A snapshot or log file. `zxid` is the number in its name. */
export interface ZxidFile {
  readonly name: string
  readonly path: string
  readonly zxid: number
}

export type FileKind = 'log' | 'snapshot'

const NAMES: Readonly<Record<FileKind, RegExp>> = {
  log: /^log\.([0-9a-f]{1,16})$/,
  snapshot: /^snapshot\.([0-9a-f]{1,16})(?:\.gz|\.snappy)?$/,
}

/** Returns the zxid in a file's name, or `undefined` if the file has another kind. */
export function zxidInName(kind: FileKind, name: string): number | undefined {
  const zxid = NAMES[kind].exec(name)?.[1]
  return zxid === undefined ? undefined : Number.parseInt(zxid, 16)
}

/** The path of a file that waits for its removal. */
export function asidePath({ path, name }: ZxidFile): string {
  return `${path.slice(0, -name.length)}${TEMPORARY_PREFIX}removed.${name}`
}

/**
 * Finds the files of a data folder: `version-2/log.<zxid>` and `version-2/snapshot.<zxid>`. The zxid is
 * hexadecimal. Compressed snapshots have a suffix.
 */
export class DataFolder {
  readonly disk: Disk
  readonly path: string
  /** The folder of the snapshots. */
  readonly versionPath: string
  /** The folder of the logs. The same, unless the logs have a disk of their own. */
  readonly logVersionPath: string

  constructor(disk: Disk, path: string, logPath: string = path) {
    this.disk = disk
    this.path = expandHome(path)
    this.versionPath = `${this.path}/${VERSION_FOLDER}`
    this.logVersionPath = `${expandHome(logPath)}/${VERSION_FOLDER}`
  }

  /** Creates the folder if necessary. Throws `DataFolderError` if it belongs to another program, and `NewerFormatError`. */
  async prepare(): Promise<void> {
    const names = (await this.#names(this.path)) ?? []
    for (const name of names)
      checkFileVersion(`${this.path}/${name}`, Number(/^version-(\d+)$/.exec(name)?.[1]))
    const foreign = foreignFileIn(names)
    if (foreign !== undefined) {
      throw new DataFolderError(
        `${this.path} is not a ZooKeeper data folder (it contains ${foreign}); choose an empty or a new folder`,
      )
    }
    for (const folder of this.#versionPaths) {
      try {
        await this.disk.makeFolder(folder)
      } catch (error) {
        throw new DataFolderError(`cannot create the data folder ${folder}`, error)
      }
    }
  }

  /**
   * Removes unfinished files after a crash. Call this only with the lock on the folder, because other
   * processes may still be writing theirs.
   */
  async removeUnfinished(): Promise<void> {
    for (const folder of this.#versionPaths) {
      for (const name of (await this.#names(folder)) ?? []) {
        if (name.startsWith(TEMPORARY_PREFIX)) await this.disk.remove(`${folder}/${name}`)
      }
    }
  }

  get #versionPaths(): Set<string> {
    return new Set([this.versionPath, this.logVersionPath])
  }

  async #names(folder: string): Promise<readonly string[] | undefined> {
    try {
      return await this.disk.list(folder)
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return undefined
      if (codeOf(error) === 'ENOTDIR')
        throw new DataFolderError(`${folder} is a file; choose a folder`, error)
      throw new DataFolderError(
        `cannot read the data folder ${folder} (${codeOf(error) ?? 'unknown error'})`,
        error,
      )
    }
  }

  /**
   * Returns 0 if the folder is missing, 1 if only its `version-2` for logs is missing, and 2 if both exist.
   */
  async depth(): Promise<0 | 1 | 2> {
    if ((await this.#names(this.logVersionPath)) !== undefined) return 2
    return (await this.#names(this.path)) === undefined ? 0 : 1
  }

  /** Checks whether the disk accepts as many bytes as the largest request has. */
  async isWritable(): Promise<boolean> {
    const path = `${this.logVersionPath}/${TEMPORARY_PREFIX}probe`
    try {
      const file = await this.disk.open(path, 'create-or-open')
      try {
        await file.write(Buffer.alloc(PROBE_BYTES), 0)
        await file.sync()
      } finally {
        await file.close()
        await this.disk.remove(path)
      }
      return true
    } catch {
      return false
    }
  }

  /** Returns the logs, oldest first. */
  logs(): Promise<ZxidFile[]> {
    return this.#files('log', this.logVersionPath)
  }

  /** Returns the snapshots, oldest first. */
  snapshots(): Promise<ZxidFile[]> {
    return this.#files('snapshot', this.versionPath)
  }

  async #files(kind: FileKind, folder: string): Promise<ZxidFile[]> {
    const files: ZxidFile[] = []
    for (const name of (await this.#names(folder)) ?? []) {
      const zxid = zxidInName(kind, name)
      if (zxid !== undefined) files.push({ name, path: `${folder}/${name}`, zxid })
    }
    // If several snapshots have the same zxid, the uncompressed snapshot sorts last, so it is read first.
    return files.sort((a, b) => a.zxid - b.zxid || b.name.length - a.name.length)
  }

  logPath(zxid: number): string {
    return `${this.logVersionPath}/log.${zxid.toString(16)}`
  }

  snapshotPath(zxid: number, form: SnapshotForm): string {
    return `${this.versionPath}/snapshot.${zxid.toString(16)}${EXTENSIONS[form]}`
  }

  /** The path of a file until it is complete. */
  temporaryPath(path: string): string {
    const nameStart = path.lastIndexOf('/') + 1
    return `${path.slice(0, nameStart)}${TEMPORARY_PREFIX}${path.slice(nameStart)}`
  }

  /** The path of the next log until its first record is written. */
  get nextLogPath(): string {
    return this.temporaryPath(`${this.logVersionPath}/log`)
  }

  /** Makes earlier creations, renames and removals of snapshots and logs durable. */
  async sync(): Promise<void> {
    for (const folder of this.#versionPaths) await this.disk.syncFolder(folder)
  }
}
