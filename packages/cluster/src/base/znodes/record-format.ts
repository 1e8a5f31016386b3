import { acceptFormat, isRecord, parseJson } from '@conclave/core'
import { failsChecksum, withChecksum } from './checksum.ts'

/**
 * The format versions of a cluster's records. docs/reference/rules/formats.md lists them. A record names the oldest version that
 * can represent it, so that older nodes keep working during an upgrade. A record without a version has version 1 or 2.
 */
export const RecordFormat = {
  plain: 2,
  richValues: 3,
  queues: 4,
  restoring: 5,
  protecting: 5,
  deadlines: 6,
} as const

const NEWEST_FORMAT = RecordFormat.deadlines

export function encodeRecord(record: object, format: number = RecordFormat.plain): Buffer {
  return withChecksum(JSON.stringify({ format, ...record }))
}

/** Returns `undefined` if the data are not JSON, or have changed. Throws `NewerFormatError`. */
export function decodeRecord(data: Uint8Array | null, path: string): unknown {
  const value = acceptFormat(parseJson(data), NEWEST_FORMAT, path)
  if (!isRecord(value)) return value
  const { crc: _, ...record } = value
  return failsChecksum(data) ? undefined : record
}
