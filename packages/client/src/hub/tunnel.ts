// An application has one TLS connection to its hub: the tunnel. After a greeting in each direction, the application opens
// streams in it, each to a named service. docs/architecture/hub.md describes the protocol.

import type { Socket } from 'node:net'
import {
  BufferPool,
  ConclaveError,
  onNextTurn,
  parseJson,
  realClock,
  YoungMap,
  type Timer,
} from '@conclave/core'
import { FrameDecoder, ProtocolError } from '@conclave/protocol'
import type { HubAnswer, HubHello, HubRefusal } from './handshake.ts'
import type { Traffic } from './liveness.ts'
import { CHUNK_BYTES, TunnelStream, type Urgency } from './tunnel-stream.ts'

/** A frame is four bytes of length, one byte of type, four bytes for the stream, and the payload. Unknown types are ignored. */
const FrameType = { greeting: 0, open: 1, data: 2, credit: 3, close: 4, ping: 5, pong: 6 } as const
const HEAD_BYTES = 5
/** All that a client without a secret can make the hub store. */
const MAX_HELLO_BYTES = 2_048
/** Above the 10,000 calls that a process may have in flight. */
const MAX_STREAMS = 12_000
/** Such a frame fills one record of TLS, so it arrives whole and needs no copy. */
const RECORD_PAYLOAD_BYTES = 16 * 1024 - 4 - HEAD_BYTES
/** A system call costs more than a heartbeat's bytes, so heartbeats wait this long for another frame. */
const LAZY_MS = 4_000
const BUFFERS = new BufferPool()
const EMPTY = new Uint8Array()
const RESOLVED = Promise.resolve()

/** @internal */
export interface TunnelHandler {
  /** Streams may follow, unless this ends the tunnel. */
  onGreeting(greeting: unknown): void
  /** Only on the hub's side. */
  onStream?(service: string, stream: TunnelStream): void
  onClose(error: Error): void
}

/** Many byte streams in one socket. @internal */
export class Tunnel {
  readonly #socket: Socket
  readonly #handler: TunnelHandler
  readonly #decoder: FrameDecoder
  readonly #streams = new YoungMap<number, TunnelStream>()
  #traffic: Traffic = 'none'
  /** Whether the socket is corked, because its frames may still wait. */
  #isHolding = false
  readonly #isFlushPlanned = { microtask: false, turn: false }
  #lazyTimer: Timer | undefined
  #lastId = 0
  #state: 'greeting' | 'open' | 'closed' = 'greeting'

  constructor(socket: Socket, handler: TunnelHandler) {
    this.#socket = socket
    this.#handler = handler
    this.#decoder = new FrameDecoder(handler.onStream === undefined ? CHUNK_BYTES : MAX_HELLO_BYTES)
    socket.on('error', error => this.destroy(error))
    socket.on('close', () => this.destroy(new Error('the connection was closed')))
    socket.on('data', (bytes: Buffer) => this.#onData(bytes))
  }

  /** The memory that a slow peer costs. */
  get queuedBytes(): number {
    let bytes = this.#socket.writableLength
    for (const stream of this.#streams.values()) bytes += stream.queuedBytes
    return bytes
  }

  /** Returns what has happened since the last call. */
  takeTraffic(): Traffic {
    const traffic = this.#traffic
    this.#traffic = 'none'
    return traffic
  }

  /** Each side calls this once, before anything else. */
  greet(greeting: HubHello | HubAnswer): void {
    this.#send(FrameType.greeting, 0, Buffer.from(JSON.stringify(greeting)))
  }

  /** The other side answers at once. */
  ping(): void {
    this.#send(FrameType.ping, 0, EMPTY)
  }

  /** Only applications open streams. */
  open(service: string, stream: TunnelStream): void {
    do this.#lastId = (this.#lastId + 1) >>> 0
    while (this.#streams.has(this.#lastId))
    this.#send(FrameType.open, this.#lastId, Buffer.from(service))
    this.#bind(this.#lastId, stream)
  }

  /** All frames that `send` causes share one system call. */
  inOneWrite(send: () => void): void {
    this.#socket.cork()
    try {
      send()
    } finally {
      this.#socket.uncork()
    }
  }

  /** Sends what was written, but does not keep the process alive for a peer that reads nothing. */
  end(): void {
    this.#socket.unref().destroySoon()
    this.#close(new Error('the connection was closed'))
  }

  /** Each stream ends with this error. */
  destroy(error: Error): void {
    this.#socket.destroy()
    this.#close(error)
  }

  #close(error: Error): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#lazyTimer?.cancel()
    this.#handler.onClose(error)
    for (const stream of this.#streams.values()) stream.abort(error)
    this.#streams.clear()
  }

  #bind(id: number, stream: TunnelStream): void {
    this.#streams.set(id, stream)
    stream.bind({
      localAddress: this.#socket.localAddress,
      sendData: (bytes, isLazy, isSoon) =>
        this.#send(FrameType.data, id, bytes, isLazy ? 'lazily' : isSoon ? 'microtask' : 'now'),
      sendCredit: bytes => {
        const payload = Buffer.allocUnsafe(4)
        payload.writeUInt32BE(bytes)
        this.#send(FrameType.credit, id, payload)
      },
      sendClose: (refusal, urgency) => {
        this.#streams.delete(id)
        const payload = refusal === undefined ? EMPTY : Buffer.from(JSON.stringify(refusal))
        this.#send(FrameType.close, id, payload, urgency)
      },
    })
  }

  #send(type: number, id: number, payload: Uint8Array, urgency: Urgency = 'now'): void {
    if (this.#state === 'closed') return
    const count = type === FrameType.data ? Math.ceil(payload.length / RECORD_PAYLOAD_BYTES) : 1
    const frames = BUFFERS.take(count * (4 + HEAD_BYTES) + payload.length)
    for (let at = 0, from = 0; at < frames.length; from += RECORD_PAYLOAD_BYTES) {
      const part = count === 1 ? payload : payload.subarray(from, from + RECORD_PAYLOAD_BYTES)
      frames.writeUInt32BE(HEAD_BYTES + part.length, at)
      frames[at + 4] = type
      at = frames.writeUInt32BE(id, at + 5)
      frames.set(part, at)
      at += part.length
    }
    if (urgency !== 'now') this.#holdBack(urgency)
    if (urgency !== 'lazily' && this.#traffic === 'none') this.#traffic = 'sent'
    this.#socket.write(frames, count === 1 ? undefined : error => error ?? BUFFERS.free(frames))
    if (urgency === 'now') this.#flush()
  }

  #holdBack(urgency: Exclude<Urgency, 'now'>): void {
    if (!this.#isHolding) this.#socket.cork()
    this.#isHolding = true
    if (urgency === 'lazily')
      this.#lazyTimer ??= realClock.setTimer(LAZY_MS, () => this.#flush(), { unref: true })
    else if (!this.#isFlushPlanned[urgency]) {
      this.#isFlushPlanned[urgency] = true
      const flush = (): void => {
        this.#isFlushPlanned[urgency] = false
        this.#flush()
      }
      if (urgency === 'turn') onNextTurn(flush)
      else void RESOLVED.then(flush)
    }
  }

  #flush(): void {
    if (!this.#isHolding) return
    this.#isHolding = false
    this.#lazyTimer?.cancel()
    this.#lazyTimer = undefined
    this.#socket.uncork()
  }

  #onData(bytes: Buffer): void {
    if (this.#state === 'closed') return
    this.#traffic = 'heard'
    try {
      this.#decoder.push(bytes, (buffer, start, end) => {
        if (end - start < HEAD_BYTES) throw new ProtocolError('a frame has no head')
        this.#onFrame(
          buffer[start]!,
          buffer.readUInt32BE(start + 1),
          buffer.subarray(start + HEAD_BYTES, end),
        )
        return this.#state !== 'closed'
      })
    } catch (error) {
      this.destroy(error as Error)
    }
  }

  #onFrame(type: number, id: number, payload: Buffer): void {
    if ((type === FrameType.greeting) !== (this.#state === 'greeting'))
      throw new ProtocolError('a tunnel begins with one greeting')
    const stream = this.#streams.get(id)
    switch (type) {
      case FrameType.greeting:
        this.#state = 'open'
        this.#decoder.maxFrameBytes = HEAD_BYTES + CHUNK_BYTES
        return this.#handler.onGreeting(parseJson(payload))
      case FrameType.open:
        return this.#accept(id, payload.toString())
      case FrameType.data:
        return stream?.onData(payload)
      case FrameType.credit:
        return stream?.onCredit(payload.readUInt32BE())
      case FrameType.close: {
        // Parsing nothing would cost an exception for each stream.
        const refusal = (payload.length === 0 ? undefined : parseJson(payload)) as HubRefusal | undefined
        this.#streams.delete(id)
        // The hub must not wait for a paused reader of a stream that its application has given up.
        if (this.#handler.onStream !== undefined) return stream?.abort(undefined)
        return stream?.onClose(refusal && new ConclaveError(refusal.message, { code: refusal.code }))
      }
      case FrameType.ping:
        return this.#send(FrameType.pong, 0, EMPTY)
    }
  }

  #accept(id: number, service: string): void {
    if (this.#handler.onStream === undefined || this.#streams.has(id))
      throw new ProtocolError('a stream cannot be opened')
    const { remoteAddress: host = '', remotePort: port = 0 } = this.#socket
    const stream = new TunnelStream({ host, port })
    this.#bind(id, stream)
    if (this.#streams.size <= MAX_STREAMS) return this.#handler.onStream(service, stream)
    stream.destroy({
      code: 'HUB_BUSY',
      message: `this process has ${MAX_STREAMS} open requests to the hub`,
    })
  }
}
