import { createHash } from 'node:crypto'
import {
  AuthRequest,
  CreateRequest,
  CreateTtlRequest,
  JuteReader,
  JuteWriter,
  MultiRequest,
  OpCode,
  Permission,
  SetAclRequest,
  type Acl,
  type Codec,
} from '@conclave/protocol'

/** The size of a request's head: its length, its xid and its operation. */
const HEAD_BYTES = 12
/** Bounds the work for each access list. Further passwords are in no list. */
const MAX_IDS = 64

/**
 * In an access list, the scheme `auth` stands for all identities of its connection. Every connection of a relay has the hub's login,
 * so `CREATOR_ALL_ACL` would admit every application. This class puts the client's own passwords in the place of that scheme.
 */
export class CreatorAcls {
  readonly #ids = new Set<string>()

  /** Takes each request of one connection, with its length. Throws `ProtocolError`. */
  rewrite(frame: Buffer): Buffer {
    const opCode = frame.readInt32BE(HEAD_BYTES - 4)
    if (opCode === OpCode.auth) this.#onAuth(AuthRequest.read(bodyOf(frame)))
    if (this.#ids.size === 0) return frame
    switch (opCode) {
      case OpCode.create:
      case OpCode.create2:
      case OpCode.createContainer:
        return changed(frame, CreateRequest, request => this.#explicit(request))
      case OpCode.createTtl:
        return changed(frame, CreateTtlRequest, request => this.#explicit(request))
      case OpCode.setAcl:
        return changed(frame, SetAclRequest, request => this.#explicit(request))
      case OpCode.multi:
        return changed(frame, MultiRequest, ({ ops }) => ({
          ops: ops.map(op => ('acl' in op ? this.#explicit(op) : op)),
        }))
      default:
        return frame
    }
  }

  #onAuth({ scheme, auth }: AuthRequest): void {
    if (scheme !== 'digest' || auth === null || this.#ids.size === MAX_IDS) return
    const user = Buffer.from(auth).toString().split(':', 1)[0]
    this.#ids.add(`${user}:${createHash('sha1').update(auth).digest('base64')}`)
  }

  #explicit<Request extends { readonly path: string; readonly acl: readonly Acl[] | null }>(
    request: Request,
  ): Request {
    // The hub's own leader must read what agents write there.
    if (request.path.startsWith('/conclave/')) return request
    // A repeated entry would multiply the list.
    const entries = new Map(
      request.acl?.map((entry, at) => [
        entry.scheme === 'auth' ? `auth ${entry.perms & Permission.all}` : at,
        entry,
      ]),
    )
    const acl = [...entries.values()].flatMap(entry =>
      entry.scheme === 'auth' ? [...this.#ids].map(id => ({ ...entry, scheme: 'digest', id })) : entry,
    )
    return { ...request, acl }
  }
}

function bodyOf(frame: Buffer): JuteReader {
  return new JuteReader(frame, HEAD_BYTES, frame.length)
}

function changed<Request>(
  frame: Buffer,
  codec: Codec<Request>,
  change: (request: Request) => Request,
): Buffer {
  const writer = new JuteWriter()
  for (const field of [0, frame.readInt32BE(4), frame.readInt32BE(8)]) writer.int32(field)
  codec.write(writer, change(codec.read(bodyOf(frame))))
  writer.patchInt32(0, writer.length - 4)
  return writer.detach()
}
