import { createHash } from 'node:crypto'
import { dirname } from 'node:path'
import { codeOf, messageOf, UsageError, uuid, type Disk, type DiskFile, type Platform } from '@conclave/core'
import type { Stat } from '@conclave/protocol'
import type { Chunks } from '../../storage/values/stored-values.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import {
  BACKUP_FORMAT,
  backupFailed,
  backupInfoOf,
  LENGTHS_BYTES,
  MAGIC,
  type BackupFile,
  type BackupInfo,
  type Extent,
  type Moment,
  type RecordHead,
  type SavedZnode,
  type ZnodeHead,
} from './backup-records.ts'
import type { TreeZnode } from './trees/tree-znode.ts'

const FLUSH_BYTES = 1024 * 1024
const DIGEST_BYTES = 32

/** Appends records to a private file, which gets its name only when it is complete. Call one method at a time. */
export class BackupWriter implements BackupFile, AsyncDisposable {
  readonly znodes = new Map<string, SavedZnode>()
  readonly objects = new Map<string, Extent>()
  readonly values = new Set<string>()
  readonly #disk: Disk
  readonly #path: string
  readonly #unfinished: string
  readonly #file: DiskFile
  readonly #hash = createHash('sha256')
  #pending: Uint8Array[] = []
  #pendingBytes = 0
  #position = 0
  #isClosed = false

  private constructor(disk: Disk, path: string, unfinished: string, file: DiskFile) {
    this.#disk = disk
    this.#path = path
    this.#unfinished = unfinished
    this.#file = file
    this.#append(MAGIC)
  }

  /** Throws `UsageError` if the file cannot be created, or would replace anything but a backup. */
  static async create({ disk, random }: Platform, path: string): Promise<BackupWriter> {
    if (path.startsWith('s3://'))
      throw new UsageError(
        `a backup goes to a file, and only a hub's --backups writes to S3: name a file instead of ${path}`,
      )
    const unfinished = `${path}.${uuid(random).slice(0, 8)}.unfinished`
    try {
      if (!(await isReplaceable(disk, path)))
        throw new UsageError(`${path} exists and is no backup: choose another name`)
      return new BackupWriter(disk, path, unfinished, await disk.open(unfinished, 'create'))
    } catch (error) {
      if (error instanceof UsageError) throw error
      const reason = codeOf(error) === 'ENOENT' ? `there is no folder ${dirname(path)}` : messageOf(error)
      throw new UsageError(`a backup cannot be written to ${path}: ${reason}`, error)
    }
  }

  /** Replaces an earlier copy of the znode. */
  async addZnode(path: string, data: Uint8Array | null, stat: Stat): Promise<void> {
    const { czxid, ctime } = stat
    const isNull = data === null || undefined
    const head: ZnodeHead = { type: 'znode', path, czxid: String(czxid), ctime, isNull }
    this.znodes.set(path, { ...head, ...(await this.#add(head, data ?? undefined)) })
  }

  async addTreeZnode(znode: TreeZnode, data: Uint8Array | null): Promise<void> {
    await this.#add({ type: 'chunk', isFirst: true, znode }, data ?? undefined)
  }

  /** Call `flush` first. Reads may overlap. */
  async read({ position, bytes }: Extent): Promise<Buffer> {
    const data = Buffer.alloc(bytes)
    await this.#explained(async () => void (await this.#file.read(data, position)))
    return data
  }

  async addObject(name: string, data: Uint8Array): Promise<void> {
    this.objects.set(name, await this.#add({ type: 'object', name }, data))
  }

  async flush(): Promise<void> {
    const bytes = Buffer.concat(this.#pending)
    this.#pending = []
    this.#pendingBytes = 0
    await this.#explained(() => this.#file.write(bytes, this.#position))
    this.#position += bytes.length
  }

  async dropZnode(path: string): Promise<void> {
    if (this.znodes.delete(path)) await this.#add({ type: 'drop', path })
  }

  /** Returns `false`, and adds no value, unless the chunks have this SHA-256. */
  async addValue(name: string, sha256: string, chunks: ReturnType<Chunks>): Promise<boolean> {
    const hash = createHash('sha256')
    let isFirst = true
    for await (const chunk of chunks) {
      hash.update(chunk)
      await this.#add({ type: 'chunk', isFirst }, chunk)
      isFirst = false
    }
    if (isFirst || hash.digest('hex') !== sha256) return false
    await this.#add({ type: 'value', name })
    this.values.add(name)
    return true
  }

  /** Resolves when the file is durable under its name. */
  async finish(moment: Moment): Promise<BackupInfo> {
    // Without these fields, a restore by 0.10.0 would first raise the version of `producers` with many writes.
    const unused = { producers: 0, hasOldNodes: false }
    this.#appendHead({ type: 'end', format: BACKUP_FORMAT, ...moment, ...unused }, DIGEST_BYTES)
    this.#pending.push(this.#hash.digest())
    await this.publish()
    return backupInfoOf(moment, this, this.#position)
  }

  /** Appends the next bytes of a whole backup, which begins with its own `MAGIC`. */
  copy(bytes: Uint8Array): Promise<void> {
    this.#pending = [bytes]
    this.#pendingBytes = bytes.length
    return this.flush()
  }

  async publish(): Promise<void> {
    await this.flush()
    await this.#explained(async () => {
      await this.#file.sync()
      await this.#close()
      if (!(await isReplaceable(this.#disk, this.#path))) throw new Error('another file has got that name')
      await this.#disk.rename(this.#unfinished, this.#path)
      await this.#disk.syncFolder(dirname(this.#path))
    })
  }

  /** Removes an unfinished file. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#close().catch(() => {})
    await this.#disk.remove(this.#unfinished).catch(() => {})
  }

  async #add(head: RecordHead, data?: Uint8Array): Promise<Extent> {
    this.#appendHead(head, data?.length ?? 0)
    if (data !== undefined) this.#append(data)
    if (this.#pendingBytes >= FLUSH_BYTES) await this.flush()
    const bytes = data?.length ?? 0
    return { position: this.#position + this.#pendingBytes - bytes, bytes }
  }

  #appendHead(head: RecordHead, dataBytes: number): void {
    const json = Buffer.from(JSON.stringify(head))
    const lengths = Buffer.alloc(LENGTHS_BYTES)
    lengths.writeUInt32BE(json.length, 0)
    lengths.writeUInt32BE(dataBytes, 4)
    this.#append(lengths)
    this.#append(json)
  }

  #append(bytes: Uint8Array): void {
    this.#hash.update(bytes)
    this.#pending.push(bytes)
    this.#pendingBytes += bytes.length
  }

  async #close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#file.close()
  }

  async #explained(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      throw backupFailed(`the backup cannot be written to ${this.#path}`, error)
    }
  }
}

/** A typing error must not destroy another file. `mktemp` leaves an empty one. */
async function isReplaceable(disk: Disk, path: string): Promise<boolean> {
  // Opening a pipe or a device could block, and the rename would replace it.
  if (path.startsWith('/dev/') && !path.startsWith('/dev/shm/')) return false
  const file = await disk.open(path, 'read').catch(ignoring('ENOENT'))
  if (file === undefined) return true
  try {
    const start = Buffer.alloc(MAGIC.length)
    const bytes = await file.read(start, 0)
    return start.subarray(0, bytes).equals(MAGIC.subarray(0, bytes))
  } catch (error) {
    if (codeOf(error) === 'EISDIR' || codeOf(error) === 'ESPIPE') return false
    throw error
  } finally {
    await file.close()
  }
}
