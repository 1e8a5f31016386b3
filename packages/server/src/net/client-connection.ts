import { formatEndpoint, messageOf, type Connection, type ConnectionHandler } from '@conclave/core'
import {
  ConnectRequest,
  FrameDecoder,
  JuteReader,
  KeeperState,
  Permission,
  ProtocolError,
  SpecialXid,
  type Acl,
  type StringCache,
} from '@conclave/protocol'
import { MAX_ANSWERED_BYTES, MAX_IDENTITIES, MAX_IDENTITY_LENGTH, MAX_UNSENT_BYTES } from '../limits.ts'
import type { Resumable, RunQueue, TimeSlice } from '../pipeline/run-queue.ts'
import { isAllowed, type Identity } from '../state/access.ts'
import type { Session } from '../state/session-tracker.ts'
import type { Watcher } from '../state/watch-manager.ts'
import { ConnectionStats, type ServerStats } from '../admin/server-stats.ts'
import { Outbox, type OutboxMemory } from './outbox.ts'
import { TextSender } from './text-sender.ts'

/** Reading the clock costs as much as a small request. */
const REQUESTS_PER_LOOK = 8
/** A larger request can take more than 5 ms. */
const LARGE_REQUEST_BYTES = 16 << 10
const EMPTY = Buffer.alloc(0)
const WORD_BYTES = 4
/** Number of bytes that follow a four-letter word. Other words have no argument. */
const ARGUMENT_BYTES: ReadonlyMap<string, number> = new Map([['stmk', 8]])

/** What a connection needs from the server. */
export interface ConnectionOwner {
  readonly maxFrameBytes: number
  readonly outboxMemory: OutboxMemory
  readonly stats: ServerStats
  /** Memory of all connections, without their watches. */
  readonly heldMemory: { bytes: number }
  /** Processes requests that do not fit into one turn of the event loop. */
  readonly runQueue: RunQueue
  /** Caches the strings of paths. */
  readonly strings: StringCache
  /** Called with the first frame. */
  onConnectRequest(client: ClientConnection, request: ConnectRequest): void
  /**
   * Called with every other frame, which contains a request. Throws `ProtocolError` if the header is
   * incomplete.
   */
  onRequest(client: ClientConnection, reader: JuteReader): void
  /** The connection has new output. */
  onOutput(client: ClientConnection): void
  /** All requests that arrived together were processed. Now the replies can be sent. */
  onTurnEnd(client: ClientConnection): void
  /** The server processes the client's requests again after a pause. */
  onReleased(client: ClientConnection): void
  /** The client has read, so more output can be sent. */
  onDrained(client: ClientConnection): void
  onClosed(client: ClientConnection): void
  /**
   * Answers a four-letter word. Returns `undefined` if the bytes are something else. `argument` contains the
   * bytes after the word.
   */
  onFourLetterWord(word: string, argument: Buffer): AsyncIterable<string> | undefined
  /** Reports a number of replies that were sent, and how long their requests took. */
  onReplies(count: number, latencyMs: number): void
  log(message: string, client: ClientConnection): void
  logRefusal(reason: string, client: ClientConnection): void
  /** An unexpected error occurred. The server closes the connection and continues. */
  onUnexpectedError(client: ClientConnection, error: unknown): void
}

/**
 * What the client may send next: a four-letter word or the beginning of a handshake, the rest of the handshake,
 * requests, or nothing more.
 */
type Phase = 'greeting' | 'handshake' | 'requests' | 'ending'

/** A request that takes long. It yields between short steps, and writes its reply at the end. */
export type LongRequest = Generator<void, void>

/** The connection of one client. It turns bytes into requests, and replies and watch events into bytes. */
export class ClientConnection implements Watcher, ConnectionHandler, Resumable {
  /** The client's address. IPv4 addresses have their usual form even if the server listens on IPv6. */
  readonly host: string
  /** The client's address and port, stored because a closed socket no longer knows them. */
  readonly remote: string
  /** Only a hub has such connections. */
  readonly isInProcess: boolean
  readonly outbox: Outbox
  readonly stats: ConnectionStats
  /** Set after the handshake. */
  session: Session | undefined
  identities: readonly Identity[]
  /** Whether the owner's list of connections with new output contains this connection. */
  isTouched = false
  readonly #transport: Connection
  readonly #owner: ConnectionOwner
  readonly #decoder: FrameDecoder
  readonly #reader: JuteReader
  #head: Buffer = EMPTY
  #phase: Phase = 'greeting'
  /** Number of requests whose replies are not sent yet, and when the first of them arrived. */
  #unanswered = 0
  #unansweredSinceMs = 0
  #closed = false
  /** Whether output waits in the socket because the client does not read. */
  #isFull = false
  /** An upper bound on the size of the output that waits in the socket. */
  #unsentBytes = 0
  /** The part of `heldMemory` that belongs to this connection. */
  #countedBytes = 0
  #waitsForLog = false
  /** Set if the connection asked a four-letter word. */
  #textSender: TextSender | undefined
  /** Requests that were received but must wait. Nothing more is read meanwhile. */
  #unprocessed: Buffer | undefined
  /**
   * The long request that is in progress. Later requests wait. It is completed even if the connection closes.
   */
  #longRequest: LongRequest | undefined

  constructor(
    transport: Connection & { readonly isInProcess?: boolean },
    owner: ConnectionOwner,
    establishedMs: number,
  ) {
    this.stats = new ConnectionStats(establishedMs)
    this.#transport = transport
    this.isInProcess = transport.isInProcess === true
    const { host, port } = transport.remote
    this.host = host.replace(/^::ffff:(?=\d+\.)/, '')
    this.remote = formatEndpoint({ host: this.host, port })
    this.#owner = owner
    this.outbox = new Outbox(owner.outboxMemory)
    this.#reader = new JuteReader(EMPTY, 0, 0, owner.strings)
    this.#decoder = new FrameDecoder(owner.maxFrameBytes)
    this.identities = [{ scheme: 'ip', id: this.host }]
    if (transport.peer !== undefined) this.addIdentity('x509', transport.peer.distinguishedName)
    transport.start(this)
  }

  /** Whether the connection uses TLS. */
  get isSecure(): boolean {
    return this.#transport.isSecure === true
  }

  get sessionId(): bigint {
    return this.session?.id ?? 0n
  }

  get isClosed(): boolean {
    return this.#closed
  }

  /** Whether the server has paused the client. A ping may be among the waiting requests. */
  get isHeldBack(): boolean {
    return !this.#isFull && (this.#waitsForLog || this.#unprocessed !== undefined)
  }

  /** Memory of the connection, without its watches. */
  get heldBytes(): number {
    if (this.#closed) return 0
    const unprocessed = this.#unprocessed?.length ?? 0
    return this.#decoder.pendingBytes + unprocessed + this.outbox.heldBytes + this.#unsentBytes
  }

  #countMemory(): void {
    const { heldBytes } = this
    this.#owner.heldMemory.bytes += heldBytes - this.#countedBytes
    this.#countedBytes = heldBytes
  }

  onData(bytes: Buffer): void {
    if (this.#phase === 'ending') return
    this.#owner.stats.receivedBytes += bytes.length
    let stream: Buffer | undefined
    try {
      stream = this.#phase === 'greeting' ? this.#begin(bytes) : bytes
    } catch (error) {
      return this.#fail(error)
    }
    if (stream !== undefined)
      this.#process(
        stream,
        this.#owner.runQueue.beginSlice(),
        this.isInProcess ? Infinity : LARGE_REQUEST_BYTES,
      )
  }

  /**
   * Processes requests until one must wait. Then the others wait, too, and nothing more is read. Requests
   * with more than `maxBytes` continue in the run queue. Otherwise, many clients could each send a large one,
   * and nobody would be served until all of them are finished.
   */
  #process(bytes: Buffer, slice: TimeSlice, maxBytes: number = Infinity): void {
    let count = 0
    try {
      const rest = this.#decoder.push(bytes, (buffer, start, end) => {
        if (end - start > maxBytes) {
          this.#longRequest = this.#largeRequest(buffer, start, end)
          return false
        }
        this.#onFrame(buffer, start, end)
        if (this.#longRequest !== undefined && !this.#finishLongRequest(slice)) return false
        if (this.#closed) this.outbox.clear()
        return (
          this.#phase !== 'ending' && this.#hasRoom && (++count % REQUESTS_PER_LOOK !== 0 || !slice.isSpent)
        )
      })
      const mustWait = rest !== undefined || !this.#hasRoom
      if ((mustWait && this.#phase !== 'ending') || this.#longRequest !== undefined)
        this.#unprocessed = rest ?? EMPTY
    } catch (error) {
      this.#fail(error)
    }
    this.#owner.onTurnEnd(this)
    this.#countMemory()
    if (this.#unprocessed === undefined) return
    this.#transport.pause()
    this.#continue()
  }

  logRefusal(reason: string): void {
    this.#owner.logRefusal(reason, this)
  }

  #fail(error: unknown): void {
    if (error instanceof ProtocolError) this.#owner.log(`connection ended: ${messageOf(error)}`, this)
    else this.#owner.onUnexpectedError(this, error)
    this.#unprocessed = undefined
    this.#longRequest = undefined
    this.destroy()
  }

  /** The first four bytes show whether the client wants a session or asks a four-letter word. */
  #begin(bytes: Buffer): Buffer | undefined {
    const first = this.#head.length === 0 ? bytes : Buffer.concat([this.#head, bytes])
    const word = first.toString('latin1', 0, WORD_BYTES)
    const neededBytes = WORD_BYTES + (ARGUMENT_BYTES.get(word) ?? 0)
    if (first.length < neededBytes) {
      this.#head = first
      return undefined
    }
    this.#phase = 'handshake'
    const answer = this.#owner.onFourLetterWord(word, first.subarray(WORD_BYTES, neededBytes))
    if (answer === undefined) return first
    this.#phase = 'ending'
    this.#textSender = new TextSender(this.#transport)
    this.#textSender.send(answer).catch((error: unknown) => this.#fail(error))
    return undefined
  }

  /** Whether more requests may be processed before the client reads the earlier replies. */
  get #hasRoom(): boolean {
    return this.outbox.length <= MAX_ANSWERED_BYTES
  }

  #onFrame(buffer: Buffer, start: number, end: number): void {
    const reader = this.#reader
    reader.reset(buffer, start, end)
    if (this.#phase === 'requests') this.#owner.onRequest(this, reader)
    else {
      this.#phase = 'requests'
      this.#owner.onConnectRequest(this, ConnectRequest.read(reader))
    }
  }

  *#largeRequest(buffer: Buffer, start: number, end: number): LongRequest {
    // The server has closed the connection meanwhile.
    if (this.#phase === 'ending') return
    const self = this.#longRequest
    this.#onFrame(buffer, start, end)
    if (this.#longRequest !== undefined && this.#longRequest !== self) yield* this.#longRequest
  }

  /** Continues the current request in steps. Later requests wait for it. */
  beginLongRequest(request: LongRequest): void {
    this.#longRequest = request
  }

  /** Returns whether the request is finished. */
  #finishLongRequest(slice: TimeSlice): boolean {
    const request = this.#longRequest!
    while (request.next().done !== true) if (slice.isSpent) return false
    this.#longRequest = undefined
    return true
  }

  /** Continues with the waiting requests, or reads new ones, unless something blocks the connection. */
  #continue(): void {
    // A closed connection has no back-pressure and gets no more events, so the run queue must resume its work.
    if (this.#longRequest !== undefined || this.#closed) return this.#owner.runQueue.add(this)
    if (this.#isFull || this.#waitsForLog) return
    // A closing connection accepts no more requests. Keep reading from it, to notice when the client closes
    // it.
    if (this.#unprocessed === undefined || this.#phase === 'ending') return this.#transport.resume()
    if (this.#hasRoom) this.#owner.runQueue.add(this)
  }

  resume(slice: TimeSlice): boolean {
    try {
      if (this.#longRequest !== undefined && !this.#finishLongRequest(slice)) return true
    } catch (error) {
      this.#fail(error)
    }
    const bytes = this.#unprocessed
    if (bytes !== undefined && this.#phase !== 'ending') {
      if (!this.#closed && (this.#isFull || this.#waitsForLog || !this.#hasRoom)) return false
      this.#unprocessed = undefined
      this.#owner.onReleased(this)
      this.#process(bytes, slice)
      if (this.#unprocessed !== undefined) return false
    }
    this.#unprocessed = undefined
    if (this.#closed) this.#owner.onClosed(this)
    else this.#continue()
    return false
  }

  onWatchEvent(eventType: number, path: string, zxid: number, acl: readonly Acl[]): void {
    if (!isAllowed(acl, Permission.read, this.identities)) return
    const { writer } = this.outbox
    const start = this.beginFrame(SpecialXid.notification, zxid)
    writer.int32(eventType)
    writer.int32(KeeperState.syncConnected)
    writer.string(path)
    this.endFrame(start)
    this.#owner.onOutput(this)
    if (writer.length > MAX_UNSENT_BYTES) {
      this.logRefusal('the connection is closed, because it does not read its watch events')
      this.destroy()
    }
  }

  /** Begins a reply or an event. Returns its offset for `endFrame` or `failFrame`. */
  beginFrame(xid: number, zxid: number, errorCode: number = 0): number {
    const { writer } = this.outbox
    const start = writer.length
    writer.int32(0)
    writer.int32(xid)
    writer.safeInt64(zxid)
    writer.int32(errorCode)
    return start
  }

  endFrame(start: number): void {
    const { writer } = this.outbox
    const lengthBytes = writer.length - start - 4
    writer.patchInt32(start, lengthBytes)
    this.#owner.stats.responseBytes.add(lengthBytes)
  }

  /** Replaces the body of a reply by an error code. */
  failFrame(start: number, errorCode: number): void {
    const { writer } = this.outbox
    writer.truncate(start + 20)
    writer.patchInt32(start + 16, errorCode)
    this.endFrame(start)
  }

  /** Counts a request whose reply is in the outbox. */
  countRequest(opCode: number, xid: number, zxid: number, nowMs: number): void {
    if (this.#unanswered++ === 0) this.#unansweredSinceMs = nowMs
    const { stats } = this
    stats.received++
    stats.lastOpCode = opCode
    stats.lastCxid = xid
    stats.lastZxid = zxid
  }

  /** Call this when all replies are sent. */
  #countReplies(nowMs: number): void {
    const count = this.#unanswered
    if (count === 0 || this.#longRequest !== undefined) return
    this.#unanswered = 0
    const latencyMs = Math.max(0, nowMs - this.#unansweredSinceMs)
    this.stats.sent += count
    this.stats.lastResponseMs = nowMs
    this.stats.latency.add(latencyMs, count)
    this.#owner.onReplies(count, latencyMs)
  }

  /** Sends the output that depends only on durable records. */
  flush(durable: number, nowMs: number): void {
    if (this.#closed || this.#isFull) return
    try {
      this.#send(durable, nowMs)
    } catch (error) {
      this.#fail(error)
    }
    this.#countMemory()
    if (this.#unprocessed !== undefined) this.#continue()
  }

  #send(durable: number, nowMs: number): void {
    const lengthBefore = this.outbox.length
    const takesMore = this.outbox.send(this.#transport, durable)
    if (this.outbox.isEmpty) this.#countReplies(nowMs)
    if (!takesMore) {
      this.#isFull = true
      this.#unsentBytes = lengthBefore - this.outbox.length
      this.#transport.pause()
    }
    if (this.#phase === 'ending' && this.outbox.isEmpty) {
      this.#transport.end()
      // No `drain` event follows, so resume here, to notice when the client closes the connection.
      this.#transport.resume()
    }
  }

  onDrain(): void {
    if (this.#textSender !== undefined) return this.#textSender.onDrain()
    this.#isFull = false
    this.#unsentBytes = 0
    this.#continue()
    this.#owner.onDrained(this)
  }

  /** Stops reading requests until the log has caught up. */
  pauseUntilDurable(): void {
    this.#waitsForLog = true
    this.#transport.pause()
  }

  resumeWhenDurable(): void {
    if (!this.#waitsForLog) return
    this.#waitsForLog = false
    this.#owner.onReleased(this)
    this.#continue()
  }

  /**
   * Adds an identity that the client has proven. Returns `false` if the client has too many, or if this one
   * is too long.
   */
  addIdentity(scheme: string, id: string): boolean {
    if (this.identities.some(known => known.scheme === scheme && known.id === id)) return true
    if (this.identities.length >= MAX_IDENTITIES || id.length > MAX_IDENTITY_LENGTH) return false
    this.identities = [...this.identities, { scheme, id }]
    return true
  }

  /** Accepts no more requests, and closes the connection after all output was sent. */
  endAfterFlush(): void {
    this.#phase = 'ending'
    this.#owner.onOutput(this)
  }

  destroy(): void {
    this.#phase = 'ending'
    this.#transport.destroy()
  }

  onClose(): void {
    this.#closed = true
    this.#textSender?.onClose()
    this.outbox.clear()
    this.#countMemory()
    // Complete the requests that the client sent before it disconnected.
    if (this.#unprocessed !== undefined) this.#owner.runQueue.add(this)
    else this.#owner.onClosed(this)
  }
}
