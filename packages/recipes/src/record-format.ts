import { acceptFormat, parseJson } from '@conclave/core'

/**
 * The format version of the JSON that only Conclave's recipes read. docs/reference/rules/formats.md lists the versions. Znodes that
 * Apache Curator or kazoo read have their formats, and no version.
 */
const RECORD_FORMAT = 1

export function encodeRecord(record: object): string {
  return JSON.stringify({ format: RECORD_FORMAT, ...record })
}

/** Returns `undefined` if the data are not JSON. Throws `NewerFormatError`. */
export function decodeRecord(data: Uint8Array | null, path: string): unknown {
  return acceptFormat(parseJson(data), RECORD_FORMAT, path)
}
