import { randomInt } from 'node:crypto'
import { ErrorCode, JuteReader, StatResponse } from '@conclave/protocol'
import { REPLY_HEAD_BYTES } from './frames.ts'

/**
 * The range of the secret xids. No client uses it: clients count up from 1, and the special xids are just
 * below 0.
 */
const SECRET_XIDS = [-(2 ** 31), -(2 ** 8)] as const

/**
 * Learns from the replies to `exists` which ephemeral znodes belong to the session of one connection. Each such reply permits one
 * write. An agent calls `exists` before each write, so the hub needs no request of its own.
 */
export class OwnZnodes {
  readonly #sessionId: bigint
  readonly #asked = new Map<number, { readonly xid: number; readonly path: string }>()
  readonly #proven = new Set<string>()

  constructor(sessionId: bigint) {
    this.#sessionId = sessionId
  }

  /** Returns the request with a secret xid. A client may repeat its xids, so the reply for another path could pass for this one. */
  ask(request: Buffer, path: string): Buffer {
    let secret: number
    do secret = randomInt(...SECRET_XIDS)
    while (this.#asked.has(secret))
    this.#asked.set(secret, { xid: request.readInt32BE(4), path })
    return withXid(request, secret)
  }

  /** Returns the reply with the client's xid, or `undefined` if it does not answer `ask`. */
  onReply(reply: Buffer): Buffer | undefined {
    const secret = reply.readInt32BE(4)
    const asked = this.#asked.get(secret)
    if (asked === undefined) return undefined
    this.#asked.delete(secret)
    const isOwn =
      reply.readInt32BE(REPLY_HEAD_BYTES) === ErrorCode.ok &&
      StatResponse.read(new JuteReader(reply, 4 + REPLY_HEAD_BYTES)).stat.ephemeralOwner === this.#sessionId
    if (isOwn) this.#proven.add(asked.path)
    else this.#proven.delete(asked.path)
    return withXid(reply, asked.xid)
  }

  /** Uses up the proof for this path. Returns `false` if there is none. */
  takeProof(path: string): boolean {
    return this.#proven.delete(path)
  }
}

function withXid(frame: Buffer, xid: number): Buffer {
  const copy = Buffer.from(frame)
  copy.writeInt32BE(xid, 4)
  return copy
}
