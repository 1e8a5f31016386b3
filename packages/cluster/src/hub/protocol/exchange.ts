import { deferred, orAborted, UsageError, type Connection, type Deferred } from '@conclave/core'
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

/** The parts of one request to a hub, in both directions and with back-pressure. */
export class Exchange {
  /** Whether the other side may have received something. */
  hasConnected = false
  readonly #stream: Connection
  readonly #cut = new AbortController()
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
      this.#arrived?.resolve()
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
      onClose: error => this.abort(new ExchangeCut(error)),
    })
  }

  /** Aborts when the stream has ended. */
  get signal(): AbortSignal {
    return this.#cut.signal
  }

  sendItem(item: unknown): Promise<void> {
    return this.send(item instanceof Uint8Array ? 'bytes' : 'value', item)
  }

  /** Resolves when the stream takes more. */
  async send(kind: Part['kind'], value?: unknown): Promise<void> {
    this.signal.throwIfAborted()
    const body =
      kind === 'bytes' ? (value as Uint8Array) : Buffer.from(encodeValue(value, 'argument', 'rich'))
    if (body.length >= MAX_PART_BYTES)
      throw new UsageError(`a request to a hub, or its answer, has ${body.length} bytes; the limit is 64 MiB`)
    const head = Buffer.alloc(5, KINDS.indexOf(kind))
    head.writeUInt32BE(1 + body.length)
    if (!this.#stream.write(Buffer.concat([head, body])))
      await orAborted((this.#drained ??= deferred()).promise, this.signal)
  }

  /** Only one call at a time. */
  async receive(): Promise<Part> {
    if (this.#unread.length === 0) {
      this.signal.throwIfAborted()
      this.#stream.resume()
      await (this.#arrived = deferred()).promise
    }
    const frame = this.#unread.shift()
    if (frame === undefined) throw this.signal.reason
    const kind = KINDS[frame[0]!] ?? 'error'
    return { kind, value: kind === 'bytes' ? frame.subarray(1) : decodeValue(frame.toString('utf8', 1)) }
  }

  /** Ends the stream. `send` and `receive` throw the reason from now on. */
  abort(reason: unknown): void {
    this.#cut.abort(reason)
    this.#arrived?.resolve()
    this.#stream.destroy()
  }
}
