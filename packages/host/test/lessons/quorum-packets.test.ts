import { expect, test } from 'vitest'
import { PacketType, QuorumPackets } from '../../src/lessons/ensemble/quorum-packets.ts'

function int(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}

const field = (text: string | null) =>
  text === null ? int(-1) : Buffer.concat([int(text.length), Buffer.from(text)])

function packet(type: number, zxid: number, data: string | null, identities?: string[][]): Buffer {
  const list = [int(identities?.length ?? -1), ...(identities ?? []).flat().map(field)]
  return Buffer.concat([int(type), int(0), int(zxid), field(data), ...list])
}

const STREAM = Buffer.concat([
  packet(PacketType.snapshot, 1, null),
  Buffer.from('the bytes of a snapshot'),
  field('BenWasHere'),
  packet(PacketType.request, 0, 'write', [['ip', '127.0.0.1']]),
  packet(PacketType.commit, 2, null),
])

test.each([1, 7, STREAM.length])(
  'quorum packets - a stream in pieces of %i bytes gives the same packets',
  size => {
    const packets = new QuorumPackets()
    const found = []
    for (let at = 0; at < STREAM.length; at += size)
      found.push(...packets.take(STREAM.subarray(at, at + size)))
    expect(found.map(({ type, zxid, data }) => [type, zxid, data.toString()])).toEqual([
      [PacketType.snapshot, 1n, ''],
      [PacketType.request, 0n, 'write'],
      [PacketType.commit, 2n, ''],
    ])
  },
)
