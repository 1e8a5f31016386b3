import {
  ConnectRequest,
  ConnectResponse,
  ErrorCode,
  FrameDecoder,
  getData,
  JuteReader,
  JuteWriter,
  OpCode,
  ReplyHeader,
} from '@conclave/protocol'

const CONFIG_PATH = '/zookeeper/config'
const WORD_BYTES = 4
const NOTHING: Buffer = Buffer.alloc(0)

/** Decides which bytes of one connection pass between a ZooKeeper client and the hub. They may be split at any point. */
export class Conversation {
  readonly #requests = new FrameDecoder()
  readonly #replies = new FrameDecoder(2 ** 31 - 1)
  /** The unanswered reads of the ensemble's configuration. */
  readonly #configXids = new Set<number>()
  /** What has arrived of a four-letter word. Absent for a session. */
  #word: Buffer | undefined
  #isNew = true
  #handshake: ConnectRequest | undefined
  #isGreeted = false

  /** Whether the client has sent a whole four-letter word instead of a handshake. */
  get isWord(): boolean {
    return this.#word?.length === WORD_BYTES
  }

  /** The client's handshake, until the hub answers it. */
  get unansweredHandshake(): ConnectRequest | undefined {
    return this.#isGreeted ? undefined : this.#handshake
  }

  /** Returns the bytes for the hub. Throws `ProtocolError`. */
  fromClient(bytes: Buffer): Buffer {
    // The length of a frame begins with a zero.
    if (this.#isNew && bytes[0] !== 0) this.#word = NOTHING
    this.#isNew = false
    if (this.#word === undefined) return mapFrames(this.#requests, bytes, frame => this.#onRequest(frame))
    // The hub takes a word only in one piece, and without the newline of `echo`.
    if (this.isWord) return NOTHING
    this.#word = Buffer.concat([this.#word, bytes]).subarray(0, WORD_BYTES)
    return this.isWord ? this.#word : NOTHING
  }

  /** Returns the bytes for the client. Throws `ProtocolError`. */
  fromHub(bytes: Buffer): Buffer {
    return this.isWord ? bytes : mapFrames(this.#replies, bytes, frame => this.#onReply(frame))
  }

  #onRequest(frame: Buffer): Buffer {
    if (this.#handshake !== undefined) {
      const reader = new JuteReader(frame, 4, frame.length)
      const xid = reader.int32()
      if (reader.int32() === OpCode.getData && reader.string() === CONFIG_PATH) this.#configXids.add(xid)
    }
    this.#handshake ??= ConnectRequest.read(new JuteReader(frame, 4, frame.length))
    return frame
  }

  #onReply(frame: Buffer): Buffer {
    const isConfig = this.#isGreeted && this.#configXids.delete(frame.readInt32BE(4))
    this.#isGreeted = true
    return isConfig ? withoutClientAddresses(frame) : frame
  }
}

/** The reply that tells a client that its session has expired. */
export function expiryFor({ readOnly }: ConnectRequest): Buffer {
  const writer = new JuteWriter()
  writer.int32(0)
  ConnectResponse.write(writer, {
    protocolVersion: 0,
    timeoutMs: 0,
    sessionId: 0n,
    password: Buffer.alloc(16),
    readOnly: readOnly && false,
  })
  writer.patchInt32(0, writer.length - 4)
  return writer.detach()
}

/**
 * Removes the client addresses from the ensemble's configuration. Curator would replace its connect string
 * with them, and never return to this port.
 */
function withoutClientAddresses(reply: Buffer): Buffer {
  const reader = new JuteReader(reply, 4, reply.length)
  const header = ReplyHeader.read(reader)
  if (header.errorCode !== ErrorCode.ok) return reply
  const { data: original, stat } = getData.response.read(reader)
  if (original === null) return reply
  const data = Buffer.from(String(Buffer.from(original)).replaceAll(/;.*/g, ''))
  const writer = new JuteWriter()
  writer.int32(0)
  ReplyHeader.write(writer, header)
  getData.response.write(writer, { data, stat: { ...stat, dataLength: data.length } })
  writer.patchInt32(0, writer.length - 4)
  return writer.detach()
}

/** Each frame includes its length. */
function mapFrames(decoder: FrameDecoder, bytes: Buffer, map: (frame: Buffer) => Buffer): Buffer {
  const frames: Buffer[] = []
  decoder.push(bytes, (buffer, start, end) => void frames.push(map(buffer.subarray(start - 4, end))))
  return frames.length === 1 ? frames[0]! : Buffer.concat(frames)
}
