import { createHash } from 'node:crypto'
import {
  acceptFormat,
  codeOf,
  ConclaveError,
  isCount,
  isRecord,
  messageOf,
  parseJson,
  UsageError,
  type Disk,
  type DiskFile,
} from '@conclave/core'
import { pathProblem } from '@conclave/protocol'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import {
  BACKUP_FORMAT,
  BACKUP_PART_BYTES,
  backupInfoOf,
  LENGTHS_BYTES,
  MAGIC,
  type BackupFile,
  type BackupInfo,
  type Extent,
  type Gaps,
  type Moment,
  type RecordHead,
  type SavedZnode,
  type StoredMoment,
} from './backup-records.ts'
import { gapsOf } from './gaps.ts'
import { SavedCluster } from './saved-cluster.ts'
import { isShortLeasePath, isTreeZnode, type TreeZnode } from './trees/tree-znode.ts'

/** Servers can be set to accept znodes above 1 MB. A damaged length must not exhaust the memory. */
const MAX_RECORD_BYTES = 64 * 1024 * 1024
/** The reader fetches this much at once. Most records are small, and are read in the order of the file. */
const READ_AHEAD_BYTES = 64 * 1024
const ZNODE_PATH = /^(?:queues|jobs|schedules)\//
const OBJECT_NAME = /^pages\/\w[\w.-]*$/
const VALUE_NAME = /^(?:queues\/)?[^/]+\.[0-9a-f]{64}$/

/** A backup whose checksum is right. It keeps only an index in memory. */
export class BackupReader implements BackupFile, AsyncDisposable {
  /** By path. */
  readonly znodes: Map<string, SavedZnode> = new Map()
  /** The chunks of each large value, by its name. */
  readonly values: Map<string, readonly Extent[]> = new Map()
  /** The pages of the store, by their names. */
  readonly objects: Map<string, Extent> = new Map()
  /** The znodes of a hub's applications, by path. */
  readonly trees: Map<string, TreeZnode & Extent> = new Map()
  readonly #name: string
  readonly #file: DiskFile
  #moment!: Moment
  #bytes = 0
  #ahead: { readonly position: number; readonly data: Buffer } = { position: 0, data: Buffer.alloc(0) }

  private constructor(name: string, file: DiskFile) {
    this.#name = name
    this.#file = file
  }

  /** Reads the whole file. Throws `UsageError`, `NewerFormatError` and `CORRUPT_BACKUP`. The last two call the file `name`. */
  static async open(
    disk: Disk,
    path: string,
    signal: AbortSignal | undefined,
    name = path,
  ): Promise<BackupReader> {
    let file: DiskFile | undefined
    try {
      file = await disk.open(path, 'read')
      const reader = new BackupReader(name, file)
      const stored = await reader.#scan(signal)
      const gaps = stored.gaps ?? (await reader.#findGaps(stored, signal))
      reader.#moment = { lostObjects: 0, ...stored, gaps }
      return reader
    } catch (error) {
      await file?.close()
      if (error instanceof ConclaveError || signal?.aborted === true) throw error
      const reasons: Record<string, string> = {
        ENOENT: path.startsWith('s3://')
          ? "only 'conclave restore' and 'conclave hub --restore' fetch a backup from S3"
          : 'there is no such file',
        EISDIR: 'it is a folder',
        ESPIPE: 'it is a pipe, and a restore reads its file twice',
      }
      throw new UsageError(
        `the backup ${path} cannot be read: ${reasons[codeOf(error) ?? ''] ?? messageOf(error)}`,
        error,
      )
    }
  }

  get moment(): Moment {
    return this.#moment
  }

  get info(): BackupInfo {
    return backupInfoOf(this.#moment, this, this.#bytes)
  }

  async read({ position, bytes }: Extent): Promise<Buffer> {
    const start = position - this.#ahead.position
    // A copy, so that no small record keeps a large buffer alive.
    if (start >= 0 && start + bytes <= this.#ahead.data.length)
      return Buffer.from(this.#ahead.data.subarray(start, start + bytes))
    const data = Buffer.allocUnsafe(Math.max(bytes, READ_AHEAD_BYTES))
    const count = await this.#file.read(data, position)
    if (count >= bytes && bytes >= READ_AHEAD_BYTES) return data
    this.#ahead = { position, data: data.subarray(0, count) }
    if (count >= bytes) return Buffer.from(data.subarray(0, bytes))
    const end = position + count
    const hint =
      end % BACKUP_PART_BYTES === 0
        ? `, where a part ends: give 'conclave restore' all its files .part-N in one folder`
        : ''
    throw this.#corrupt(`it is cut off after ${end} bytes${hint}`)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#file.close()
  }

  async #scan(signal: AbortSignal | undefined): Promise<StoredMoment> {
    const hash = createHash('sha256')
    const next = async (bytes: number): Promise<Buffer> => {
      if (bytes > MAX_RECORD_BYTES) throw this.#corrupt(`it is damaged before byte ${this.#bytes}`)
      const data = await this.read({ position: this.#bytes, bytes })
      this.#bytes += bytes
      return data
    }
    await this.#checkStart()
    hash.update(await next(MAGIC.length))
    let chunks: Extent[] = []
    let moment: StoredMoment | undefined
    /** A newer format may have other records, so only the end of the file tells whether they are damage. */
    let strangeAt: number | undefined
    for (;;) {
      signal?.throwIfAborted()
      const start = this.#bytes
      const lengths = await next(LENGTHS_BYTES)
      const json = await next(lengths.readUInt32BE(0))
      const head = parseJson(json)
      if (!isRecord(head)) throw this.#corrupt(`it is damaged at byte ${start}`)
      const extent = { position: this.#bytes, bytes: lengths.readUInt32BE(4) }
      const data = await next(extent.bytes)
      hash.update(lengths).update(json)
      if (head['type'] === 'end') {
        if (!hash.digest().equals(data)) throw this.#corrupt('it is damaged, because its checksum is wrong')
        acceptFormat(head, BACKUP_FORMAT, this.#name)
      } else hash.update(data)
      if (!isHead(head)) strangeAt ??= start
      else if (head.type === 'znode') this.znodes.set(head.path, { ...head, ...extent })
      else if (head.type === 'drop') this.znodes.delete(head.path)
      else if (head.type === 'value') this.values.set(head.name, chunks.splice(0))
      else if (head.type === 'object') this.objects.set(head.name, extent)
      else if (head.type === 'end') moment = head
      else if (head.znode !== undefined && isShortLeasePath(head.znode.path)) continue
      else if (head.znode !== undefined) this.trees.set(head.znode.path, { ...head.znode, ...extent })
      else if (head.isFirst) chunks = [extent]
      else chunks.push(extent)
      if (head['type'] === 'end') break
    }
    if (strangeAt !== undefined) throw this.#corrupt(`the record at byte ${strangeAt} is not Conclave's`)
    if ((await this.#file.sizeBytes()) > this.#bytes)
      throw this.#corrupt(`other data follow its end at byte ${this.#bytes}`)
    return moment!
  }

  /** Release 0.4.0 has noted neither damaged records nor missing values. */
  async #findGaps(
    { cluster, takenAtMs, damagedValues }: StoredMoment,
    signal: AbortSignal | undefined,
  ): Promise<Gaps> {
    const saved = new SavedCluster(this, new ClusterLayout(cluster), takenAtMs, signal)
    await saved.readZnodes()
    const isDamaged = (await saved.readObjects()) + damagedValues > 0
    const absent = [...saved.values.references].filter(([name]) => !this.values.has(name))
    // A reference does not tell the cluster's store from a `valueStore`.
    const lostValues = absent.flatMap(([name, { places }]) => (isDamaged || places.length > 0 ? name : []))
    return gapsOf({ damage: saved.damage, lostValues, externalValues: absent.length - lostValues.length })
  }

  async #checkStart(): Promise<void> {
    const buffer = Buffer.alloc(MAGIC.length)
    const start = buffer.subarray(0, await this.#file.read(buffer, 0))
    if (start.length === 0) throw this.#corrupt('it is empty')
    if (start.equals(MAGIC.subarray(0, start.length))) return
    const text = start.toString('latin1')
    if (text.startsWith('\x1f\x8b')) throw this.#corrupt('it is compressed, so run gunzip first')
    if (text.startsWith('ZKSN'))
      throw this.#corrupt("it is a server's snapshot, which only a server can restore")
    if (text.startsWith('CONCLAVE BACKUP\r')) throw this.#corrupt('a program has changed its line ends')
    throw this.#corrupt("it does not begin like a file of 'conclave backup'")
  }

  #corrupt(reason: string): ConclaveError {
    return new ConclaveError(`${this.#name} cannot be restored: ${reason}`, { code: 'CORRUPT_BACKUP' })
  }
}

/** No path may leave the data of the cluster, and no name the folder of the values or the store. */
function isHead(head: Record<string, unknown>): head is Record<string, unknown> & RecordHead {
  const { type, path, czxid, ctime, name, cluster, takenAtMs, nextNumber, missingHosts, gaps } = head
  const isPath = typeof path === 'string' && ZNODE_PATH.test(path) && pathProblem(`/${path}`) === undefined
  switch (type) {
    case 'znode':
      return isPath && typeof czxid === 'string' && /^\d+$/.test(czxid) && isCount(ctime)
    case 'drop':
      return isPath
    case 'value':
      return typeof name === 'string' && VALUE_NAME.test(name)
    case 'object':
      return typeof name === 'string' && OBJECT_NAME.test(name)
    case 'end':
      return (
        typeof cluster === 'string' &&
        isCount(takenAtMs) &&
        isCount(nextNumber) &&
        Array.isArray(missingHosts) &&
        (gaps === undefined || (isRecord(gaps) && Array.isArray(gaps['damage'])))
      )
    default:
      return type === 'chunk' && (!('znode' in head) || isTreeZnode(head['znode']))
  }
}
