import type { IncomingMessage } from 'node:http'
import type { Readable } from 'node:stream'
import type { Clock } from '@conclave/core'

/** How much of a body is read before anybody asks for it. A smaller body frees its connection even if it is never read. */
export const READ_AHEAD_BYTES = 64 * 1024

/** The body of a response, for one reader. It fails with the same errors as the body of `fetch`. */
export class ResponseBody {
  readonly #message: IncomingMessage
  readonly #content: Readable
  readonly #clock: Clock
  readonly #pauseLimitMs: number
  #chunks: Buffer[] = []
  #bufferedBytes = 0
  #maxBufferedBytes = READ_AHEAD_BYTES
  #isOpen = true
  #failure: { readonly error: unknown } | undefined
  #wakeReader: (() => void) | undefined

  /** `content` is the message, or its decompressed form. A reader waits at most `pauseLimitMs` for each chunk. */
  constructor(message: IncomingMessage, content: Readable, clock: Clock, pauseLimitMs: number) {
    this.#message = message
    this.#content = content
    this.#clock = clock
    this.#pauseLimitMs = pauseLimitMs
    const onError = (cause: unknown): void => this.#terminate(cause)
    if (content !== message) message.on('error', onError)
    content.on('error', onError)
    content.on('data', (chunk: Buffer) => this.#onData(chunk))
    content.on('end', () => this.#onEnd())
  }

  /** Whether more may arrive. An open body holds its connection. */
  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Resolves with the next bytes, or with `undefined` at the end. */
  async read(): Promise<Buffer | undefined> {
    while (this.#isOpen && this.#chunks.length === 0) await this.#untilChanged()
    const bytes = this.#take()
    return bytes.length === 0 ? undefined : bytes
  }

  async readAll(): Promise<Buffer> {
    this.#maxBufferedBytes = Infinity
    while (this.#isOpen) await this.#untilChanged()
    return this.#take()
  }

  /** Drops the unread bytes, and closes the connection if the body is still arriving. Reads then reject with `error`. */
  abort(error?: unknown): void {
    this.#failure ??= { error }
    this.#chunks = []
    if (!this.#isOpen) return
    this.#message.destroy()
    this.#content.destroy()
    this.#onEnd()
  }

  #take(): Buffer {
    if (this.#failure !== undefined) throw this.#failure.error
    const chunks = this.#chunks
    this.#chunks = []
    this.#bufferedBytes = 0
    return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
  }

  #untilChanged(): Promise<void> {
    const limitMs = this.#pauseLimitMs
    const timer = this.#clock.setTimer(limitMs, () =>
      this.#terminate(new Error(`the response body has paused for longer than ${limitMs} ms`)),
    )
    this.#content.resume()
    return new Promise(resolve => {
      this.#wakeReader = () => {
        this.#wakeReader = undefined
        timer.cancel()
        resolve()
      }
    })
  }

  #onData(chunk: Buffer): void {
    if (!this.#isOpen) return
    this.#chunks.push(chunk)
    this.#bufferedBytes += chunk.length
    if (this.#bufferedBytes > this.#maxBufferedBytes) this.#content.pause()
    this.#wakeReader?.()
  }

  #onEnd(): void {
    this.#isOpen = false
    // A decoder can finish before the message, whose rest nobody would read.
    if (this.#content !== this.#message && !this.#message.readableEnded) this.#message.destroy()
    this.#wakeReader?.()
  }

  #terminate(cause: unknown): void {
    if (this.#isOpen) this.abort(new TypeError('terminated', { cause }))
  }
}
