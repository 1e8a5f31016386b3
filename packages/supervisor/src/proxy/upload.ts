import type { IncomingMessage } from 'node:http'
import { Socket } from 'node:net'
import { hasBody, isChunked } from './headers.ts'

/** Streams the head and the body of a request to a replica, with back-pressure. */
export class Upload {
  readonly #request: IncomingMessage
  readonly #replica: Socket
  readonly #isChunked: boolean
  readonly #onSent: () => void

  /** `onSent` runs when the kernel has taken the last byte. */
  constructor(request: IncomingMessage, replica: Socket, onSent: () => void) {
    this.#request = request
    this.#replica = replica
    this.#isChunked = isChunked(request)
    this.#onSent = onSent
  }

  start(head: string): void {
    const replica = this.#replica
    // The head shares one write with the part of the body that has arrived in this turn of the event loop.
    replica.cork()
    setImmediate(() => replica.uncork())
    replica.on('drain', this.#resume).write(head, 'latin1')
    this.#request.on('data', this.#onData).on('end', this.#onEnd)
  }

  /** Discards the rest of the body, which would otherwise block the client's connection. */
  stop(): void {
    this.#replica.off('drain', this.#resume)
    this.#request.off('data', this.#onData).off('end', this.#onEnd).resume()
  }

  readonly #resume = (): void => void this.#request.resume()

  readonly #onData = (bytes: Buffer): void => {
    const replica = this.#replica
    if (this.#isChunked) {
      replica.cork()
      replica.write(`${bytes.length.toString(16)}\r\n`, 'latin1')
      replica.write(bytes)
      replica.write('\r\n', 'latin1')
      replica.uncork()
    } else replica.write(bytes)
    if (replica.writableNeedDrain) this.#request.pause()
  }

  readonly #onEnd = (): void => {
    this.#replica.write(this.#isChunked ? '0\r\n\r\n' : '', 'latin1', this.#onSent)
  }
}

/**
 * After a connection's last response, Node.js calls `destroySoon`. During an upload, that would reset the connection, and
 * the client could lose the response. So this closes only the sending side until the upload ends (RFC 9112, section 9.6).
 */
export function lingerDuringUpload(request: IncomingMessage): void {
  if (request.complete || !hasBody(request)) return
  const { socket } = request
  socket.destroySoon = () => void socket.end()
  request.once('end', () => {
    socket.destroySoon = Socket.prototype.destroySoon
    if (socket.writableEnded) socket.destroySoon()
  })
}
