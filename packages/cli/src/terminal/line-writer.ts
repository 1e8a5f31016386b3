import { once } from 'node:events'
import type { Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { codeOf, ConclaveError, forTerminal, UsageError } from '@conclave/core'
import { OutputFile } from './output-file.ts'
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
  readonly #file: OutputFile | undefined
  #gathered = ''
  #flush: NodeJS.Immediate | undefined
  #error: Error | undefined
  readonly #failed = new AbortController()

  private constructor(stream: Writable, name: string, file?: OutputFile) {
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
   * Opens the file, or standard output if `path` is `undefined`. The file keeps its content until `end`. Throws
   * `UsageError` if the file is not writable. `mayGrow` is that of `OutputFile.open`.
   */
  static async open(path: string | undefined, { mayGrow = false } = {}): Promise<LineWriter> {
    if (path === undefined) return new LineWriter(process.stdout, 'standard output')
    const file = await OutputFile.open(path, mayGrow).catch((error: unknown) => {
      throw new UsageError(
        `cannot write to '${path}' (${codeOf(error)}): name another file with --output`,
        error,
      )
    })
    return new LineWriter(file.stream, path, file)
  }

  /** Call this in a `finally` for a file. See `OutputFile.abandon`. */
  async abandonUnlessEnded({ keepsLines = false } = {}): Promise<string | undefined> {
    if (this.#file === undefined) return undefined
    this.#send()
    // The caller reports the failure that came first.
    await this.#taken().catch(() => {})
    return this.#file.abandon(keepsLines)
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
      await this.#file?.commit()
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
