import { onNextTurn, type Connection, type ConnectionHandler, type Endpoint } from '@conclave/core'

const HIGH_WATER_BYTES = 1024 * 1024
/** Larger replies, and one of this many others, wait for the event loop. So a chain of reads starves no socket. */
const SMALL_REPLY_BYTES = 4 * 1024
const REPLIES_PER_TURN = 16
const RESOLVED = Promise.resolve()

/** One end of a connection inside this process. Bytes arrive after the present callback. */
export class MemoryPipe implements Connection {
  readonly other: MemoryPipe
  readonly remote: Endpoint = { host: '127.0.0.1', port: 0 }
  /** The server takes the writes of such a connection even when its memory is nearly full. */
  readonly isInProcess = true
  /** `write` copies its bytes. */
  readonly heldBytes = 0
  #handler: ConnectionHandler | undefined
  #unread: Buffer[] = []
  #unreadBytes = 0
  readonly #isClient: boolean
  #replies = 0
  #isPlanned = false
  #isPaused = false
  #isFull = false
  #isClosed = false

  /** Without `other`, this is the client's end. */
  constructor(other?: MemoryPipe) {
    this.#isClient = other === undefined
    this.other = other ?? new MemoryPipe(this)
  }

  start(handler: ConnectionHandler): void {
    this.#handler = handler
    queueMicrotask(() => this.#isClosed || handler.onConnect?.())
    this.#plan()
  }

  write(bytes: Uint8Array): boolean {
    const { other } = this
    if (this.#isClosed) return true
    other.#unread.push(Buffer.from(bytes))
    other.#unreadBytes += bytes.length
    other.#plan()
    this.#isFull ||= other.#unreadBytes >= HIGH_WATER_BYTES
    return !this.#isFull
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    if (this.#unread.length > 0) this.#plan()
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    this.#unread = []
    for (const end of [this, this.other]) {
      end.#isClosed = true
      end.#plan()
    }
  }

  #plan(): void {
    if (this.#isPlanned) return
    this.#isPlanned = true
    if (this.#isClient && (this.#replies++ % REPLIES_PER_TURN === 0 || this.#unreadBytes > SMALL_REPLY_BYTES))
      onNextTurn(this.#deliver)
    else void RESOLVED.then(this.#deliver)
  }

  readonly #deliver = (): void => {
    const [handler, { other }] = [this.#handler, this]
    this.#isPlanned = false
    if (handler === undefined) return
    while (this.#unread.length > 0 && !this.#isPaused) {
      const bytes = this.#unread.shift()!
      this.#unreadBytes -= bytes.length
      handler.onData(bytes)
    }
    if (this.#isClosed) {
      this.#handler = undefined
      handler.onClose()
    } else if (other.#isFull && this.#unread.length === 0) {
      other.#isFull = false
      other.#handler?.onDrain?.()
    }
  }
}
