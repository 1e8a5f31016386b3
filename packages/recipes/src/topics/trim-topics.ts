// Publishers enforce the size limits, because a server whose memory is full would refuse new locks.

import { counterOf, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { readAll, readTopic, readTopics, type StoredTopic } from './read-topics.ts'
import { decodeEntry, encodeTopicRecord, entryPath, pathOf, RECORD, type LogEntry } from './topic-format.ts'
import { remove } from './topic-lifecycle.ts'
import { batchesToTrim, costOf, MAX_TOPIC_BYTES, sizeCapOf, TRIM_BATCHES } from './topic-rules.ts'

/** Measures this topic's new batches, and trims it. Above the total limit, it then trims the largest topics. */
export async function trimTopics(zk: ZooKeeper, name: string): Promise<void> {
  await trim(zk, name, MAX_TOPIC_BYTES)
  const topics = await readTopics(zk)
  const cap = sizeCapOf(topics.map(({ record }) => record.bytes))
  for (const topic of topics.filter(({ record }) => record.bytes > cap))
    await trim(zk, topic.name, cap).catch((error: unknown) => {
      // Skip a topic that this client may not change. Its own publishers trim it, or stop.
      if (codeOf(error) !== 'NO_AUTH' && codeOf(error) !== 'NOT_A_TOPIC') throw error
    })
}

async function trim(zk: ZooKeeper, name: string, maxBytes: number): Promise<void> {
  // The goal does not grow, so that other publishers cannot keep this client trimming.
  for (let goal = Infinity; ;) {
    const topic = await readTopic(zk, name)
    if (topic === undefined) return
    if (topic.log === undefined) return remove(zk, topic)
    goal = Math.min(goal, counterOf(topic.log))
    if (topic.record.end >= goal && topic.record.bytes <= maxBytes) return
    try {
      const { end, bytes } = await trimOnce(zk, topic, counterOf(topic.log), maxBytes)
      if (end >= goal && bytes <= maxBytes) return
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') return remove(zk, topic)
      if (codeOf(error) !== 'BAD_VERSION') throw error
    }
  }
}

/** One transaction deletes batches and updates the record, so both always agree. */
async function trimOnce(
  zk: ZooKeeper,
  { name, record, stat }: StoredTopic,
  logEnd: number,
  maxBytes: number,
): Promise<StoredTopic['record']> {
  const added = await readEntries(zk, name, record.end, logEnd)
  const end = record.end + added.length
  let { first } = record
  let bytes = added.reduce((sum, entry) => sum + costOf(entry), record.bytes)
  const deletes: TransactionOp[] = []
  for (const entry of await readEntries(
    zk,
    name,
    first,
    first + batchesToTrim({ first, end, bytes }, maxBytes),
  )) {
    deletes.push({ op: 'delete', path: entryPath(name, first++) })
    if (entry.large !== undefined) deletes.push({ op: 'delete', path: pathOf(name, 'large', entry.large) })
    bytes -= costOf(entry)
    if (bytes <= maxBytes) break
  }
  const trimmed = { first, end, bytes: first >= end ? 0 : Math.max(0, bytes) }
  const data = encodeTopicRecord(trimmed)
  await zk.multi([
    { op: 'setData', path: pathOf(name, RECORD), data, expectedVersion: stat.version },
    ...deletes,
  ])
  return trimmed
}

async function readEntries(zk: ZooKeeper, name: string, from: number, to: number): Promise<LogEntry[]> {
  const paths = Array.from({ length: Math.min(to - from, TRIM_BATCHES) }, (_, index) =>
    entryPath(name, from + index),
  )
  return (await readAll(zk, paths)).map(znode => decodeEntry(znode?.data ?? null))
}
