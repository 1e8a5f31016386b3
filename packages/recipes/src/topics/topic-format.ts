// A topic is a bounded log of batches below /topics/NAME. docs/reference/rules/topics.md describes its znodes.

import { inspect } from 'node:util'
import { acceptFormat, isCount, isRecord, parseJson, UsageError } from '@conclave/core'
import { parentPath } from '@conclave/protocol'

const FORMAT = 1
const NAME = /^\w[\w.:-]{0,99}$/
const UUID = /^[\da-f-]{36}$/

/** Each topic is a child of this znode. @internal */
export const TOPICS_ROOT = '/topics'
/** Marks a topic as ours. It is a child, so that one request can read all records without other programs' data. */
export const RECORD = '_topic'
/** The folders of a topic, and the names of their children. */
export const FOLDERS = { writers: UUID, subscribers: UUID, log: /^b-\d{10}$/, large: UUID } as const

export const MAX_MESSAGE_BYTES = 64 << 10
/** A larger batch gets a znode in `large`, so that a reader knows the size of each reply in advance. */
export const MAX_ENTRY_BYTES = 2 << 10

/** Accounts for the entries from `first` up to `end`. Later entries are not measured yet. */
export interface TopicRecord {
  readonly first: number
  readonly end: number
  readonly bytes: number
  /** Whoever finds this flag completes the removal. */
  readonly isRemoved?: boolean
}

/** One znode of the log. It has either its batch, or the name of the batch's znode in `large`. */
export interface LogEntry {
  readonly bytes: number
  readonly batch?: unknown
  readonly large?: string
}

/** The totals that a topic's clients have reported. @internal */
export interface TopicCounts {
  readonly published: number
  readonly delivered: number
  /** Counts the calls of `onMissed`, because nobody knows how many messages a gap had. */
  readonly missed: number
}

/** The data of a lagging subscription's znode. Other subscriptions have none. */
export interface LagReport {
  /** How long the oldest unhandled message has waited. */
  readonly lagMs: number
  /** One call of a callback has exceeded the limit on lag. */
  readonly isStuck: boolean
}

export function checkTopicName(name: string): void {
  if (typeof name !== 'string' || !NAME.test(name))
    throw new UsageError(
      `${inspect(name)} is not a valid topic name: use up to 100 letters, digits and _.:-, and start with a letter or a digit`,
    )
}

export function pathOf(
  name: string,
  ...below: [] | [typeof RECORD] | [keyof typeof FOLDERS, string?]
): string {
  return [TOPICS_ROOT, name, ...below].join('/')
}

export function entryPath(name: string, number: number): string {
  return pathOf(name, 'log', `b-${String(number).padStart(10, '0')}`)
}

/** Whether this is a folder of a topic's batches, which searches of the tree skip. @internal */
export function isBatchFolder(path: string): boolean {
  return /^\/topics\/[^/]+\/(?:log|large)$/.test(path)
}

/** Takes the paths of the znode's children. @internal */
export function isTopic(path: string, children: readonly string[]): boolean {
  return children.includes(`${path}/${RECORD}`) && parentPath(path) === TOPICS_ROOT
}

export function encodeTopicRecord(record: TopicRecord): string {
  return JSON.stringify({ format: FORMAT, ...record })
}

/** Returns `undefined` for another program's data. Throws `NewerFormatError`. */
export function decodeTopicRecord(name: string, data: Uint8Array | null): TopicRecord | undefined {
  const json = parseJson(data)
  acceptFormat(json, FORMAT, pathOf(name))
  const { format, first, end, bytes, isRemoved } = isRecord(json) ? json : {}
  if (format !== FORMAT || !isCount(first) || !isCount(end) || !isCount(bytes)) return undefined
  return { first, end, bytes, isRemoved: isRemoved === true }
}

export function decodeEntry(data: Uint8Array | null): LogEntry {
  const json = parseJson(data)
  const { large, bytes } = isRecord(json) ? json : {}
  if (typeof large === 'string' && UUID.test(large) && isCount(bytes)) return { large, bytes }
  return { batch: json, bytes: data?.length ?? 0 }
}

export function decodeLagReport(data: Uint8Array | null): LagReport {
  const json = parseJson(data)
  const { lagMs, isStuck } = isRecord(json) ? json : {}
  return { lagMs: isCount(lagMs) ? lagMs : 0, isStuck: isStuck === true }
}

export function decodeCounts(data: Uint8Array | null): TopicCounts {
  const json = parseJson(data)
  const count = (field: keyof TopicCounts): number =>
    isRecord(json) && isCount(json[field]) ? json[field] : 0
  return { published: count('published'), delivered: count('delivered'), missed: count('missed') }
}
