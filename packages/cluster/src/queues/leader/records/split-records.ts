import { encodeHeader, splitHeader } from '../../model/stored-lines.ts'

const PART_BYTES = 512 * 1024
/** Readers recognize a stub by its first bytes, so this version never changes. */
const STUB_FORMAT = 2
const STUB_START = Buffer.from(`{"format":${STUB_FORMAT},"split":`)

/** A znode among the pages. */
export interface Part {
  readonly name: string
  readonly data: Buffer
}

/**
 * Splits a page or a commit that is too large for one znode. The stub takes the place of the record, and
 * lists its parts. `owner` tells how long the parts stay, and `nonce` keeps them apart from the parts that a
 * dead leader has left.
 */
export function splitRecord(data: Buffer, owner: string, nonce: string): { stub: Buffer; parts: Part[] } {
  const parts: Part[] = []
  for (let at = 0; at < data.length; at += PART_BYTES)
    parts.push({ name: `${owner}.${nonce}-${parts.length}`, data: data.subarray(at, at + PART_BYTES) })
  const split = parts.map(({ name }) => name)
  return { stub: Buffer.from(encodeHeader({ format: STUB_FORMAT, split })), parts }
}

/** Returns the names of a stub's parts, or `undefined` for a whole record. Throws `CorruptQueueError`. */
export function partsOf(data: Buffer | null, path: string): readonly string[] | undefined {
  if (data?.subarray(0, STUB_START.length).equals(STUB_START) !== true) return undefined
  return splitHeader<{ split: string[] }>(data, path).header.split
}

/** The parts of a page belong to that page. The parts of a commit belong to its generation. */
export function ownerOfGeneration(generation: number): string {
  return `log-${generation}`
}

/** Returns the owner of a part. Any other znode among the pages is its own owner. */
export function ownerOf(name: string): string {
  return name.split('.', 1)[0]!
}
