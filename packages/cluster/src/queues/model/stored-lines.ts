import { acceptFormat, isRecord, parseJson } from '@conclave/core'
import { failsChecksum, withChecksum } from '../../base/znodes/checksum.ts'
import { JoinedLines } from '../../base/znodes/joined-lines.ts'
import { CorruptQueueError } from './errors.ts'

/** The format version of the znodes below `queues`. See docs/reference/rules/formats.md. */
export const QUEUE_FORMAT = 3
const NEWLINE = 10

/** Each znode of the queues has a header of JSON in its first line. */
export function encodeHeader(header: object): string {
  return `${JSON.stringify({ format: QUEUE_FORMAT, ...header })}\n`
}

/** The header gets the checksum of the whole record. */
export function encodeBody(header: object, body?: Uint8Array | JoinedLines): Buffer {
  return withChecksum(encodeHeader(header), body)
}

export function encodeLines(header: object, lines: readonly string[]): Buffer {
  return encodeBody(header, new JoinedLines(lines))
}

/** Throws `NewerFormatError` and `CorruptQueueError`. */
export function splitHeader<Header>(data: Buffer | null, path: string): { header: Header; body: Buffer } {
  const end = data?.indexOf(NEWLINE) ?? -1
  const header = end < 0 ? undefined : acceptFormat(parseJson(data!.subarray(0, end)), QUEUE_FORMAT, path)
  if (!isRecord(header) || failsChecksum(data)) throw new CorruptQueueError(path)
  const { crc: _, ...fields } = header
  return { header: fields as Header, body: data!.subarray(end + 1) }
}

/** Throws like `splitHeader`. */
export function decodeLines<Header>(data: Buffer | null, path: string): { header: Header; lines: string[] } {
  const { header, body } = splitHeader<Header>(data, path)
  return { header, lines: body.toString().split('\n') }
}
