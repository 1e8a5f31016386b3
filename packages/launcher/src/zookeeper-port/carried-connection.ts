import type { Socket } from 'node:net'
import { ConclaveError, messageOf, type Connection, type Logger } from '@conclave/core'
import { Conversation, expiryFor } from './conversation.ts'

/**
 * A waiting connection is read up to this size, to notice a client that gives up. The old handshake of such a
 * client would steal its own session.
 */
const MAX_EARLY_BYTES = 16 * 1024

/** Passes the connection of one ZooKeeper client to a stream of the tunnel, with back-pressure in both directions. */
export class CarriedConnection {
  readonly #socket: Socket
  readonly #logger: Logger
  readonly #conversation = new Conversation()
  /** What the client has sent before `join`. */
  readonly #early: Buffer[] = []
  #stream: Connection | undefined

  /** The socket must allow half-open connections. */
  constructor(socket: Socket, logger: Logger) {
    this.#socket = socket
    this.#logger = logger
    socket.on('error', () => {})
    socket.on('data', (bytes: Buffer) => this.#guarded(() => this.#onRequests(bytes)))
    socket.on('drain', () => this.#stream?.resume())
    socket.once('end', () => this.#onEnd())
    socket.once('close', () => this.#stream?.destroy())
  }

  /** Until this call, the client waits for the answer to its handshake. */
  join(stream: Connection, latestZxid: () => Promise<bigint>): void {
    const socket = this.#socket
    this.#stream = stream
    stream.start({
      onData: bytes =>
        this.#guarded(() => {
          if (!socket.write(this.#conversation.fromHub(bytes))) stream.pause()
        }),
      onDrain: () => socket.resume(),
      onClose: error => {
        // Only the hub's refusals are news. The process reports an outage once, and not for each client.
        if (error instanceof ConclaveError) this.#warn(error)
        void this.#endLostSession(latestZxid).finally(() => socket.destroySoon())
      },
    })
    socket.resume()
    this.#send(stream, Buffer.concat(this.#early.splice(0)))
  }

  /** Tells a client that its session has expired if it has seen a later zxid than the hub, as after a restore. Otherwise kazoo tries for ever. */
  async #endLostSession(latestZxid: () => Promise<bigint>): Promise<void> {
    const handshake = this.#conversation.unansweredHandshake
    if (handshake === undefined || handshake.lastZxidSeen === 0n || this.#socket.destroyed) return
    if (handshake.lastZxidSeen <= (await latestZxid().catch(() => handshake.lastZxidSeen))) return
    this.#logger.log(
      'warn',
      'the session of a ZooKeeper client ends, because the hub has older data than the client has seen',
    )
    this.#socket.write(expiryFor(handshake))
  }

  #onRequests(bytes: Buffer): void {
    const allowed = this.#conversation.fromClient(bytes)
    if (this.#stream !== undefined) return this.#send(this.#stream, allowed)
    this.#early.push(allowed)
    if (this.#socket.bytesRead > MAX_EARLY_BYTES) this.#socket.pause()
  }

  #send(stream: Connection, bytes: Buffer): void {
    if (bytes.length > 0 && !stream.write(bytes)) this.#socket.pause()
  }

  #onEnd(): void {
    // `nc` closes its side after the word, and still reads the answer.
    if (this.#conversation.isWord) return
    if (this.#stream === undefined) this.#socket.destroy()
    else this.#stream.end()
  }

  /** A malformed or oversized frame ends only its own connection. */
  #guarded(work: () => void): void {
    try {
      work()
    } catch (error) {
      this.#warn(error)
      this.#socket.destroy()
    }
  }

  #warn(error: unknown): void {
    this.#logger.log('warn', 'the connection of a ZooKeeper client ends', { reason: messageOf(error) })
  }
}
