// The decisions of publishers and subscribers: what to retain, how fast to go, and when a log has broken off. No I/O.

import { counterOf, type Stat } from '@conclave/client'
import { MAX_MESSAGE_BYTES, type LogEntry, type TopicRecord } from './topic-format.ts'

export const MAX_TOPICS = 64
export const MAX_TOPIC_BYTES = 4 << 20
export const MAX_TOTAL_BYTES = 32 << 20
/** A smaller batch counts as this much, which also bounds the number of znodes. */
const MIN_BATCH_COST = 1 << 10
/** Publishers trim after this many batches, and after each batch above `MAX_UNTRIMMED_BATCH_BYTES`. */
export const TRIM_BATCHES = 32
const MAX_UNTRIMMED_BATCH_BYTES = 8 << 10
/** A znode's `cversion` overflows at 2^30 batches, so the log is replaced earlier. */
const MAX_BATCH_NUMBER = 1e9

const BATCHES_PER_SECOND = 200
const BYTES_PER_SECOND = 4 << 20
const MAX_BURST_MS = 100
const MAX_PAUSE_MS = 500
/** Each further subscriber lengthens everyone's read interval, which caps the server's load. */
const UNTHROTTLED_SUBSCRIBERS = 20
const INTERVAL_MS_PER_SUBSCRIBER = 1.5

export const MIN_READ_BYTES: number = MAX_MESSAGE_BYTES
const MAX_READ_BYTES = 256 << 10
/** Heartbeats wait behind a read, so a read should take at most this long. */
const READ_TARGET_MS = 100

/** Where a subscriber stands. */
export interface Position {
  /** Identifies the log. */
  readonly epoch: string
  /** The number of the next batch. */
  readonly next: number
  /** Identifies the batch before `next`, because a server that starts from an old disk image reuses numbers. */
  readonly last: string
}

export function identityOf({ czxid, ctime }: Stat): string {
  return `${czxid}:${ctime}`
}

/** One transaction creates a batch and modifies the log, so the log's stat identifies its newest batch. */
export function endOf(log: Stat): Position {
  return { epoch: identityOf(log), next: counterOf(log), last: `${log.mzxid}:${log.mtime}` }
}

/** Whether the log can be the continuation of what a subscriber has read. */
export function continues(log: Stat, { epoch, next, last }: Position): boolean {
  const end = endOf(log)
  return hasOnlyAppends(log) && end.epoch === epoch && (end.next > next || end.last === last)
}

/** Whether the log may stay in use. An import, a deletion by hand or an imminent overflow ends that. */
export function isSound(log: Stat, { first, end, isRemoved }: TopicRecord): boolean {
  const next = counterOf(log)
  const isComplete = end <= next && log.numChildren === next - first
  return isRemoved !== true && isComplete && hasOnlyAppends(log) && next < MAX_BATCH_NUMBER
}

function hasOnlyAppends(log: Stat): boolean {
  return log.version === counterOf(log)
}

export function costOf({ bytes }: LogEntry): number {
  return Math.max(bytes, MIN_BATCH_COST)
}

export function isTrimDue(number: number, bytes: number): boolean {
  return (number + 1) % TRIM_BATCHES === 0 || bytes > MAX_UNTRIMMED_BATCH_BYTES
}

/** How many of the oldest batches a trim reads: twice as many as it would delete if all had the same size. */
export function batchesToTrim({ first, end, bytes }: TopicRecord, maxBytes: number): number {
  const excess = Math.max(0, bytes - maxBytes)
  return excess === 0 ? 0 : Math.ceil((end - first) * Math.min(1, (2 * excess) / bytes))
}

/** The budget for measured batches. It leaves room for what each topic can gain between two trims. */
export function budgetFor(topics: number): number {
  return MAX_TOTAL_BYTES - Math.min(topics, MAX_TOPICS) * TRIM_BATCHES * MAX_UNTRIMMED_BATCH_BYTES
}

/** Returns the size to which the largest topics must shrink, so that all topics fit the budget. */
export function sizeCapOf(sizes: readonly number[]): number {
  let left = budgetFor(sizes.length)
  for (const [index, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const share = Math.floor(left / (sizes.length - index))
    if (size > share) return share
    left -= size
  }
  return Infinity
}

/** When a publisher may write again. `batches` includes those of other publishers, so the rate limit is roughly per topic. */
export function nextWriteAtMs(lastDueMs: number, batches: number, bytes: number, nowMs: number): number {
  const costMs = 1_000 * batches * Math.max(1 / BATCHES_PER_SECOND, bytes / BYTES_PER_SECOND)
  return Math.min(Math.max(lastDueMs + costMs, nowMs - MAX_BURST_MS), nowMs + MAX_PAUSE_MS)
}

/** The shortest interval between a subscriber's polls. A slow reply lengthens it, so a busy server gets fewer reads. */
export function pollIntervalMs(subscribers: number, roundTripMs: number): number {
  const throttleMs = (subscribers - UNTHROTTLED_SUBSCRIBERS) * INTERVAL_MS_PER_SUBSCRIBER
  return Math.min(Math.max(throttleMs, 2 * roundTripMs), MAX_PAUSE_MS)
}

/** The size limit of the next read, after a reply of `bytes` has taken `tookMs`. */
export function readLimitAfter(bytes: number, tookMs: number): number {
  return Math.min(Math.max((bytes * READ_TARGET_MS) / Math.max(tookMs, 1), MIN_READ_BYTES), MAX_READ_BYTES)
}

/** Returns the longest prefix that fits `maxBytes`, but at least one item. */
export function prefixWithin<Item>(
  items: Iterable<Item>,
  maxBytes: number,
  bytesOf: (item: Item) => number,
): Item[] {
  const prefix: Item[] = []
  let bytes = 0
  for (const item of items) {
    bytes += bytesOf(item)
    if (bytes > maxBytes && prefix.length > 0) break
    prefix.push(item)
  }
  return prefix
}
