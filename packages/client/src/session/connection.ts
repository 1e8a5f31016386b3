import type { Clock, Connection as ByteStream } from '@conclave/core'
import {
  ConnectRequest,
  ConnectResponse,
  FrameDecoder,
  JuteReader,
  JuteWriter,
  OpCode,
  SpecialXid,
  WatcherEvent,
  type Operation,
} from '@conclave/protocol'
import { isProofXid, Prover, type Proof, type ProofHandler, type ProofSettings } from '../proof/prover.ts'
import type { Activity } from './session-machine.ts'

/** The events of a connection, in the order of the wire. */
export interface ConnectionHandler {
  onDialed(): void
  onGreeted(response: ConnectResponse): void
  /** `reader` is at the start of the body. There is no body if `errorCode` is not 0. */
  onReply(xid: number, zxid: bigint, errorCode: number, reader: JuteReader): void
  onAuthReply(errorCode: number): void
  onSaslReply(errorCode: number, reader: JuteReader): void
  /** The reply to `setWatches` or `setWatches2`. */
  onWatchesReply(errorCode: number): void
  /** The code that awaited earlier replies has already run. */
  onEvent(event: WatcherEvent, zxid: bigint): void
  /** Called once, but not after `hangUp`. */
  onClosed(cause: Error | undefined): void
}

export interface ConnectionLimits {
  /** The maximum size of a request, without its four-byte length. */
  readonly maxRequestBytes: number
  readonly maxReplyBytes: number
}

/** A byte stream that can send pings itself, see `HeartbeatThread`. Each write contains whole frames. */
export interface ClientStream extends ByteStream {
  /** From now on, the stream sends pings at this interval. */
  keepAlive?(intervalMs: number): void
  /** When the stream sent its last answered ping, in monotonic milliseconds. */
  readonly answeredMs?: number
  /** Lets the stream prove the session itself. The connection still gets the replies. */
  prove?(settings: ProofSettings, handler: ProofHandler): Proof
}

/** Requests of one turn of the event loop. The connection writes them together. */
export interface Batch {
  /** A time before the requests were sent, in monotonic milliseconds. */
  readonly sentMs: number
  /** The stream has the requests, so the server may have them, too. */
  flushed: boolean
  requestCount: number
}

/** A frame that waits for earlier frames. */
interface HeldFrame {
  readonly buffer: Buffer
  readonly start: number
  readonly end: number
}

const FRAME_HEADER_BYTES = 4

/** Servers reply with the xid of the SASL request. No other request has this xid. */
export const SASL_XID = -102

/** After this xid, the next is 1. The server has answered the old request with that xid long ago. */
const MAX_XID = 0x7fff_ffff

/** The minimum size of a new write buffer, and the maximum size of a reused one. */
const MIN_BATCH_BYTES = 512
const MAX_BATCH_BYTES = 128 * 1024

/**
 * The size of the first batch of a turn. Each further batch is twice as large. The server can start while the client still
 * creates requests.
 */
const FIRST_BATCH_REQUESTS = 24
/** The connection writes a batch of this size at once, so that the buffer need not grow. */
const FULL_BATCH_BYTES = 96 * 1024

/**
 * One connection to one server. It encodes requests and writes them once per turn of the event loop, or more often if there
 * are many. It decodes replies and events.
 */
export class Connection {
  readonly #stream: ClientStream
  readonly #clock: Clock
  readonly #handler: ConnectionHandler
  readonly #limits: ConnectionLimits
  readonly #decoder: FrameDecoder
  readonly #reader = new JuteReader(Buffer.alloc(0))
  readonly #writer = new JuteWriter()
  #greeted = false
  /** After `onClosed` or `hangUp` there are no more events. */
  #over = false
  /** The unwritten requests, or `undefined` before the first request of a turn. */
  #batch: Batch | undefined
  /** The connection writes a batch with this many requests before the end of the turn. */
  #fullBatchRequests = FIRST_BATCH_REQUESTS
  /** The stream's queue is full. Requests wait here until it drains. */
  #blocked = false
  #xid: number
  #sentMs: number
  #heardMs: number
  #answeredMs: number
  /** When the client sent the unanswered pings. */
  readonly #pingsMs: number[] = []
  #greetedMs = 0
  #pingZxid: bigint | undefined
  #proofSettings: ProofSettings | undefined
  /** `undefined` if the stream proves the session. */
  #prover: Prover | undefined
  /** Frames that wait for the callbacks of earlier frames. `undefined` if none wait. */
  #held: HeldFrame[] | undefined
  #closedWhileHeld: { readonly cause: Error | undefined } | undefined

  /**
   * The xids continue after `lastXid` of the previous connection. Apache ZooKeeper matches a commit to a request by session and
   * xid, so a late commit of an old request could otherwise answer a new one.
   */
  constructor(
    stream: ClientStream,
    clock: Clock,
    handler: ConnectionHandler,
    limits: ConnectionLimits,
    lastXid: number = 0,
  ) {
    this.#xid = lastXid
    this.#stream = stream
    this.#clock = clock
    this.#handler = handler
    this.#limits = limits
    this.#decoder = new FrameDecoder(limits.maxReplyBytes)
    this.#sentMs = this.#heardMs = this.#answeredMs = clock.nowMs()
  }

  start(): void {
    this.#stream.start({
      onConnect: () => {
        if (!this.#over) this.#handler.onDialed()
      },
      onData: bytes => this.#onData(bytes),
      onDrain: () => {
        this.#blocked = false
        this.flush()
      },
      onClose: error => {
        if (this.#held === undefined) this.#close(error)
        else this.#closedWhileHeld = { cause: error }
      },
    })
  }

  /** See `ByteStream.localAddress`. */
  get localAddress(): string | undefined {
    return this.#stream.localAddress
  }

  get activity(): Activity {
    return { sentMs: this.#sentMs, heardMs: this.#heardMs, answeredMs: this.answeredMs }
  }

  get answeredMs(): number {
    return Math.max(this.#answeredMs, (this.#prover ?? this.#stream).answeredMs ?? -Infinity)
  }

  get lastXid(): number {
    return this.#xid
  }

  /** When the client sent the handshake. */
  get greetedMs(): number {
    return this.#greetedMs
  }

  /** When the last data arrived. */
  get heardMs(): number {
    return this.#heardMs
  }

  /** The batch of the last request. */
  get batch(): Batch | undefined {
    return this.#batch
  }

  /** Sends the first frame, which asks for a session. */
  greet(request: ConnectRequest): void {
    const start = this.#beginFrame()
    ConnectRequest.write(this.#writer, request)
    this.#endFrame(start)
    this.#greetedMs = this.#sentMs
  }

  /**
   * Writes a request and returns its xid. It does not write a request that is too large, and returns its size as a negative
   * number. It throws if it cannot encode the request.
   */
  send<Request>(operation: Operation<Request, unknown>, request: Request): number {
    const start = this.#beginFrame()
    const writer = this.#writer
    const xid = this.#xid === MAX_XID ? 1 : this.#xid + 1
    writer.int32(xid)
    writer.int32(operation.opCode)
    try {
      operation.request.write(writer, request)
    } catch (error) {
      writer.truncate(start)
      throw error
    }
    const size = writer.length - start - FRAME_HEADER_BYTES
    if (size > this.#limits.maxRequestBytes) {
      writer.truncate(start)
      return -size
    }
    this.#endFrame(start)
    this.#xid = xid
    return xid
  }

  /** Writes a request with a special xid. Its reply can come out of order. */
  sendSpecial<Request>(xid: number, operation: Operation<Request, unknown>, request: Request): void {
    const start = this.#beginFrame()
    this.#writer.int32(xid)
    this.#writer.int32(operation.opCode)
    operation.request.write(this.#writer, request)
    this.#endFrame(start)
  }

  /** Lets the stream send pings at this interval, if it can. */
  keepAlive(intervalMs: number): void {
    this.#stream.keepAlive?.(intervalMs)
  }

  /** Begins the proof of the session. Call it once, when the server accepts requests. */
  prove(settings: ProofSettings, handler: ProofHandler): Proof {
    this.#proofSettings = settings
    if (this.#stream.prove !== undefined) return this.#stream.prove(settings, handler)
    return (this.#prover = new Prover(this, this.#clock, settings, handler))
  }

  /** Does nothing if the stream sends pings itself, because the replies would look the same. */
  ping(): void {
    if (this.#stream.keepAlive !== undefined) return
    const start = this.#beginFrame()
    this.#writer.int32(SpecialXid.ping)
    this.#writer.int32(OpCode.ping)
    this.#endFrame(start)
    this.#pingsMs.push(this.#sentMs)
  }

  /** The server's last zxid, if it has answered a ping since the last call. */
  takePingZxid(): bigint | undefined {
    const zxid = this.#pingZxid
    this.#pingZxid = undefined
    return zxid
  }

  /** The server has answered a request that the client sent at this time. */
  markAnswered(sentMs: number): void {
    this.#answeredMs = sentMs
    this.#prover?.onAnswered(sentMs)
  }

  /** Ends the connection without `onClosed`. */
  hangUp(): void {
    if (this.#over) return
    // Send the last requests, for example to close the session.
    this.flush()
    this.#over = true
    this.#prover?.close()
    this.#stream.destroy()
  }

  /** Ends the connection because of invalid data from the server. */
  fail(cause: Error): void {
    this.#stream.destroy()
    this.#close(cause)
  }

  #close(cause: Error | undefined): void {
    if (this.#over) return
    this.#over = true
    this.#prover?.close()
    this.#handler.onClosed(cause)
  }

  #beginFrame(): number {
    if (this.#writer.length >= FULL_BATCH_BYTES) this.flush()
    else if (this.#batch?.requestCount === this.#fullBatchRequests) {
      this.#fullBatchRequests *= 2
      this.flush()
    }
    if (this.#batch === undefined) {
      this.#sentMs = this.#clock.nowMs()
      this.#batch = { sentMs: this.#sentMs, flushed: false, requestCount: 0 }
      process.nextTick(endTurn, this)
    }
    this.#batch.requestCount++
    const start = this.#writer.length
    this.#writer.int32(0)
    return start
  }

  #endFrame(start: number): void {
    this.#writer.patchInt32(start, this.#writer.length - start - FRAME_HEADER_BYTES)
  }

  /** Writes the unwritten requests. Later requests belong to the next turn. */
  endTurn(): void {
    this.#fullBatchRequests = FIRST_BATCH_REQUESTS
    this.flush()
  }

  /** Writes the unwritten requests. */
  flush(): void {
    if (this.#over || this.#blocked || this.#batch === undefined) return
    this.#batch.flushed = true
    this.#batch = undefined
    const writer = this.#writer
    if (writer.length === 0) return
    this.#blocked = !this.#stream.write(writer.view())
    // Reuse the buffer if the stream has sent everything. Otherwise the stream still needs it.
    if (this.#stream.heldBytes === 0 && writer.length <= MAX_BATCH_BYTES) writer.reset()
    else writer.detach(Math.min(Math.max(writer.length, MIN_BATCH_BYTES), MAX_BATCH_BYTES))
  }

  #onData(bytes: Buffer): void {
    if (this.#over) return
    this.#heardMs = this.#clock.nowMs()
    try {
      this.#decoder.push(bytes, this.#onFrame)
    } catch (error) {
      this.fail(error as Error)
    }
  }

  readonly #onFrame = (buffer: Buffer, start: number, end: number): boolean => {
    if (this.#held !== undefined) {
      this.#held.push({ buffer, start, end })
    } else if (this.#greeted && isEvent(buffer, start, end)) {
      this.#held = [{ buffer, start, end }]
      this.#releaseSoon()
    } else {
      this.#handle(buffer, start, end)
    }
    return !this.#over
  }

  /**
   * The code that awaits an earlier reply must run before an event. It runs in microtasks that are already queued. The next
   * tick comes after these microtasks and all that they queue.
   */
  #releaseSoon(): void {
    queueMicrotask(() => process.nextTick(() => this.#release()))
  }

  #release(): void {
    const held = this.#held ?? []
    let at = 0
    try {
      for (let settled = false; at < held.length && !this.#over; at++) {
        const { buffer, start, end } = held[at]!
        const event = isEvent(buffer, start, end)
        if (event && settled) {
          this.#held = held.slice(at)
          return this.#releaseSoon()
        }
        settled = !event
        this.#handle(buffer, start, end)
      }
    } catch (error) {
      this.fail(error as Error)
    }
    this.#held = undefined
    if (this.#closedWhileHeld !== undefined) this.#close(this.#closedWhileHeld.cause)
  }

  #handle(buffer: Buffer, start: number, end: number): void {
    const reader = this.#reader
    reader.reset(buffer, start, end)
    if (!this.#greeted) {
      this.#greeted = true
      this.#answeredMs = this.#greetedMs
      this.#handler.onGreeted(ConnectResponse.read(reader))
      return
    }
    const xid = reader.int32()
    const zxid = reader.int64()
    const errorCode = reader.int32()
    switch (xid) {
      case SpecialXid.notification:
        this.#handler.onEvent(WatcherEvent.read(reader), zxid)
        return
      case SpecialXid.ping:
        this.#pingZxid = zxid
        this.markAnswered(this.#pingsMs.shift() ?? this.#answeredMs)
        return
      case SpecialXid.auth:
        this.#handler.onAuthReply(errorCode)
        return
      case SASL_XID:
        this.#handler.onSaslReply(errorCode, reader)
        return
      case SpecialXid.setWatches:
        this.#handler.onWatchesReply(errorCode)
        return
      default:
        if (isProofXid(xid, this.#proofSettings)) this.#prover?.onReply(xid, zxid, errorCode, reader)
        else this.#handler.onReply(xid, zxid, errorCode, reader)
    }
  }
}

function endTurn(connection: Connection): void {
  connection.endTurn()
}

function isEvent(buffer: Buffer, start: number, end: number): boolean {
  return end - start >= 4 && buffer.readInt32BE(start) === SpecialXid.notification
}
