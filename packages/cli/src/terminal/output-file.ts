import { randomBytes } from 'node:crypto'
import { createReadStream, type Stats } from 'node:fs'
import { lstat, open, realpath, rename, rm, stat, writeFile, type FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import type { Writable } from 'node:stream'
import { codeOf } from '@conclave/core'

/** Names such as `/dev/stdout` stand for a descriptor, whose owner would not see a new file. */
const DESCRIPTOR = /^\/(?:dev\/(?:fd\/|std)|proc\/)/
/** The file is a mount point, or its folder forbids changes. */
const CANNOT_RENAME: ReadonlySet<string | undefined> = new Set(['EBUSY', 'EXDEV', 'EACCES', 'EPERM', 'EROFS'])

/** The target of `--output`. An existing file keeps its content until its successor is whole. */
export class OutputFile {
  readonly stream: Writable
  readonly #path: string
  readonly #isNew: boolean
  /** Absent if the stream writes to the target itself. */
  readonly #draft: string | undefined
  #isCommitted = false

  private constructor(handle: FileHandle, path: string, isNew: boolean, draft?: string) {
    this.stream = handle.createWriteStream({ flush: draft !== undefined })
    this.#path = path
    this.#isNew = isNew
    this.#draft = draft
  }

  /** With `mayGrow`, a file that has nothing to lose gets each line at once. Pipes and devices always do. */
  static async open(path: string, mayGrow: boolean): Promise<OutputFile> {
    const isNew = (await lstat(path).catch(() => undefined)) === undefined
    const target = await open(path, 'a')
    const stats = await target.stat()
    if (!stats.isFile() || DESCRIPTOR.test(resolve(path)) || (mayGrow && stats.size === 0))
      return new OutputFile(target, path, isNew)
    await target.close()
    const real = await realpath(path)
    const name = `${basename(real).slice(0, 60)}.${randomBytes(4).toString('hex')}.unfinished`
    const within = async (folder: string): Promise<OutputFile> =>
      new OutputFile(await createLike(join(folder, name), stats), real, isNew, join(folder, name))
    return within(dirname(real)).catch((error: unknown) => {
      if (!CANNOT_RENAME.has(codeOf(error))) throw error
      // Only the file's folder may have kept other users out.
      stats.mode &= 0o700
      return within(tmpdir())
    })
  }

  /** Call this when the stream has finished. */
  async commit(): Promise<void> {
    const draft = this.#draft
    if (draft !== undefined) {
      await rename(draft, this.#path).catch(async (error: unknown) => {
        if (!CANNOT_RENAME.has(codeOf(error))) throw error
        await writeFile(this.#path, createReadStream(draft), { flush: true })
        await rm(draft)
      })
    }
    this.#isCommitted = true
  }

  /** Cleans up, unless the file is committed. With `keepsLines`, a draft with content stays, and its path is the result. */
  async abandon(keepsLines: boolean): Promise<string | undefined> {
    if (this.#isCommitted) return undefined
    // Another command may have written or replaced the file meanwhile.
    if (this.#isNew && (await isEmpty(this.#path))) await rm(this.#path, { force: true })
    if (this.#draft === undefined || (keepsLines && !(await isEmpty(this.#draft)))) return this.#draft
    await rm(this.#draft, { force: true })
    return undefined
  }
}

async function isEmpty(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.size === 0
}

async function createLike(path: string, { uid, gid, mode }: Stats): Promise<FileHandle> {
  const handle = await open(path, 'wx', 0o600)
  // Only root can give a file away, and some file systems have neither owners nor modes.
  await handle
    .chown(uid, gid)
    .catch(() => handle.chown(-1, gid))
    .catch(() => {})
  await handle.chmod(mode & 0o777).catch(() => {})
  return handle
}
