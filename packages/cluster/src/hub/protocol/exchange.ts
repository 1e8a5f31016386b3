import { Cancellation, deferred, UsageError, type Connection, type Deferred } from '@conclave/core'
import { FrameDecoder } from '@conclave/protocol'
import { decodeValue, encodeValue } from '../../base/tasks/value-encoding.ts'

/** Above the largest input or result of a call. Larger values travel as many parts of bytes. */
const MAX_PART_BYTES = 64 * 1024 * 1024

/** `want`: the hub begins to read the request's input. `end` has the result, or ends the input. */
const KINDS = ['value', 'bytes', 'want', 'end', 'error'] as const

export interface Part {
  readonly kind: (typeof KINDS)[number]
  readonly value: unknown
}

/** The stream has ended before the request did. */
export class ExchangeCut extends Error {
  constructor(cause: Error | undefined) {
    super(cause?.message ?? 'the hub has ended the request', { cause })
  }
}

/** Shared, because a new error for each request would cost its stack. */
const CLOSED = new ExchangeCut(undefined)
const OVER = new Error('the request is over')

/** The parts of one request to a hub, in both directions and with back-pressure. */
export class Exchange {
  /** Whether the other side may have received something. */
  hasConnected = false
  /** Aborts when the stream has ended. */
  readonly cut: Cancellation = new Cancellation()
  readonly #stream: Connection
  readonly #unread: Buffer[] = []
  #arrived: Deferred<void> | undefined
  #drained: Deferred<void> | undefined

  /** `admit` gets the size of the first part. That part waits in the other process for a returned promise, or fails with it. */
  constructor(stream: Connection, admit?: (bytes: number) => Promise<unknown> | undefined) {
    const decoder = new FrameDecoder(MAX_PART_BYTES)
    const decode = (bytes: Buffer): void => {
      try {
        decoder.push(bytes, (buffer, start, end) => void this.#unread.push(buffer.subarray(start, end)))
      } catch {
        return stream.destroy()
      }
      if (this.#unread.length === 0) return
      stream.pause()
      this.#wake()
    }
    let isFirst = true
    this.#stream = stream
    stream.start({
      onConnect: () => (this.hasConnected = true),
      onData: bytes => {
        const admitted = isFirst && bytes.length >= 4 ? admit?.(bytes.readUInt32BE(0)) : undefined
        isFirst = false
        if (admitted === undefined) return decode(bytes)
        stream.pause()
        const onAdmitted = (): void => {
          stream.resume()
          decode(bytes)
        }
        admitted.then(onAdmitted, (error: unknown) => this.#arrived?.reject(error))
      },
      onDrain: () => {
        this.#drained?.resolve()
        this.#drained = undefined
      },
      onClose: error => this.abort(error === undefined ? CLOSED : new ExchangeCut(error)),
    })
  }

  sendItem(item: unknown): Promise<void> {
    return this.send(item instanceof Uint8Array ? 'bytes' : 'value', item)
  }

  /** Resolves when the stream takes more. */
  async send(kind: Part['kind'], value?: unknown): Promise<void> {
    this.cut.throwIfAborted()
    const body =
      kind === 'bytes' ? (value as Uint8Array) : Buffer.from(encodeValue(value, 'argument', 'rich'))
    if (body.length >= MAX_PART_BYTES)
      throw new UsageError(`a request to a hub, or its answer, has ${body.length} bytes; the limit is 64 MiB`)
    const head = Buffer.allocUnsafe(5)
    head[4] = KINDS.indexOf(kind)
    head.writeUInt32BE(1 + body.length)
    const part = Buffer.concat([head, body])
    if (this.#stream.writeSoon?.(part) ?? this.#stream.write(part)) return
    await (this.#drained ??= deferred()).promise
  }

  /** Only one call at a time. */
  async receive(): Promise<Part> {
    if (this.#unread.length === 0) {
      this.cut.throwIfAborted()
      this.#stream.resume()
      await (this.#arrived = deferred()).promise
    }
    const frame = this.#unread.shift()
    if (frame === undefined) throw this.cut.reason
    const kind = KINDS[frame[0]!] ?? 'error'
    return { kind, value: kind === 'bytes' ? frame.subarray(1) : decodeValue(frame.toString('utf8', 1)) }
  }

  /** Ends the stream. `send` and `receive` throw the reason from now on. */
  abort(reason: unknown = OVER): void {
    if (this.cut.isAborted) return
    this.cut.abort(reason)
    this.#wake()
    this.#drained?.reject(this.cut.reason)
    this.#stream.destroy()
  }

  /** Like `abort`, once the answer has arrived. The end of the stream may then share a write with the next request. */
  finish(): void {
    this.#stream.destroyLazily?.()
    this.abort()
  }

  /** Node.js tracks each promise that is resolved twice, which is slow. */
  #wake(): void {
    this.#arrived?.resolve()
    this.#arrived = undefined
  }
}
