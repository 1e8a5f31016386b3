import type { Connection, ConnectionHandler, Endpoint } from '@conclave/core'
import { ProtocolError } from '@conclave/protocol'
import type { HubRefusal } from './handshake.ts'

/** A stream may have this many unread bytes in flight. So a large value delays other streams only by that much. */
export const WINDOW_BYTES = 256 * 1024
export const CHUNK_BYTES = 64 * 1024
const RESOLVED = Promise.resolve()

/** The latest time for a frame to leave. An earlier write takes it along. `lazily` allows some seconds. */
export type Urgency = 'now' | 'microtask' | 'turn' | 'lazily'

/** What a stream needs from its tunnel. */
export interface StreamCarrier {
  readonly localAddress: string | undefined
  /** With `isSoon`, the bytes may wait for a microtask. */
  sendData(bytes: Uint8Array, isLazy: boolean, isSoon?: boolean): void
  sendCredit(bytes: number): void
  sendClose(refusal: HubRefusal | undefined, urgency?: Urgency): void
}

/** One of the byte streams of a tunnel. It has back-pressure of its own. @internal */
export class TunnelStream implements Connection {
  /** The other end of the tunnel. */
  readonly remote: Endpoint
  readonly isSecure = true
  /** The bytes that wait for credit, or for `resume`. */
  queuedBytes = 0
  readonly #onGone: (() => void) | undefined
  #unsent: Uint8Array[] = []
  #unread: Buffer[] = []
  #carrier: StreamCarrier | undefined
  #handler: ConnectionHandler | undefined
  #credit = 0
  #peerCredit = WINDOW_BYTES
  #readBytes = 0
  #isPaused = false
  #isEnding = false
  #closed: { readonly error: Error | undefined } | undefined

  constructor(remote: Endpoint, onGone?: () => void) {
    this.remote = remote
    this.#onGone = onGone
  }

  get localAddress(): string | undefined {
    return this.#carrier?.localAddress
  }

  /** Whether either side has closed the stream. */
  get isClosed(): boolean {
    return this.#closed !== undefined
  }

  /** The tunnel copies what it sends. */
  get heldBytes(): number | undefined {
    return this.#unsent.length === 0 ? 0 : undefined
  }

  start(handler: ConnectionHandler): void {
    this.#handler = handler
    this.#deliverSoon()
  }

  write(bytes: Uint8Array): boolean {
    return this.#write(bytes, 'now')
  }

  writeSoon(bytes: Uint8Array): boolean {
    return this.#write(bytes, 'microtask')
  }

  writeLazily(bytes: Uint8Array): void {
    this.#write(bytes, 'lazily')
  }

  pause(): void {
    this.#isPaused = true
  }

  /** Ends a pause. */
  resume(): void {
    if (this.#isPaused) this.#deliverSoon()
    this.#isPaused = false
  }

  end(): void {
    this.#isEnding = true
    if (this.#unsent.length === 0) this.destroy()
  }

  /** The other side gets the refusal as the error of its stream. */
  destroy(refusal?: HubRefusal): void {
    if (this.#closed === undefined) this.#carrier?.sendClose(refusal)
    this.abort(undefined)
  }

  destroyLazily(): void {
    if (this.#closed === undefined) this.#carrier?.sendClose(undefined, 'turn')
    this.abort(undefined)
  }

  /** For the tunnel: the stream may begin to send. */
  bind(carrier: StreamCarrier): void {
    this.#carrier = carrier
    this.#handler?.onConnect?.()
    this.onCredit(WINDOW_BYTES)
  }

  /** For the tunnel. Throws `ProtocolError`. */
  onData(bytes: Buffer): void {
    this.#peerCredit -= bytes.length
    if (this.#peerCredit < 0 || bytes.length === 0) throw new ProtocolError('a stream has ignored its credit')
    this.#unread.push(bytes)
    this.queuedBytes += bytes.length
    this.#deliver()
  }

  /** For the tunnel: the other side has read so many more bytes. */
  onCredit(bytes: number): void {
    this.#credit += bytes
    if (this.#unsent.length === 0 || !this.#send()) return
    if (this.#isEnding) this.destroy()
    else this.#handler?.onDrain?.()
  }

  /** For the tunnel. The handler still gets what has arrived. */
  onClose(error: Error | undefined): void {
    const wasOpen = this.#closed === undefined
    this.#closed ??= { error }
    if (this.#handler !== undefined) this.#deliverSoon()
    if (!wasOpen) return
    this.#unsent = []
    this.#onGone?.()
  }

  /** Like `onClose`, but it drops what has arrived. */
  abort(error: Error | undefined): void {
    this.#unread = []
    this.onClose(error)
  }

  #write(bytes: Uint8Array, urgency: Urgency): boolean {
    if (this.#closed !== undefined || this.#isEnding) return true
    this.#unsent.push(bytes)
    this.queuedBytes += bytes.length
    return this.#send(urgency)
  }

  /** Returns whether everything is sent. */
  #send(urgency: Urgency = 'now'): boolean {
    while (this.#credit > 0 && this.#unsent.length > 0) {
      const first = this.#unsent[0]!
      const size = Math.min(first.length, this.#credit)
      if (size === first.length) this.#unsent.shift()
      else this.#unsent[0] = first.subarray(size)
      this.#credit -= size
      this.queuedBytes -= size
      if (size > 0)
        this.#carrier!.sendData(
          size === first.length ? first : first.subarray(0, size),
          urgency === 'lazily',
          urgency === 'microtask',
        )
    }
    return this.#unsent.length === 0
  }

  /** `queueMicrotask` costs far more than a promise. */
  #deliverSoon(): void {
    if (this.#unread.length > 0 || this.#closed !== undefined) void RESOLVED.then(() => this.#deliver())
  }

  #deliver(): void {
    const handler = this.#handler
    if (handler === undefined) return
    while (this.#unread.length > 0 && !this.#isPaused) {
      const bytes = this.#unread.shift()!
      this.queuedBytes -= bytes.length
      this.#readBytes += bytes.length
      handler.onData(bytes)
    }
    if (this.#closed !== undefined) {
      if (this.#unread.length > 0) return
      this.#handler = undefined
      handler.onClose(this.#closed.error)
    } else if (this.#readBytes >= WINDOW_BYTES / 2) {
      this.#carrier!.sendCredit(this.#readBytes)
      this.#peerCredit += this.#readBytes
      this.#readBytes = 0
    }
  }
}
