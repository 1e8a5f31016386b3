import { createHash } from 'node:crypto'
import { codeOf, ConclaveError, type Disk, type DiskFile } from '@conclave/core'
import type { ListedValue, Verdict } from '../store/unused-values.ts'
import { STAMP_BYTES } from '../../base/tasks/job-stamp.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { isQueuedOwner, ownerNameOf, QUEUED_PREFIX } from './queued-owner.ts'
import type { ValueKey } from './value-reference.ts'

/** How much is read, sent and written at a time. */
export const CHUNK_BYTES = 512 * 1024

/** Ends the name of a file that a sweep is about to remove. */
const SWEPT = /-swept-[\d-]+$/
const FILES_PER_DECISION = 100

/** A file in the folders of values. An unfinished or damaged file has no valid `hash`. */
export interface ValueFile extends ListedValue {
  readonly path: string
}

/** A node cannot store a large value, or does not have it. */
export class ValueStorageError extends ConclaveError {
  override readonly name = 'ValueStorageError'
  constructor(message: string, cause?: unknown) {
    super(message, { code: 'VALUE_STORAGE', retryable: true, cause })
  }
}

/**
 * The large values on a host, as files `<job>.<hash>`. All nodes of the host share the folder, so a value survives the death of
 * the process that wrote it. The values of queues are in a second folder beside it.
 */
export class ValueFiles {
  readonly #disk: Disk
  readonly #folder: string

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  /** Writes a value. Throws `ValueStorageError` if the disk is full, and leaves nothing behind. */
  async write(jobId: string, chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<ValueKey> {
    const writer = this.writer(jobId)
    try {
      for await (const chunk of chunks) await writer.append(chunk)
      return await writer.finish()
    } catch (error) {
      await writer.abandon()
      throw error
    }
  }

  /** Begins to write a value. Call `finish` or `abandon` at the end. */
  writer(jobId: string): ValueWriter {
    return new ValueWriter(this.#disk, this.#folder, jobId)
  }

  /** Returns the chunk at this offset, which is empty at the end. Returns `undefined` if this host does not have the value. */
  async read(jobId: string, hash: string, offset: number): Promise<Buffer | undefined> {
    const file = await this.#disk
      .open(pathOf(this.#folder, jobId, hash), 'existing')
      .catch(ignoring('ENOENT'))
    if (file === undefined) return undefined
    try {
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
      return chunk.subarray(0, await file.read(chunk, offset))
    } finally {
      await file.close()
    }
  }

  /** Yields the bytes of a value. Throws `ValueStorageError` if it is not here. */
  async *chunks(jobId: string, hash: string): AsyncGenerator<Uint8Array> {
    for (let offset = 0; ;) {
      const chunk = await this.read(jobId, hash, offset)
      if (chunk === undefined) throw new ValueStorageError(`${this.#folder} has no value ${jobId}.${hash}`)
      if (chunk.length === 0) return
      offset += chunk.length
      yield chunk
    }
  }

  /** Checks a value against its hash. A damaged file gets another name, so that the value counts as missing from then on. */
  async check(jobId: string, hash: string): Promise<'intact' | 'missing' | 'damaged'> {
    const actual = createHash('sha256')
    try {
      for await (const chunk of this.chunks(jobId, hash)) actual.update(chunk)
      if (actual.digest('hex') === hash) return 'intact'
      const path = pathOf(this.#folder, jobId, hash)
      await this.#disk.rename(path, `${path}-damaged`)
      return 'damaged'
    } catch (error) {
      if (error instanceof ValueStorageError || codeOf(error) === 'ENOENT') return 'missing'
      throw error
    }
  }

  /** Returns the names of all values on this host. */
  async names(): Promise<readonly string[]> {
    return (await this.#list()).filter(name => HASH.test(splitName(name).hash))
  }

  async files(): Promise<readonly ValueFile[]> {
    return (await this.#list()).map(name => {
      const { jobId: owner, hash } = splitName(name.replace(SWEPT, ''))
      return { owner, hash, path: `${folderOf(this.#folder, owner)}/${ownerNameOf(name)}` }
    })
  }

  async readTail({ owner, hash }: ListedValue): Promise<Uint8Array> {
    let tail = Buffer.alloc(0)
    for await (const chunk of this.chunks(owner, hash))
      tail = Buffer.concat([tail, chunk.subarray(-STAMP_BYTES)]).subarray(-STAMP_BYTES)
    return tail
  }

  /**
   * Removes the unused files, each after a call of `forget` with its key in a `ValueStore`. A restore may write a file
   * of the same name while this process pauses. So the sweep first gives each file a unique name, and removes it only
   * if the verdict still holds.
   */
  async sweep(
    { used, unused, holds }: Omit<Verdict<ValueFile>, 'check'>,
    forget: (key: string) => Promise<void> = () => Promise.resolve(),
  ): Promise<void> {
    // Give used files their names back if a sweep has renamed them, and died before its second verdict.
    const stranded = used.filter(({ path }) => SWEPT.test(path))
    await this.#rename(stranded, '')
    for (let at = 0; at < unused.length && (await holds()); at += FILES_PER_DECISION) {
      const files = await this.#rename(unused.slice(at, at + FILES_PER_DECISION), `-swept-${uniqueSuffix()}`)
      if (!(await holds().catch(() => false))) return void (await this.#rename(files, ''))
      for (const { owner, hash, path } of files) {
        await forget(storeKeyOf(owner, hash))
        await this.#disk.remove(path).catch(unlessAbsent)
      }
    }
  }

  async #rename(files: readonly ValueFile[], suffix: string): Promise<ValueFile[]> {
    const renamed: ValueFile[] = []
    for (const file of files) {
      const path = file.path.replace(SWEPT, '') + suffix
      try {
        await this.#disk.rename(file.path, path)
        renamed.push({ ...file, path })
      } catch (error) {
        // The file keeps its name if the id of its job leaves no room for the suffix.
        if (codeOf(error) === 'ENAMETOOLONG') renamed.push(file)
        else unlessAbsent(error)
      }
    }
    return renamed
  }

  async #list(): Promise<readonly string[]> {
    return [...(await this.#disk.list(this.#folder).catch(emptyIfAbsent)), ...(await this.#listQueued())]
  }

  async #listQueued(): Promise<readonly string[]> {
    const names = await this.#disk.list(folderOf(this.#folder, QUEUED_PREFIX)).catch(emptyIfAbsent)
    return names.map(name => QUEUED_PREFIX + name)
  }
}

/** Writes one value, and gives the file its name at the end. */
export class ValueWriter {
  readonly #disk: Disk
  readonly #folder: string
  readonly #jobId: string
  readonly #unfinished: string
  readonly #hash = createHash('sha256')
  #file: DiskFile | undefined
  #bytes = 0

  constructor(disk: Disk, folder: string, jobId: string) {
    if (ownerNameOf(jobId).includes('/')) throw new ValueStorageError(`'${jobId}' cannot be the id of a job`)
    this.#disk = disk
    this.#folder = folder
    this.#jobId = jobId
    this.#unfinished = `${folderOf(folder, jobId)}/${ownerNameOf(jobId)}.${uniqueSuffix()}`
  }

  /** Throws `ValueStorageError` if the disk is full. */
  async append(chunk: Uint8Array): Promise<void> {
    await this.#withFile(file => file.write(chunk, this.#bytes))
    this.#hash.update(chunk)
    this.#bytes += chunk.length
  }

  /** Throws like `append`, because some file systems report a full disk only at the sync. */
  finish(): Promise<ValueKey> {
    return this.#withFile(async file => {
      await file.sync()
      this.#file = undefined
      await file.close()
      const key = { hash: this.#hash.digest('hex'), bytes: this.#bytes }
      await this.#disk.rename(this.#unfinished, pathOf(this.#folder, this.#jobId, key.hash))
      await this.#disk.syncFolder(folderOf(this.#folder, this.#jobId))
      return key
    })
  }

  async abandon(): Promise<void> {
    await this.#file?.close()
    await this.#disk.remove(this.#unfinished).catch(unlessAbsent)
  }

  async #withFile<T>(use: (file: DiskFile) => Promise<T>): Promise<T> {
    try {
      return await use((this.#file ??= await this.#create()))
    } catch (error) {
      if (codeOf(error) !== 'ENOSPC') throw error
      throw new ValueStorageError(`a large value does not fit on the disk: ${this.#folder} is full`, error)
    }
  }

  async #create(): Promise<DiskFile> {
    await this.#disk.makeFolder(folderOf(this.#folder, this.#jobId))
    return this.#disk.open(this.#unfinished, 'create')
  }
}

const HASH = /^[0-9a-f]{64}$/

function folderOf(folder: string, jobId: string): string {
  return isQueuedOwner(jobId) ? `${folder}-queues` : folder
}

function pathOf(folder: string, jobId: string, hash: string): string {
  const owner = ownerNameOf(jobId)
  if (HASH.test(hash) && !owner.includes('/')) return `${folderOf(folder, jobId)}/${nameOf(owner, hash)}`
  throw new ValueStorageError(`'${jobId}.${hash}' cannot be a value of a job`)
}

/** Ignores a missing file, because other nodes of this host remove files too. */
function unlessAbsent(error: unknown): void {
  if (codeOf(error) !== 'ENOENT') throw error
}

function uniqueSuffix(): string {
  return `${process.pid}-${process.hrtime.bigint()}`
}

/** The key of a value in a `ValueStore`. */
export function storeKeyOf(jobId: string, hash: string): string {
  return nameOf(jobId, hash).replace('/', '-')
}

function nameOf(jobId: string, hash: string): string {
  return `${jobId}.${hash}`
}

/** Splits at the last dot, because job ids can contain dots. An unfinished file has a temporary suffix as `hash`. */
export function splitName(name: string): { readonly jobId: string; readonly hash: string } {
  const dot = name.lastIndexOf('.')
  return { jobId: name.slice(0, dot), hash: name.slice(dot + 1) }
}

function emptyIfAbsent(error: unknown): readonly string[] {
  if (codeOf(error) === 'ENOENT') return []
  throw error
}

/** Splits bytes, or a text as UTF-8, into chunks. */
export function* chunksOf(value: string | Uint8Array): Generator<Uint8Array> {
  const bytes = typeof value === 'string' ? Buffer.from(value) : value
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) yield bytes.subarray(at, at + CHUNK_BYTES)
}

/** Splits parts of any size into chunks. */
export async function* inChunks(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  for await (const part of parts) yield* chunksOf(part)
}
