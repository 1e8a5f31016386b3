import { FIXED_BYTES, HEADER_BYTES, type DnsRecord } from './dns-records.ts'

export const RCODE = { noError: 0, formatError: 1, noSuchName: 3, notImplemented: 4, refused: 5 } as const

/** What a response says. */
export interface DnsResult {
  readonly rcode: number
  /** CNAME records that lead from the question's name to the name of `records`. */
  readonly aliases?: readonly DnsRecord[]
  /** Shuffled in place. */
  readonly records?: DnsRecord[]
  /** A whole record with its name, as the only answer or as the authority of an empty answer. */
  readonly answer?: Buffer
  readonly authority?: Buffer
}

/** What a response takes from its query. */
export interface DnsFrame {
  readonly query: Buffer
  /** The end of the question in `query`. */
  readonly questionEnd: number
  readonly maxBytes: number
  /** The EDNS record of the response. */
  readonly opt?: Buffer | undefined
}

const RESPONSE = 0x8000
const OPCODE_AND_RECURSION_DESIRED = 0x7900
const AUTHORITATIVE = 0x0400
const TRUNCATED = 0x0200
const POINTER = 0xc000
/** A pointer has 14 bits. */
const MAX_POINTER = 0x3fff

const scratch = Buffer.allocUnsafeSlow(65_535)

/**
 * Joins encoded records to a response, in random order. `dns-packet` would encode them anew for each query, and does not
 * compress names. If not all records fit, the response has as many as fit, and is marked as truncated.
 */
export function writeResponse(frame: DnsFrame, result: DnsResult, random: () => number): Buffer {
  const { query, questionEnd, maxBytes, opt } = frame
  const { rcode, aliases = [], records = [], answer, authority } = result
  // The question is copied, so that it keeps its case.
  let end = query.copy(scratch, 0, 0, questionEnd)
  const append = (bytes: Buffer, nameAt?: number): void => {
    if (nameAt !== undefined) end = scratch.writeUInt16BE(POINTER | nameAt, end)
    scratch.set(bytes, end)
    end += bytes.length
  }
  /** The place of each address record's name. */
  const additional = new Map<Buffer, number>()
  let room = maxBytes - end - (opt?.length ?? 0)
  let [ownerAt, aliasCount] = [HEADER_BYTES, 0]
  for (const { bytes } of aliases) {
    room -= 2 + bytes.length
    if (room < 0) break
    append(bytes, ownerAt)
    ownerAt = end - bytes.length + FIXED_BYTES
    aliasCount++
  }
  let count = 0
  for (; count < records.length; count++) {
    const other = count + Math.floor(random() * (records.length - count))
    const record = records[other]!
    records[other] = records[count]!
    records[count] = record
    const targetAt = end + 2 + (record.targetAt ?? 0)
    const glue =
      record.glue && targetAt <= MAX_POINTER && !additional.has(record.glue) ? record.glue : undefined
    room -= 2 + record.bytes.length + (glue === undefined ? 0 : 2 + glue.length)
    if (room < 0) break
    append(record.bytes, ownerAt)
    if (glue !== undefined) additional.set(glue, targetAt)
  }
  // c-ares, the resolver of Node.js, fails on additional records in a response that pointers cannot cover.
  if (end > MAX_POINTER) additional.clear()
  if (answer !== undefined) append(answer)
  if (authority !== undefined) append(authority)
  for (const [glue, nameAt] of additional) append(glue, nameAt)
  if (opt !== undefined) append(opt)
  const isAuthoritative =
    aliases.length + records.length > 0 || answer !== undefined || authority !== undefined
  const flags =
    (isAuthoritative ? AUTHORITATIVE : 0) |
    (aliasCount + count < aliases.length + records.length ? TRUNCATED : 0) |
    rcode
  scratch.writeUInt16BE(RESPONSE | (query.readUInt16BE(2) & OPCODE_AND_RECURSION_DESIRED) | flags, 2)
  scratch.writeUInt16BE(questionEnd > HEADER_BYTES ? 1 : 0, 4)
  scratch.writeUInt16BE(aliasCount + count + (answer === undefined ? 0 : 1), 6)
  scratch.writeUInt16BE(authority === undefined ? 0 : 1, 8)
  scratch.writeUInt16BE(additional.size + (opt === undefined ? 0 : 1), 10)
  return Buffer.from(scratch.subarray(0, end))
}
