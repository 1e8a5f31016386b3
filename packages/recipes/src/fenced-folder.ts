import {
  checkOptions,
  codeOf,
  ConclaveError,
  expandHome,
  nodeDisk,
  type Disk,
  type OptionNames,
} from '@conclave/core'

/** A later holder has taken the resource over, so the call had no effect. */
export class FencedOffError extends ConclaveError {
  override readonly name = 'FencedOffError'

  constructor(what: string, cause?: unknown) {
    super(`${what} belongs to a later holder now`, { code: 'FENCED_OFF', cause })
  }
}

export interface FencedFolderOptions {
  /** Default: the file system of Node.js. */
  readonly disk?: Disk | undefined
}

const OPTIONS: OptionNames<FencedFolderOptions> = { disk: true }

/**
 * A folder whose files only the newest holder can change. A holder that was paused cannot overwrite what its successor has
 * written.
 *
 * The files are in a subfolder, whose name is the fencing token. The next holder renames this subfolder. From then on, every
 * write of the previous holder fails, because its path does not exist any more. Each write takes effect with one rename, so
 * there is no moment between a check and the write. This needs a file system with atomic renames.
 */
export class FencedFolder {
  readonly #path: string
  readonly #token: bigint
  readonly #disk: Disk
  #writes = 0

  private constructor(path: string, token: bigint, disk: Disk) {
    this.#path = path
    this.#token = token
    this.#disk = disk
  }

  /** Takes the folder over, or creates it. Rejects with `FencedOffError` if a later holder has it. */
  static async takeOver(
    path: string,
    fencingToken: bigint,
    options: FencedFolderOptions = {},
  ): Promise<FencedFolder> {
    checkOptions('takeOver', options, OPTIONS)
    const { disk = nodeDisk } = options
    const folder = new FencedFolder(expandHome(path), fencingToken, disk)
    while (!(await folder.#takeOver())) {
      // Another holder won the race. Check again.
    }
    return folder
  }

  /** Where the files are. The next holder renames this folder. */
  get #files(): string {
    return `${this.#path}/${this.#token}`
  }

  async #takeOver(): Promise<boolean> {
    const owner = await this.#owner()
    if (owner === this.#token) return true
    if (owner !== undefined && owner > this.#token) throw new FencedOffError(this.#path)
    if (owner !== undefined) {
      await unlessOvertaken(this.#disk.rename(`${this.#path}/${owner}`, this.#files))
      await this.#disk.syncFolder(this.#path)
    }
    return false
  }

  /** The token of the present holder. `undefined` if it is changing. */
  async #owner(): Promise<bigint | undefined> {
    try {
      const [name] = await this.#disk.list(this.#path)
      return name === undefined ? undefined : BigInt(name)
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
    }
    // The folder must never exist without a subfolder, or two holders could create one each.
    const created = `${this.#path}.new`
    await unlessOvertaken(this.#disk.makeFolder(`${created}/0`))
    await unlessOvertaken(this.#disk.rename(created, this.#path)).catch(async (error: unknown) => {
      // Windows reports EPERM if another holder has created the folder meanwhile.
      if (codeOf(error) !== 'EPERM') throw error
      await this.#disk.list(this.#path).catch(() => Promise.reject(error as Error))
    })
    return undefined
  }

  /** Returns the content of a file, or `null` if it does not exist. Rejects with `FencedOffError` after a takeover. */
  async read(name: string): Promise<Buffer | null> {
    try {
      const file = await this.#disk.open(`${this.#files}/${name}`, 'existing')
      try {
        const content = Buffer.alloc(await file.sizeBytes())
        await file.read(content, 0)
        return content
      } finally {
        await file.close()
      }
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
      if ((await this.#owner()) === this.#token) return null
      throw new FencedOffError(this.#path, error)
    }
  }

  /** Replaces a file completely or not at all. Rejects with `FencedOffError` after a takeover, and then writes nothing. */
  async write(name: string, content: Uint8Array | string): Promise<void> {
    // An earlier holder may still be writing to its own temporary file.
    const temporary = `${this.#files}/.${name}.${this.#token}.${this.#writes++}`
    try {
      const file = await this.#disk.open(temporary, 'create')
      try {
        await file.write(Buffer.from(content), 0)
        await file.sync()
      } finally {
        await file.close()
      }
      await this.#disk.rename(temporary, `${this.#files}/${name}`)
    } catch (error) {
      if (codeOf(error) === 'ENOENT') throw new FencedOffError(this.#path, error)
      throw error
    }
    await this.#disk.syncFolder(this.#files).catch((error: unknown) => {
      // The next holder already has the new content.
      if (codeOf(error) !== 'ENOENT') throw error
    })
  }
}

/** Ignores the errors that occur if another holder has changed the same folders meanwhile. */
async function unlessOvertaken(change: Promise<void>): Promise<void> {
  try {
    await change
  } catch (error) {
    if (!['ENOENT', 'ENOTEMPTY', 'EEXIST'].includes(codeOf(error) ?? '')) throw error
  }
}
