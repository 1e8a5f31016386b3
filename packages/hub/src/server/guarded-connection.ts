import type { HubRefusal, TunnelStream } from '@conclave/client'
import type { Connection, ConnectionHandler, Endpoint } from '@conclave/core'
import { ConnectResponse, ErrorCode, FrameDecoder, JuteReader, OpCode, SpecialXid } from '@conclave/protocol'
import { refusalOf, REPLY_HEAD_BYTES, syncRequest } from './frames.ts'
import { OwnZnodes } from './own-znodes.ts'
import { actsOf, type PathAct } from './request-acts.ts'
import { superuserRequest } from './superuser.ts'

/** These name no client, session or path. */
const PUBLIC_WORDS = ['ruok', 'isro', 'srvr', 'mntr', 'conf']
/** An event has its type and its state before its path. */
const EVENT_PATH_AT = REPLY_HEAD_BYTES + 8

export interface ZnodeGuard {
  readonly isOperator: boolean
  allows(act: PathAct): boolean
  /** Whether only the session that has created this znode may write to it. */
  needsOwner(path: string): boolean
  onAllowed(acts: readonly PathAct[]): void
}

/**
 * An application's connection to the server, without the znodes that its secret may not use. Access lists cannot do this, because
 * other programs must still open the folder. A refused request gets `NO_AUTH`.
 */
export class GuardedConnection implements Connection {
  readonly isSecure = true
  readonly heldBytes = 0
  readonly remote: Endpoint
  readonly #stream: TunnelStream
  readonly #explain: () => HubRefusal | undefined
  readonly #guard: ZnodeGuard
  readonly #requests = new FrameDecoder()
  readonly #replies = new FrameDecoder(2 ** 31 - 1)
  /** Error codes by xid. */
  readonly #refusals = new Map<number, number>()
  #phase: 'new' | 'word' | 'handshake' | 'requests' = 'new'
  /** Absent until the server has named the session. */
  #own: OwnZnodes | undefined
  /** The request that makes an operator the superuser, until its reply. */
  #promotion: Buffer | undefined

  /** `explain` says why the server ends connections, which ZooKeeper's protocol cannot. */
  constructor(
    stream: TunnelStream,
    guard: ZnodeGuard,
    explain: () => HubRefusal | undefined,
    superPassword?: string,
  ) {
    if (guard.isOperator && superPassword !== undefined) this.#promotion = superuserRequest(superPassword)
    this.#explain = explain
    this.remote = stream.remote
    this.#stream = stream
    this.#guard = guard
  }

  start(handler: ConnectionHandler): void {
    this.#stream.start({
      onData: bytes => {
        const allowed = this.#allowed(bytes)
        if (allowed === undefined) this.destroy()
        else if (allowed.length > 0) handler.onData(allowed)
      },
      onDrain: () => handler.onDrain?.(),
      onClose: error => handler.onClose(error),
    })
  }

  write({ buffer, byteOffset, length }: Uint8Array): boolean {
    const bytes = Buffer.from(buffer, byteOffset, length)
    return this.#stream.write(
      this.#phase === 'word'
        ? Buffer.from(bytes)
        : mapFrames(this.#replies, bytes, frame => this.#onReply(frame)),
    )
  }

  pause(): void {
    this.#stream.pause()
  }

  resume(): void {
    this.#stream.resume()
  }

  end(): void {
    this.#stream.end()
  }

  destroy(): void {
    this.#stream.destroy(this.#explain())
  }

  /** Returns `undefined` if the connection must end. */
  #allowed(bytes: Buffer): Buffer | undefined {
    if (this.#phase === 'word') return undefined
    // The length of a frame begins with a zero.
    if (this.#phase === 'new') this.#phase = bytes[0] === 0 ? 'handshake' : 'word'
    if (this.#phase === 'word')
      return this.#guard.isOperator || PUBLIC_WORDS.includes(bytes.toString()) ? bytes : undefined
    try {
      return mapFrames(this.#requests, bytes, frame => this.#onRequest(frame))
    } catch {
      return undefined
    }
  }

  #onRequest(frame: Buffer): Buffer {
    if (this.#phase === 'handshake') {
      this.#phase = 'requests'
      return this.#promotion === undefined ? frame : Buffer.concat([frame, this.#promotion])
    }
    const reader = new JuteReader(frame, 4, frame.length)
    const xid = reader.int32()
    const opCode = reader.int32()
    const acts = actsOf(opCode, reader)
    if (!(acts?.every(act => this.#guard.allows(act)) ?? this.#guard.isOperator))
      return this.#refuse(xid, ErrorCode.noAuth)
    const owned = (acts ?? []).filter(([, path]) => this.#guard.needsOwner(path))
    // After this error, the agents of all releases read the znode again, and wait for an earlier session to end.
    if (owned.some(([act, path]) => act === 'write' && this.#own?.takeProof(path) !== true))
      return this.#refuse(xid, ErrorCode.badVersion)
    this.#guard.onAllowed(acts ?? [])
    const [, path] = owned[0] ?? []
    return opCode === OpCode.exists && path !== undefined ? (this.#own?.ask(frame, path) ?? frame) : frame
  }

  #refuse(xid: number, errorCode: number): Buffer {
    this.#refusals.set(xid, errorCode)
    return syncRequest(xid)
  }

  #onReply(frame: Buffer): Buffer | undefined {
    if (this.#own === undefined) {
      this.#own = new OwnZnodes(ConnectResponse.read(new JuteReader(frame, 4)).sessionId)
      return frame
    }
    const xid = frame.readInt32BE(4)
    if (xid === SpecialXid.auth && this.#promotion !== undefined) return (this.#promotion = undefined)
    const answer = this.#own.onReply(frame)
    if (answer !== undefined) return answer
    const errorCode = this.#refusals.get(xid)
    if (this.#refusals.delete(xid)) return refusalOf(frame, errorCode!)
    // A client may give a request the xid of events.
    if (xid !== SpecialXid.notification || frame.length < 8 + EVENT_PATH_AT) return frame
    return this.#guard.allows(['read', frame.toString('utf8', 8 + EVENT_PATH_AT)]) ? frame : undefined
  }
}

/** Each frame includes its length. Returns a copy. */
function mapFrames(decoder: FrameDecoder, bytes: Buffer, map: (frame: Buffer) => Buffer | undefined): Buffer {
  const frames: Buffer[] = []
  decoder.push(bytes, (buffer, start, end) => {
    const frame = map(buffer.subarray(start - 4, end))
    if (frame !== undefined) frames.push(frame)
  })
  return Buffer.concat(frames)
}
