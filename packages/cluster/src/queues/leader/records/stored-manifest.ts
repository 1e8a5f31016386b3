// The manifest begins in the znode `head`, and continues in parts among the pages. All tasks depend on it, so
// each fold also writes a spare: a second head with parts of its own.

import { crc32 } from 'node:zlib'
import type { Fold, Manifest } from '../../ledger/fold.ts'
import { CorruptQueueError } from '../../model/errors.ts'
import { BATCH_BYTES } from '../../model/limits.ts'
import { encodeBody, splitHeader } from '../../model/stored-lines.ts'
import type { RecordReader } from './record-reader.ts'
import type { Part } from './split-records.ts'

const PARTS_AHEAD = 8

/** The header of a head. */
export interface Head {
  readonly parts: readonly string[]
  /** The checksum of the whole manifest. This field and the next are absent in data of 0.3.0. */
  readonly manifestCrc?: number
  readonly spare?: string
}

/** Write the parts first. Then write both heads in one transaction, so that the spare is never ahead. */
export function encodeManifest({ generation, manifest }: Fold): {
  readonly head: Buffer
  readonly spare: Part
  readonly parts: readonly Part[]
} {
  const bytes = Buffer.from(manifest)
  const spare = `spare-${generation}`
  const parts: Part[] = []
  const encode = (prefix: string): Buffer => {
    const names: string[] = []
    for (let at = BATCH_BYTES; at < bytes.length; at += BATCH_BYTES) {
      names.push(`${prefix}-${names.length}`)
      parts.push({ name: names.at(-1)!, data: bytes.subarray(at, at + BATCH_BYTES) })
    }
    const head: Head = { parts: names, manifestCrc: crc32(bytes), spare }
    return encodeBody(head, bytes.subarray(0, BATCH_BYTES))
  }
  return { head: encode(`manifest-${generation}`), spare: { name: spare, data: encode(spare) }, parts }
}

/** Reads the parts of a head, and joins them. Throws `CorruptQueueError` and `NewerFormatError`. */
export async function joinManifest(
  reader: RecordReader,
  data: Buffer,
  path: string,
): Promise<{ readonly head: Head; readonly parse: () => Manifest }> {
  const { header: head, body } = splitHeader<Head>(data, path)
  const parts = [body]
  const paths = head.parts.map(name => reader.layout.page(name))
  for (const [, read] of reader.readAhead(paths, PARTS_AHEAD)) {
    const part = (await read)?.data
    if (part === undefined || part === null) throw new CorruptQueueError(path)
    parts.push(part)
  }
  const whole = Buffer.concat(parts)
  if (head.manifestCrc !== undefined && head.manifestCrc !== crc32(whole)) throw new CorruptQueueError(path)
  return { head, parse: () => JSON.parse(whole.toString()) as Manifest }
}

/** A crash can leave several spares. Data of 0.3.0 have none. */
export function newestSpare(pageNames: readonly string[]): string | undefined {
  const generations = pageNames.flatMap(name => /^spare-(\d+)$/.exec(name)?.[1] ?? []).map(Number)
  return generations.length === 0 ? undefined : `spare-${Math.max(...generations)}`
}

/** Returns the names of the znodes that belong to this generation's manifest or to its spare. */
export function partsOfManifest(pageNames: readonly string[], generation: number): string[] {
  return pageNames.filter(name => /^(?:manifest|spare)-(\d+)/.exec(name)?.[1] === String(generation))
}
