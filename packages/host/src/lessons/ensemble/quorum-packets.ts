/** A message between the leader and a follower: ZooKeeper's record `QuorumPacket`. */
export interface QuorumPacket {
  /** One of the constants in Apache ZooKeeper's `Leader.java`. */
  readonly type: number
  readonly zxid: bigint
  readonly data: Buffer
}

export const PacketType = { request: 1, proposal: 2, ack: 3, commit: 4, snapshot: 15 } as const

/** A snapshot has no length. The leader sends this text after it. */
const END_OF_SNAPSHOT = 'BenWasHere'

/** The type and the zxid. */
const HEAD_BYTES = 12

/** Splits one direction of the connection between a follower and its leader into packets. */
export class QuorumPackets {
  #rest: Buffer = Buffer.alloc(0)
  #isInSnapshot = false

  /** Returns the packets that these bytes complete. */
  take(bytes: Buffer): QuorumPacket[] {
    this.#rest = Buffer.concat([this.#rest, bytes])
    const packets: QuorumPacket[] = []
    for (let packet = this.#next(); packet !== undefined; packet = this.#next()) packets.push(packet)
    return packets
  }

  #next(): QuorumPacket | undefined {
    if (this.#isInSnapshot) {
      const at = this.#rest.indexOf(END_OF_SNAPSHOT)
      if (at < 0) return undefined
      this.#rest = this.#rest.subarray(at + END_OF_SNAPSHOT.length)
      this.#isInSnapshot = false
    }
    const rest = this.#rest
    const dataEnd = endOfField(rest, HEAD_BYTES)
    if (dataEnd + 4 > rest.length) return undefined
    // A list of identities follows, each with a scheme and an id.
    let end = dataEnd + 4
    for (let texts = 2 * rest.readInt32BE(dataEnd); texts > 0 && end <= rest.length; texts--)
      end = endOfField(rest, end)
    if (end > rest.length) return undefined
    this.#rest = rest.subarray(end)
    const type = rest.readInt32BE(0)
    this.#isInSnapshot = type === PacketType.snapshot
    return { type, zxid: rest.readBigInt64BE(4), data: rest.subarray(HEAD_BYTES + 4, dataEnd) }
  }
}

/** A field begins with its length, which is -1 for `null`. Returns `Infinity` if the length has not arrived. */
function endOfField(bytes: Buffer, offset: number): number {
  return offset + 4 > bytes.length ? Infinity : offset + 4 + Math.max(0, bytes.readInt32BE(offset))
}
