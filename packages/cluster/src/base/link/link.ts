import {
  acceptFormat,
  BufferPool,
  ConclaveError,
  NewerFormatError,
  type Clock,
  type Connection,
  type Timer,
} from '@conclave/core'
import { FrameDecoder, ProtocolError } from '@conclave/protocol'
import { JoinedLines } from '../znodes/joined-lines.ts'

/** Far above the size of any message (see `MAX_BATCH_BYTES`). */
const MAX_FRAME_BYTES = 64 * 1024 * 1024

/** Senders keep their batches near this size, so that no frame blocks the receiver's event loop for long. */
const MAX_BATCH_BYTES = 1024 * 1024

/**
 * The format version of the messages. docs/reference/rules/formats.md lists the versions. The first message of each side names
 * the version that the other side must know. Without one, it is 2.
 */
export const LINK_FORMAT = 2

const LAZY_MS = 20

const BUFFERS = new BufferPool()
const RESOLVED = Promise.resolve()

const PING = { type: 'ping' }
const PING_FRAME = framesOf([textOf(PING, [])], bytes => Buffer.alloc(bytes))
const PING_MS = 5_000

/** A number of pings, not a time: a suspended process must first read what its peer has sent meanwhile. */
const MAX_UNANSWERED_PINGS = 3

/** The other side of a link broke the rules, or does not belong to the cluster. */
export class LinkError extends ConclaveError {
  override readonly name = 'LinkError'
  constructor(message: string, cause?: unknown) {
    super(message, { code: 'LINK', cause })
  }
}

export interface LinkHandler {
  /** Only on the side that connects. */
  onConnect?(): void
  /** `lines` are the items' JSON texts. A throw ends the link. */
  onMessage(header: unknown, lines: readonly string[]): void
  onClose(error?: Error): void
}

/** What the owner of an open link needs. */
export type LinkEnd = Pick<Link, 'send' | 'sendSoon' | 'sendLazily' | 'destroy'>

/** A link whose owner has yet to set its handler. */
export interface UnstartedLink extends LinkEnd {
  start(handler: LinkHandler): void
}

/** Passes the messages and the end of one link on to another. */
export function passingTo(other: LinkEnd): LinkHandler {
  return {
    onMessage: (header, lines) => other.sendSoon(header as object, lines),
    // The last messages must leave first.
    onClose: () => void RESOLVED.then(() => other.destroy()),
  }
}

/** Messages over one connection. Both sides send pings, and close the link if the other side stops answering. */
export class Link {
  readonly #connection: Connection
  readonly #clock: Clock
  readonly #handler: LinkHandler
  readonly #decoder = new FrameDecoder(MAX_FRAME_BYTES, bytes => BUFFERS.take(bytes))
  #unansweredPings = 0
  #pinging: Timer | undefined
  /** The messages that wait for the next write. */
  #lazy: JoinedLines[] = []
  #lazyTimer: Timer | undefined
  #isFlushPlanned = false
  #failure: Error | undefined
  #hasSentFormat = false
  #hasCheckedFormat = false

  constructor(connection: Connection, clock: Clock, handler: LinkHandler) {
    this.#connection = connection
    this.#clock = clock
    this.#handler = handler
  }

  start(): void {
    this.#connection.start({
      onConnect: () => this.#handler.onConnect?.(),
      onData: bytes => this.#onData(bytes),
      onClose: error => {
        this.#pinging?.cancel()
        this.#lazyTimer?.cancel()
        this.#handler.onClose(this.#failure ?? error)
      },
    })
    this.#schedulePing()
  }

  send(header: object, lines: readonly string[] = []): void {
    this.#write(this.#withFormat(header), lines)
  }

  /** Sends a message together with the next one, or after `LAZY_MS`. Each write wakes the other process, which costs more than its bytes. */
  sendLazily(header: object): void {
    this.#lazy.push(textOf(header, []))
    this.#lazyTimer ??= this.#clock.setTimer(LAZY_MS, () => {
      this.#lazyTimer = undefined
      if (this.#lazy.length > 0) this.#flush()
    })
  }

  /** Sends a message together with the next one, or after the present callback. */
  sendSoon(header: object, lines: readonly string[]): void {
    this.#lazy.push(textOf(this.#withFormat(header), lines))
    if (this.#isFlushPlanned) return
    this.#isFlushPlanned = true
    void RESOLVED.then(() => {
      this.#isFlushPlanned = false
      if (this.#lazy.length > 0) this.#flush()
    })
  }

  #withFormat(header: object): object {
    if (this.#hasSentFormat) return header
    this.#hasSentFormat = true
    return { ...header, format: LINK_FORMAT }
  }

  #write(header: object, lines: readonly string[]): void {
    this.#lazy.push(textOf(header, lines))
    this.#flush()
  }

  #flush(): void {
    const frames = framesOf(this.#lazy, bytes => BUFFERS.take(bytes))
    this.#lazy = []
    this.#connection.write(frames)
    if (this.#connection.heldBytes === 0) BUFFERS.free(frames)
  }

  /** Ends the link at once; `onClose` follows, with the reason. */
  destroy(reason?: Error): void {
    this.#failure ??= reason
    this.#connection.destroy()
  }

  #schedulePing(): void {
    this.#pinging = this.#clock.setTimer(PING_MS, () => {
      if (this.#unansweredPings === MAX_UNANSWERED_PINGS) {
        return this.destroy(new LinkError('the other side has gone silent'))
      }
      this.#unansweredPings++
      if (this.#connection.writeLazily === undefined) this.#write(PING, [])
      else this.#connection.writeLazily(PING_FRAME)
      this.#schedulePing()
    })
  }

  #onData(bytes: Buffer): void {
    this.#unansweredPings = 0
    try {
      this.#decoder.push(bytes, (buffer, start, end) => {
        const lines = buffer.toString('utf8', start, end).split('\n')
        if (buffer !== bytes) BUFFERS.free(buffer)
        const header = JSON.parse(lines.shift()!) as { readonly type: string }
        if (header.type === PING.type || this.#failure instanceof NewerFormatError) return
        if (this.#hasCheckedFormat) this.#handler.onMessage(header, lines)
        else this.#onFirstMessage(header, lines)
      })
    } catch (error) {
      this.destroy(
        error instanceof ConclaveError ? error : new ProtocolError(`broken message: ${String(error)}`),
      )
    }
  }

  #onFirstMessage(header: unknown, lines: readonly string[]): void {
    let message: unknown
    try {
      message = acceptFormat(header, LINK_FORMAT, 'the other side of the link')
    } catch (error) {
      this.#failure ??= error as NewerFormatError
      this.send({ type: 'refused', reason: `it knows link formats only up to ${LINK_FORMAT}; upgrade it` })
      return this.#connection.end()
    }
    this.#hasCheckedFormat = true
    this.#handler.onMessage(message, lines)
  }
}

/** Splits a list into batches of about `MAX_BATCH_BYTES`, so that no frame is much larger. */
export function batchesOf<T>(items: readonly T[], bytesOf: (item: T) => number): (readonly T[])[] {
  const batches: (readonly T[])[] = []
  let start = 0
  for (let end = 1, bytes = 0; end < items.length; end++) {
    bytes += bytesOf(items[end - 1]!)
    if (bytes < MAX_BATCH_BYTES) continue
    batches.push(items.slice(start, end))
    start = end
    bytes = 0
  }
  if (start < items.length) batches.push(start === 0 ? items : items.slice(start))
  return batches
}

function framesOf(texts: readonly JoinedLines[], allocate: (bytes: number) => Buffer): Buffer {
  const frames = allocate(texts.reduce((sum, text) => sum + 4 + text.bytes, 0))
  let at = 0
  for (const text of texts) at = text.writeTo(frames, frames.writeInt32BE(text.bytes, at))
  return frames
}

function textOf(header: object, lines: readonly string[]): JoinedLines {
  return new JoinedLines([JSON.stringify(header)].concat(lines))
}
