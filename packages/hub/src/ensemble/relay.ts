import { randomUUID } from 'node:crypto'
import type { SaslCredentials } from '@conclave/client'
import type { Connection } from '@conclave/core'
import { ErrorCode, FrameDecoder, SpecialXid } from '@conclave/protocol'
import { refusalOf, syncRequest } from '../server/frames.ts'
import type { CreatorAcls } from './creator-acls.ts'
import { logIn } from './login.ts'
import { FILLER_XID, fillersAfter, maskPassword } from './relay-rules.ts'

/** Apache buffers replies without a limit. Each can have 1 MB. */
const MAX_IN_FLIGHT = 64

export interface RelayOptions {
  /** Absent if the passwords stay as they are. */
  readonly sessionKey: string | undefined
  readonly login: SaslCredentials | undefined
  /** Absent if the access lists stay as they are. */
  readonly acls: CreatorAcls | undefined
  readonly fits: (request: Buffer) => boolean
  readonly onClose: () => void
}

/** Passes one client's connection on to Apache ZooKeeper, under the rules of `relay-rules.ts`. */
export class Relay {
  readonly #client: Connection
  readonly #options: RelayOptions
  readonly #requests = new FrameDecoder()
  readonly #replies = new FrameDecoder(2 ** 31 - 1)
  readonly #waiting: Buffer[] = []
  readonly #refusedXids = new Set<number>()
  #server: Connection | undefined
  /** A four-letter word has no frames. */
  #isWord: boolean | undefined
  #phase: 'new' | 'handshake' | 'requests' | 'closed' = 'new'
  #login: ReturnType<typeof logIn> | undefined
  #inFlight = 0
  #isClientSlow = false

  constructor(client: Connection, options: RelayOptions) {
    this.#client = client
    this.#options = options
    client.start({
      onData: bytes => this.#guarded(() => this.#onRequests(bytes)),
      onDrain: () => {
        this.#isClientSlow = false
        this.#guarded(() => this.#send())
      },
      onClose: () => this.destroy(),
    })
  }

  /** Until this call, the client waits for the answer to its handshake. */
  join(server: Connection): void {
    this.#server = server
    server.start({
      onData: bytes => this.#guarded(() => this.#onReplies(bytes)),
      onClose: () => this.#client.end(),
    })
    this.#guarded(() => this.#send())
  }

  destroy(): void {
    this.#phase = 'closed'
    this.#client.destroy()
    this.#server?.destroy()
    this.#options.onClose()
  }

  /** Malformed bytes end only their own connection. */
  #guarded(work: () => void): void {
    try {
      if (this.#phase !== 'closed') work()
    } catch {
      this.destroy()
    }
  }

  #onRequests(bytes: Buffer): void {
    // The length of a frame begins with a zero.
    if ((this.#isWord ??= bytes[0] !== 0)) this.#waiting.push(bytes)
    else
      this.#requests.push(
        bytes,
        (buffer, start, end) => void this.#waiting.push(buffer.subarray(start - 4, end)),
      )
    this.#send()
  }

  #send(): void {
    const frames: Buffer[] = []
    const isOpen = (): boolean =>
      this.#server !== undefined && !this.#isClientSlow && this.#phase !== 'handshake'
    while (isOpen() && this.#waiting.length > 0 && this.#inFlight + frames.length < MAX_IN_FLIGHT)
      frames.push(...this.#framesFor(this.#waiting.shift()!))
    this.#inFlight += frames.length
    if (frames.length > 0) this.#server!.write(frames.length === 1 ? frames[0]! : Buffer.concat(frames))
    if (this.#waiting.length > 1) this.#client.pause()
    else this.#client.resume()
  }

  #framesFor(request: Buffer): readonly Buffer[] {
    if (this.#isWord === true) return [request]
    if (this.#phase === 'new') {
      this.#phase = 'handshake'
      return [this.#masked(request, 'request')]
    }
    if (this.#options.fits(request))
      return [this.#options.acls?.rewrite(request) ?? request, ...fillersAfter(request)]
    const xid = request.readInt32BE(4)
    this.#refusedXids.add(xid)
    return [syncRequest(xid)]
  }

  #onReplies(bytes: Buffer): void {
    if (this.#isWord === true) return void this.#client.write(bytes)
    const frames: Buffer[] = []
    this.#replies.push(bytes, (buffer, start, end) => {
      const frame = this.#onReply(buffer.subarray(start - 4, end))
      if (frame !== undefined) frames.push(frame)
    })
    if (frames.length > 0 && !this.#client.write(Buffer.concat(frames))) this.#isClientSlow = true
    this.#send()
  }

  #onReply(reply: Buffer): Buffer | undefined {
    if (this.#phase === 'handshake') return this.#onLoginReply(reply)
    const xid = reply.readInt32BE(4)
    if (xid !== SpecialXid.notification) this.#inFlight--
    if (xid === FILLER_XID) return undefined
    return this.#refusedXids.delete(xid) ? refusalOf(reply, ErrorCode.quotaExceeded) : reply
  }

  #onLoginReply(reply: Buffer): Buffer | undefined {
    const { done, value } = (this.#login ??= logIn(reply, this.#options.login, randomUUID())).next(reply)
    if (done !== true) return void this.#server!.write(value)
    this.#phase = 'requests'
    this.#inFlight--
    return this.#masked(value, 'reply')
  }

  #masked(handshake: Buffer, kind: 'request' | 'reply'): Buffer {
    const { sessionKey } = this.#options
    return sessionKey === undefined ? handshake : maskPassword(handshake, kind, sessionKey)
  }
}
