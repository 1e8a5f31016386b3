// The servers check their own files. These checksums find what another program, a bad copy or bad memory has changed. Earlier
// releases write none, and must still read every record. So a record without a checksum counts as intact.

import { crc32 } from 'node:zlib'
import { JoinedLines } from './joined-lines.ts'

/** `JSON.stringify` drops the space. So the outdated field does not count in a record that an earlier release has changed. */
const FIELD_START = Buffer.from('{"crc": "')
const DIGITS = 8
const COVERED_FROM = FIELD_START.length + DIGITS
const EMPTY_FIELD = `${FIELD_START.toString()}${'0'.repeat(DIGITS)}",`
const NO_REST = new Uint8Array(0)

const BITS = 32
/** Each bit takes one blank. */
export const BLANK_CHECKSUM_BYTES: number = BITS
const [SPACE, TAB] = [32, 9]

/**
 * Joins a JSON object that has fields and the bytes behind it. The object gets the checksum of all that as its first field.
 */
export function withChecksum(json: string, rest: Uint8Array | JoinedLines = NO_REST): Buffer {
  const start = EMPTY_FIELD + json.slice(1)
  const data = Buffer.allocUnsafe(
    Buffer.byteLength(start) + (rest instanceof JoinedLines ? rest.bytes : rest.length),
  )
  const at = data.write(start)
  if (rest instanceof JoinedLines) rest.writeTo(data, at)
  else data.set(rest, at)
  data.write(digitsOf(data), FIELD_START.length, 'latin1')
  return data
}

export function hasChecksum(data: Uint8Array): boolean {
  return FIELD_START.equals(data.subarray(0, FIELD_START.length))
}

/** Whether the result of `withChecksum` has changed. */
export function failsChecksum(data: Uint8Array | null): boolean {
  if (data === null || !hasChecksum(data)) return false
  return String.fromCharCode(...data.subarray(FIELD_START.length, COVERED_FROM)) !== digitsOf(data)
}

function digitsOf(data: Uint8Array): string {
  return crc32(data.subarray(COVERED_FROM)).toString(16).padStart(DIGITS, '0')
}

/** For JSON without a header. The checksum stands between two tokens, as spaces and tabs, which a JSON parser ignores. */
export function withBlankChecksum(before: string, after = ''): Buffer {
  const data = Buffer.allocUnsafe(Buffer.byteLength(before) + BITS + Buffer.byteLength(after))
  const at = data.write(before)
  data.write(after, at + BITS)
  const crc = crcAround(data, at)
  for (let bit = 0; bit < BITS; bit++) data[at + bit] = ((crc >>> bit) & 1) === 0 ? SPACE : TAB
  return data
}

export function isBlank(byte: number | undefined): boolean {
  return byte === SPACE || byte === TAB
}

/** Returns the data without the checksum that begins `at` this byte, or `undefined` if they have changed. */
export function withoutBlankChecksum(data: Uint8Array, at: number | undefined): Uint8Array | undefined {
  if (at === undefined) return data
  const crc = crcAround(data, at)
  for (let bit = 0; bit < BITS; bit++)
    if (data[at + bit] !== (((crc >>> bit) & 1) === 0 ? SPACE : TAB)) return undefined
  const before = data.subarray(0, at)
  return at + BITS === data.length ? before : Buffer.concat([before, data.subarray(at + BITS)])
}

function crcAround(data: Uint8Array, at: number): number {
  const crc = crc32(data.subarray(0, at))
  return at + BITS < data.length ? crc32(data.subarray(at + BITS), crc) : crc
}
