import { dirname, join } from 'node:path'
import { codeOf, orAborted, uuid, type DiskFile, type Platform } from '@conclave/core'
import { Limiter } from './limiter.ts'
import type { ByteRange, ChunkedObject, ObjectStore } from './object-store.ts'
import { storeNotFound } from './store-errors.ts'

const UNFINISHED = 'unfinished'
/** An unfinished file of this age belongs to a process that has died. */
const ABANDONED_MS = 3_600_000
/** Fewer than the four threads that Node.js has for files, DNS and compression. A hung drive must not block them all. */
const MAX_IN_FLIGHT = 3
const MAX_STREAMS = 2
/**
 * A large value is synced after each part of this size. One sync of the whole value would delay the syncs of
 * a server's log on the same disk.
 */
const SYNC_BYTES = 16 * 1024 * 1024

/** Keeps each object in a file. It never creates its own folder, so it writes nothing to the mount point of a missing drive. */
export class FolderStore implements ObjectStore {
  readonly #platform: Pick<Platform, 'disk' | 'clock' | 'random'>
  readonly #root: string
  /** Limits the disk operations in flight. The oldest waiting operation starts first. */
  readonly #limiter = new Limiter(MAX_IN_FLIGHT)
  readonly #streams = new Limiter(MAX_STREAMS)
  /**
   * The reads in flight, by name. A further read of the same file waits for the first, so a file that hangs
   * blocks only one turn of the limiter.
   */
  readonly #reads = new Map<string, Promise<unknown>>()

  constructor(platform: Pick<Platform, 'disk' | 'clock' | 'random'>, folder: string) {
    this.#platform = platform
    this.#root = folder
  }

  put(name: string, data: Uint8Array, signal: AbortSignal): Promise<void> {
    return this.#limiter.run(signal, () => this.#write(name, file => writeDurably(file, data, 0)))
  }

  /** Each chunk waits for the limiter separately, so that pages and small values pass in between. */
  putChunks(name: string, { chunks }: ChunkedObject, signal: AbortSignal): Promise<void> {
    const fill = async (file: DiskFile): Promise<void> => {
      let [position, synced] = [0, 0]
      for await (const chunk of chunks) {
        const at = position
        position += chunk.length
        const isDue = position - synced >= SYNC_BYTES
        if (isDue) synced = position
        await this.#limiter.run(signal, () => (isDue ? writeDurably(file, chunk, at) : file.write(chunk, at)))
      }
      await file.sync()
    }
    return this.#streams.run(signal, () => this.#write(name, fill))
  }

  get(name: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#reading(name, signal, async file => {
      const data = Buffer.allocUnsafe(await file.sizeBytes())
      return data.subarray(0, await file.read(data, 0))
    })
  }

  getRange(name: string, { offset, bytes }: ByteRange, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#reading(name, signal, async file => {
      const data = Buffer.allocUnsafe(Math.max(0, Math.min(bytes, (await file.sizeBytes()) - offset)))
      return data.subarray(0, await file.read(data, offset))
    })
  }

  sizeOf(name: string, signal: AbortSignal): Promise<number | undefined> {
    return this.#reading(name, signal, file => file.sizeBytes())
  }

  async delete(names: readonly string[], signal: AbortSignal): Promise<void> {
    const { disk } = this.#platform
    for (const name of names)
      await this.#limiter.run(signal, () => this.#unlessAbsent(disk.remove(join(this.#root, name))))
  }

  /** Also removes the unfinished files of dead processes. */
  async *list(folder: string, signal: AbortSignal): AsyncIterable<string> {
    const nowMs = this.#platform.clock.wallMs()
    const unfinished = await this.#namesIn(UNFINISHED, signal)
    const abandoned = unfinished.filter(name => nowMs - Number.parseInt(name) > ABANDONED_MS)
    await this.delete(
      abandoned.map(name => `${UNFINISHED}/${name}`),
      signal,
    )
    for (const name of await this.#namesIn(folder, signal)) yield `${folder}/${name}`
  }

  close(): void {}

  async #write(name: string, fill: (file: DiskFile) => Promise<void>): Promise<void> {
    const { disk, clock, random } = this.#platform
    const path = join(this.#root, name)
    const unfinished = join(this.#root, UNFINISHED, `${Math.floor(clock.wallMs())}-${uuid(random)}`)
    const file = await this.#withFolderOf(unfinished, () => disk.open(unfinished, 'create'))
    try {
      await fillAndClose(file, fill)
      await this.#withFolderOf(path, () => disk.rename(unfinished, path))
    } catch (error) {
      await disk.remove(unfinished).catch(() => {})
      throw error
    }
    await disk.syncFolder(dirname(path))
  }

  async #reading<T>(
    name: string,
    signal: AbortSignal,
    use: (file: DiskFile) => Promise<T>,
  ): Promise<T | undefined> {
    const read = async (): Promise<T | undefined> => {
      const file = await this.#unlessAbsent(this.#platform.disk.open(join(this.#root, name), 'read'))
      if (file === undefined) return undefined
      try {
        return await use(file)
      } finally {
        await file.close()
      }
    }
    while (this.#reads.has(name)) await orAborted(this.#reads.get(name)!, signal)
    return this.#limiter.run(signal, () => {
      const answer = read()
      this.#reads.set(
        name,
        Promise.allSettled([answer]).then(() => this.#reads.delete(name)),
      )
      return answer
    })
  }

  async #namesIn(folder: string, signal: AbortSignal): Promise<readonly string[]> {
    const { disk } = this.#platform
    return (
      (await this.#limiter.run(signal, () => this.#unlessAbsent(disk.list(join(this.#root, folder))))) ?? []
    )
  }

  async #withFolderOf<T>(path: string, use: () => Promise<T>): Promise<T> {
    const { disk } = this.#platform
    try {
      return await use()
    } catch (error) {
      if (!isAbsence(error)) throw error
    }
    await this.#checkRoot()
    await disk.makeFolder(dirname(path))
    await disk.syncFolder(this.#root)
    return use()
  }

  async #unlessAbsent<T>(request: Promise<T>): Promise<T | undefined> {
    try {
      return await request
    } catch (error) {
      if (!isAbsence(error)) throw error
      await this.#checkRoot()
      return undefined
    }
  }

  async #checkRoot(): Promise<void> {
    try {
      await this.#platform.disk.list(this.#root)
    } catch (error) {
      throw isAbsence(error) ? storeNotFound(this.#root, error) : error
    }
  }
}

async function fillAndClose(file: DiskFile, fill: (file: DiskFile) => Promise<void>): Promise<void> {
  try {
    await fill(file)
  } finally {
    await file.close()
  }
}

async function writeDurably(file: DiskFile, data: Uint8Array, position: number): Promise<void> {
  await file.write(data, position)
  await file.sync()
}

function isAbsence(error: unknown): boolean {
  return codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR'
}
