import { join } from 'node:path'
import { codeOf, type Disk } from '@conclave/core'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { fileChunks } from '../protocol/file-chunks.ts'

const STORE_CHUNK_BYTES = 1024 * 1024

export interface SpoolFile extends AsyncDisposable {
  readonly path: string
  write(chunks: AsyncIterable<Uint8Array>): Promise<void>
  readonly read: () => AsyncIterable<Uint8Array>
  /** Like `read`, in the larger chunks that suit the store. */
  readonly readForStore: () => AsyncIterable<Uint8Array>
}

/** Keeps large values and backups on the disk while they travel, so that a slow application holds no memory. */
export class Spool {
  readonly #disk: Disk
  readonly #folder: string
  #lastNumber = 0

  private constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  /** Only this process may use the folder. It removes what an earlier process has left there. */
  static async open(disk: Disk, folder: string): Promise<Spool> {
    await disk.makeFolder(folder)
    for (const name of await disk.list(folder)) await disk.remove(join(folder, name))
    return new Spool(disk, folder)
  }

  newFile(): SpoolFile {
    const disk = this.#disk
    const path = join(this.#folder, String(++this.#lastNumber))
    return {
      path,
      async write(chunks) {
        const file = await disk.open(path, 'create')
        await using _ = { [Symbol.asyncDispose]: () => file.close() }
        let position = 0
        for await (const chunk of chunks) {
          await file.write(chunk, position)
          position += chunk.length
        }
      },
      read: () => fileChunks(disk, path),
      readForStore: () => fileChunks(disk, path, STORE_CHUNK_BYTES),
      [Symbol.asyncDispose]: () => disk.remove(path).catch(ignoring('ENOENT')),
    }
  }
}

export function isDiskFull(error: unknown): boolean {
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(codeOf(error) ?? '')
}
