import { once } from 'node:events'
import { lstat, open, rm, type FileHandle } from 'node:fs/promises'
import type { Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { codeOf, ConclaveError, forTerminal, UsageError } from '@conclave/core'
import { type Shown } from './shown.ts'

/** Lines are buffered up to this size. A system call for each line would cost more. */
const MAX_GATHERED_CHARS = 65_536

/**
 * Writes lines to standard output or to a file. `write` waits while the reader is slow. The buffer is flushed at the
 * end of the event loop's turn at the latest. After a failure (`EPIPE`, `ENOSPC`), the next call throws it.
 *
 * A string is data: files and pipes get it unchanged, and a terminal shows its control characters as escapes.
 */
export class LineWriter {
  readonly #stream: Writable
  readonly #name: string
  readonly #file: FileHandle | undefined
  #isUnusedNewFile = false
  #gathered = ''
  #flush: NodeJS.Immediate | undefined
  #error: Error | undefined
  readonly #failed = new AbortController()

  private constructor(stream: Writable, name: string, file?: FileHandle) {
    this.#stream = stream
    this.#name = name
    this.#file = file
    stream.on('error', error => {
      this.#error ??= error
      this.#failed.abort()
    })
  }

  /** Aborts when writing has failed: the reader has gone, or the disk is full. */
  get failed(): AbortSignal {
    return this.#failed.signal
  }

  /**
   * Opens the file, or standard output if `path` is `undefined`. The file keeps its content until `begin`. Throws
   * `UsageError` if the file is not writable.
   */
  static async open(path: string | undefined): Promise<LineWriter> {
    if (path === undefined) return new LineWriter(process.stdout, 'standard output')
    const isNew = await lstat(path).then(
      () => false,
      () => true,
    )
    const file = await open(path, 'a').catch((error: unknown) => {
      throw new UsageError(
        `cannot write to '${path}' (${codeOf(error)}): name another file with --output`,
        error,
      )
    })
    const writer = new LineWriter(file.createWriteStream(), path, file)
    writer.#isUnusedNewFile = isNew
    return writer
  }

  /**
   * Empties the file. Call this when there is something to write, so that a failure before that keeps the old content.
   */
  async begin(): Promise<void> {
    this.#isUnusedNewFile = false
    // Devices and pipes cannot be truncated.
    if ((await this.#file?.stat())?.isFile() === true) await this.#file!.truncate()
  }

  /** Removes the file if `open` has created it and nothing has called `begin`, so that a refusal leaves nothing behind. */
  async discardUnlessBegun(): Promise<void> {
    if (!this.#isUnusedNewFile) return
    // Another command may have written or replaced the file meanwhile.
    const isEmpty = (await lstat(this.#name).catch(() => undefined))?.size === 0
    this.#stream.destroy()
    if (isEmpty) await rm(this.#name, { force: true })
  }

  async write(line: Shown | string): Promise<void> {
    this.#throwIfFailed()
    this.#gathered += `${this.#textOf(line)}\n`
    if (this.#gathered.length < MAX_GATHERED_CHARS) return this.#sendSoon()
    if (this.#send()) return
    await once(this.#stream, 'drain').catch(() => {})
    this.#throwIfFailed()
  }

  /** Like `write`, for callers that cannot wait. Writes to standard output are synchronous for files and pipes. */
  push(line: Shown | string): void {
    this.#throwIfFailed()
    this.#gathered += `${this.#textOf(line)}\n`
    if (this.#gathered.length >= MAX_GATHERED_CHARS) this.#send()
    else this.#sendSoon()
  }

  /** Resolves when the system has taken every line. */
  async end(): Promise<void> {
    this.#send()
    try {
      await this.#taken()
    } catch (error) {
      // Report the first error: this one may only be its consequence.
      this.#error ??= this.#stream.errored ?? (error as Error)
    }
    this.#throwIfFailed()
  }

  #textOf(line: Shown | string): string {
    if (typeof line !== 'string') return line.escaped
    return this.#stream === process.stdout && process.stdout.isTTY ? forTerminal(line) : line
  }

  #taken(): Promise<void> {
    if (this.#file !== undefined) return finished(this.#stream.end())
    // This writer must not close standard output.
    return new Promise((resolve, reject) => {
      this.#stream.write('', error => (error ? reject(error) : resolve()))
    })
  }

  #sendSoon(): void {
    this.#flush ??= setImmediate(() => this.#send())
  }

  #send(): boolean {
    clearImmediate(this.#flush)
    this.#flush = undefined
    const lines = this.#gathered
    this.#gathered = ''
    return lines === '' || this.#error !== undefined || this.#stream.write(lines)
  }

  #throwIfFailed(): void {
    if (this.#error === undefined) return
    if (codeOf(this.#error) === 'EPIPE') throw this.#error
    const message = `cannot write to ${this.#name}: ${this.#error.message}`
    throw new ConclaveError(message, { code: 'OUTPUT', cause: this.#error })
  }
}

/** Prints a text on standard output. */
export async function print(text: Shown | string): Promise<void> {
  const output = await LineWriter.open(undefined)
  await output.write(text)
  await output.end()
}
