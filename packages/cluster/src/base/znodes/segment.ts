import { isUtf8 } from 'node:buffer'
import { ConclaveError, isCount, isRecord, parseJson } from '@conclave/core'
import type { TaskEnd } from '../tasks/outcome.ts'
import type { TaskError } from '../tasks/task-error.ts'
import { decodeValue } from '../tasks/value-encoding.ts'
import {
  BLANK_CHECKSUM_BYTES,
  failsChecksum,
  isBlank,
  withBlankChecksum,
  withChecksum,
  withoutBlankChecksum,
} from './checksum.ts'

/**
 * The largest payload of one segment, and so of the transaction that writes it. This is half of ZooKeeper's default
 * limit for a request (`jute.maxbuffer`, just below 1 MiB), which leaves room for the rest of the transaction.
 */
export const MAX_SEGMENT_BYTES = 512 * 1024

/** The largest JSON text of one input or one result. The text must fit into one segment. */
export const MAX_VALUE_BYTES = 900 * 1024

/**
 * Segments are lines of JSON, one for each task. The leader splits and joins lines, but never parses a value. So its
 * work for a task does not depend on the size or shape of the value.
 */
export function splitLines(stored: Uint8Array | null, path: string): string[] {
  if (stored === null || stored.length === 0) return []
  const data = withoutBlankChecksum(stored, checksumAt(stored))
  if (data === undefined) throw new CorruptSegmentError(path, 'does not match its checksum')
  if (!isUtf8(data)) throw new CorruptSegmentError(path, 'is not UTF-8')
  return Buffer.from(data.buffer, data.byteOffset, data.length).toString().split('\n')
}

export function joinLines(lines: readonly string[]): Buffer {
  const text = lines.join('\n')
  if (text === '') return Buffer.alloc(0)
  // Earlier releases cut a rich result at the last character of its line. So its checksum stands before its JSON.
  const last = lines.at(-1)!
  const start = BEFORE_RICH_VALUE.exec(last)?.[0]
  const at = start === undefined ? text.length : text.length - last.length + start.length + RICH.length
  return withBlankChecksum(text.slice(0, at), text.slice(at))
}

/** The size of a segment without its checksum. */
export function linesBytesOf(stored: Uint8Array): number {
  return stored.length - (checksumAt(stored) === undefined ? 0 : BLANK_CHECKSUM_BYTES)
}

/** Conclave ends no line with a blank, and begins no rich value with one. Segments of earlier releases have no checksum. */
function checksumAt(stored: Uint8Array): number | undefined {
  if (isBlank(stored.at(-1))) return Math.max(0, stored.length - BLANK_CHECKSUM_BYTES)
  const data = Buffer.from(stored.buffer, stored.byteOffset, stored.length)
  const lineAt = data.lastIndexOf('\n') + 1
  const start = BEFORE_RICH_VALUE.exec(data.toString('latin1', lineAt))?.[0]
  const at = start === undefined ? -1 : lineAt + start.length + RICH.length
  return isBlank(data[at]) ? at : undefined
}

/** A segment contains something that Conclave did not write. */
export class CorruptSegmentError extends ConclaveError {
  override readonly name = 'CorruptSegmentError'
  constructor(path: string, what: string) {
    super(`${path} ${what}`, { code: 'CORRUPT_SEGMENT' })
  }
}

/** The tasks of a backlog that a worker may have begun. A leader records them for its own node, and for tasks with one attempt. */
export interface Begun {
  readonly workerId: string
  /** Identifies the process. A later process with the same node id has another incarnation. */
  readonly incarnation: string
  /** How many of its tasks the worker can have begun. Absent: 1. */
  readonly slots?: number | undefined
  readonly items: readonly (readonly [index: number, attempt: number])[]
  /** The known starts of queued tasks, by the clock of the queues. Only a hub that stops records them. */
  readonly starts?: readonly (readonly [index: number, atMs: number])[] | undefined
}

/** Replaces the list of one process. A new process comes first, and the lists without an open task go. */
export function withBegun(
  lists: readonly Begun[],
  begun: Begun,
  isOpen: (index: number) => boolean,
): Begun[] {
  const at = lists.findIndex(
    each => each.workerId === begun.workerId && each.incarnation === begun.incarnation,
  )
  if (at >= 0) return lists.with(at, begun)
  return [begun, ...lists.filter(({ items }) => items.some(([index]) => isOpen(index)))]
}

/** There must be a list. */
export function encodeBegun([first, ...others]: readonly Begun[]): Buffer {
  return withChecksum(JSON.stringify(others.length === 0 ? first : { ...first, others }))
}

/** Throws `CorruptSegmentError`. */
export function decodeBegun(data: Uint8Array | null, path: string): Begun[] {
  if (data === null) return []
  const value = parseJson(data)
  const { others = [], crc: _, ...first } = isRecord(value) ? value : {}
  const lists: unknown[] = [first, others].flat()
  if (lists.every(isBegun) && !failsChecksum(data)) return lists
  throw new CorruptSegmentError(path, 'does not list tasks that a leader has begun')
}

function isBegun(value: unknown): value is Begun {
  if (!isRecord(value)) return false
  const { workerId, incarnation, items } = value
  return (
    typeof workerId === 'string' &&
    typeof incarnation === 'string' &&
    Array.isArray(items) &&
    items.every(item => Array.isArray(item) && item.length === 2 && item.every(isCount))
  )
}

/** One recorded result. `json` is the value of a task that succeeded, or the `TaskError` of one that failed. */
export interface RecordedResult {
  readonly index: number
  readonly end: TaskEnd
  readonly attempt: number
  readonly workerId: string
  readonly json: string
  readonly codeVersion?: string | undefined
}

/**
 * `[index, 1 for a failure, attempt, "worker", value, "code version"]`. The fields that a new leader needs come first, so
 * that it need not parse the value. The version is optional.
 */
export function encodeResult(result: RecordedResult): string {
  const failed = result.end === 'failed' ? 1 : 0
  const version = result.codeVersion === undefined ? '' : `,"${result.codeVersion}"`
  return `[${result.index},${failed},${result.attempt},${JSON.stringify(result.workerId)},${result.json}${version}]`
}

/** Returns the index and the end of a result without parsing its value. */
export function peekResult(line: string, path: string): { index: number; end: TaskEnd } {
  const match = /^\[(\d+),([01]),/.exec(line)
  if (match === null) throw noResult(path, line)
  return { index: Number(match[1]), end: match[2] === '1' ? 'failed' : 'succeeded' }
}

/** A result with its parsed value. */
export interface ParsedResult extends Omit<RecordedResult, 'json'> {
  /** The value, or a `ValueReference` if `isReference`. */
  readonly value: unknown
  readonly isReference: boolean
}

/** The value of such a line begins with a space (see `encodeReference`). */
const LINE_WITH_REFERENCE = /^\[\d+,0,\d+,"(?:[^"\\]|\\.)*", /
const RICH = 'rich:'
/** Matches the part of a line before a value of the encoding `rich`. */
const BEFORE_RICH_VALUE = /^\[\d+,0,\d+,"(?:[^"\\]|\\.)*",(?=rich:)/

function parseLine(line: string): unknown {
  const start = line.includes(',rich:') ? BEFORE_RICH_VALUE.exec(line)?.[0] : undefined
  if (start === undefined) return JSON.parse(line)
  // No JSON text ends in a comma and a string.
  const version = /,"([\da-f]+)"\]$/.exec(line.slice(-100))
  const value = decodeValue(line.slice(start.length, -(version?.[0].length ?? 1)))
  return [...(JSON.parse(`${start.slice(0, -1)}]`) as unknown[]), value, version?.[1]]
}

export function parseResult(line: string, path: string): ParsedResult {
  let parsed: unknown
  try {
    parsed = parseLine(line)
  } catch {
    throw noResult(path, line)
  }
  const fields = Array.isArray(parsed) ? (parsed as unknown[]) : []
  const [index, failed, attempt, workerId, value, version] = fields
  const end = failed === 1 ? 'failed' : 'succeeded'
  const isWhole = isCount(index) && isCount(attempt) && typeof workerId === 'string' && fields.length >= 5
  if (!isWhole || (end === 'failed' && !isTaskError(value))) throw noResult(path, line)
  const isReference = isRecord(value) && LINE_WITH_REFERENCE.test(line)
  return {
    index,
    end,
    attempt,
    workerId,
    value,
    isReference,
    codeVersion: typeof version === 'string' ? version : undefined,
  }
}

function isTaskError(value: unknown): value is TaskError {
  return isRecord(value) && typeof value['name'] === 'string' && typeof value['message'] === 'string'
}

function noResult(path: string, line: string): CorruptSegmentError {
  return new CorruptSegmentError(path, `contains a line that is not a result: ${line.slice(0, 60)}`)
}

/**
 * Collects lines into segments of at most `MAX_SEGMENT_BYTES`. A longer line gets its own segment. Lengths are in bytes
 * of UTF-8.
 */
export class SegmentBuilder {
  #lines: string[] = []
  #bytes = 0

  /** Adds a line. If the line does not fit, returns the full segment and begins the next one with this line. */
  add(line: string): string[] | undefined {
    const bytes = Buffer.byteLength(line) + 1
    let full: string[] | undefined
    if (this.#bytes + bytes > MAX_SEGMENT_BYTES && this.#lines.length > 0) full = this.take()
    this.#lines.push(line)
    this.#bytes += bytes
    return full
  }

  /** Returns the remaining lines, and starts an empty segment. */
  take(): string[] {
    const taken = this.#lines
    this.#lines = []
    this.#bytes = 0
    return taken
  }
}
