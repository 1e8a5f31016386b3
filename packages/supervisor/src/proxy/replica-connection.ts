import { Socket, type SocketConstructorOpts } from 'node:net'
import type { Endpoint } from '@conclave/core'
import { ResponseParser } from './response-parser.ts'
import { MAX_INPUT_BYTES } from './scanner.ts'

/** All connections of the thread read into this buffer, so a read allocates nothing. */
const readBuffer = Buffer.allocUnsafeSlow(MAX_INPUT_BYTES)

export interface ConnectionUser {
  /** The next read overwrites `bytes`. */
  onData(bytes: Buffer): void
  onClose(error: NodeJS.ErrnoException | undefined): void
}

type WriteCallback = (error?: Error | null) => void

/**
 * A replica may refuse an upload and close its connection. The next write then fails, and a plain socket would destroy
 * itself with the unread refusal. This socket only notes the error, and lets the read side report the end.
 */
class TolerantSocket extends Socket {
  writeError: Error | undefined

  override _write(chunk: unknown, encoding: BufferEncoding, done: WriteCallback): void {
    super._write(chunk, encoding, error => this.#onWritten(error, done))
  }

  override _writev(chunks: { chunk: unknown; encoding: BufferEncoding }[], done: WriteCallback): void {
    super._writev!(chunks, error => this.#onWritten(error, done))
  }

  #onWritten(error: Error | null | undefined, done: WriteCallback): void {
    this.writeError ??= error ?? undefined
    done()
  }
}

/** A connection to a replica. It serves one user at a time, and closes if bytes arrive while it has no user. */
export class ReplicaConnection {
  readonly parser = new ResponseParser()
  user: ConnectionUser | undefined
  /** When the connection has entered the pool last. It is `undefined` during the first request. */
  idleSinceMs: number | undefined
  readonly #socket: TolerantSocket
  #hasConnected = false

  constructor({ host, port }: Endpoint) {
    let failure: Error | undefined
    const onread = { buffer: readBuffer, callback: (length: number) => this.#onRead(length) }
    const socket = new TolerantSocket({ noDelay: true, onread } as SocketConstructorOpts)
    this.#socket = socket
      .on('connect', () => (this.#hasConnected = true))
      .on('error', error => (failure = error))
      .on('end', () => socket.destroy())
      .once('close', () => {
        this.user?.onClose(failure ?? socket.writeError)
        this.parser.free()
      })
      .connect({ host, port })
  }

  get socket(): Socket {
    return this.#socket
  }

  /** Until then, the replica cannot have seen a request. */
  get hasConnected(): boolean {
    return this.#hasConnected
  }

  get isBroken(): boolean {
    return this.#socket.destroyed || this.#socket.writeError !== undefined
  }

  /** The user gets no further calls. */
  destroy(): void {
    this.user = undefined
    this.#socket.destroy()
  }

  #onRead(length: number): void {
    if (this.user === undefined) this.destroy()
    else this.user.onData(readBuffer.subarray(0, length))
  }
}
