// A page in the store has a header of 8 bytes: `CQO`, a byte for the encoding, and a CRC-32. The checksum covers the object's name, the
// encoding and the body, so an object under another name counts as damaged.

import { promisify } from 'node:util'
import { crc32, deflateRaw, deflateRawSync, inflateRaw, inflateRawSync } from 'node:zlib'

const MAGIC = 'CQO'
const HEADER_BYTES = 8
const Encoding = { plain: 0, deflated: 1 } as const

/** Data up to this size are compressed on the calling thread, because a round trip to the thread pool would cost more. */
const INLINE_BYTES = 64 * 1024
const SAMPLE_BYTES = 8 * 1024
/**
 * A page stays uncompressed unless a sample shrinks to this share. Random text in base64 reaches only 75 %, and in
 * hexadecimal 55 %.
 */
const MAX_RATIO = 0.5
const FASTEST = { level: 1 }

export async function encodeObject(name: string, data: Uint8Array): Promise<Buffer> {
  const deflated = await deflateIfWorthwhile(data)
  const frame = Buffer.concat([Buffer.alloc(HEADER_BYTES), deflated ?? data])
  frame.write(MAGIC, 'latin1')
  frame[MAGIC.length] = deflated === undefined ? Encoding.plain : Encoding.deflated
  frame.writeUInt32BE(checksumOf(name, frame), 4)
  return frame
}

/** Resolves to `undefined` if the object is damaged. */
export async function decodeObject(name: string, bytes: Uint8Array): Promise<Buffer | undefined> {
  const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  if (frame.length < HEADER_BYTES || frame.readUInt32BE(4) !== checksumOf(name, frame)) return undefined
  const body = frame.subarray(HEADER_BYTES)
  if (frame[MAGIC.length] === Encoding.plain) return body
  return body.length < INLINE_BYTES ? inflateRawSync(body) : promisify(inflateRaw)(body)
}

async function deflateIfWorthwhile(data: Uint8Array): Promise<Buffer | undefined> {
  // The sample comes from the middle, because a page may begin with a table that compresses better than its inputs.
  const start = Math.max(0, (data.length - SAMPLE_BYTES) >> 1)
  const sample = data.subarray(start, start + SAMPLE_BYTES)
  if (deflateRawSync(sample, FASTEST).length > sample.length * MAX_RATIO) return undefined
  return data.length < INLINE_BYTES ? deflateRawSync(data, FASTEST) : promisify(deflateRaw)(data, FASTEST)
}

function checksumOf(name: string, frame: Buffer): number {
  return crc32(frame.subarray(HEADER_BYTES), crc32(frame.subarray(0, 4), crc32(name)))
}
