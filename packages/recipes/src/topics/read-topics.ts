import { NoAuthError, NoNodeError, type Stat, type ZooKeeper } from '@conclave/client'
import { NewerFormatError } from '@conclave/core'
import { ifReadable } from '../if-readable.ts'
import { topicError } from './topic-error.ts'
import {
  decodeCounts,
  decodeLagReport,
  decodeTopicRecord,
  pathOf,
  RECORD,
  TOPICS_ROOT,
  type TopicCounts,
  type TopicRecord,
} from './topic-format.ts'
import { isSound } from './topic-rules.ts'

/** Bounds a request if another program keeps many znodes in `/topics`. */
const MAX_READS = 256

export interface Znode {
  readonly data: Buffer | null
  readonly stat: Stat
}

export interface StoredTopic {
  readonly name: string
  readonly record: TopicRecord
  /** The stat of the record. */
  readonly stat: Stat
}

/** A topic, as operators see it. @internal */
export interface TopicInfo extends TopicCounts {
  readonly name: string
  readonly subscribers: number
  /** What the topic counted against the limits at its last trim. */
  readonly bytes: number
}

/** What the subscriptions of a topic report about their lag. @internal */
export interface TopicLag {
  /** The largest lag. It is 0 while all subscriptions are within their limits. */
  readonly lagMs: number
  /** The number of subscriptions with a stuck callback. */
  readonly stuck: number
}

/** Reads znodes in one request. An absent znode gives `undefined`. */
export async function readAll(
  zk: ZooKeeper,
  paths: readonly string[],
  skipsForbidden = false,
): Promise<(Znode | undefined)[]> {
  if (paths.length === 0) return []
  return (await zk.multiRead(paths.map(path => ({ op: 'getData', path })))).map(result => {
    if (result.op !== 'error') return result as Znode
    if (result.error instanceof NoNodeError || (skipsForbidden && result.error instanceof NoAuthError))
      return undefined
    throw result.error
  })
}

/** Resolves with `undefined` if there is no such topic. `log` is absent if the topic must be replaced. */
export async function readTopic(
  zk: ZooKeeper,
  name: string,
): Promise<(StoredTopic & { readonly log?: Stat }) | undefined> {
  const folders = (['log', 'large', 'writers', 'subscribers'] as const).map(folder => pathOf(name, folder))
  const [topic, stored, log, ...others] = await readAll(zk, [pathOf(name), pathOf(name, RECORD), ...folders])
  if (topic === undefined) return undefined
  const record = decodeTopicRecord(name, stored?.data ?? null)
  if (record === undefined) throw foreignError(name, pathOf(name))
  const isUsable = log !== undefined && !others.includes(undefined) && isSound(log.stat, record)
  return { name, record, stat: stored!.stat, ...(isUsable && { log: log.stat }) }
}

export function foreignError(name: string, path: string): Error {
  return topicError(
    name,
    'foreign',
    `${path} belongs to another program; move that znode, or use another topic name`,
  )
}

/** Leaves out other programs' znodes, and the topics of newer releases. */
export async function readTopics(zk: ZooKeeper): Promise<StoredTopic[]> {
  const unread = [...((await ifReadable(zk.getChildren(TOPICS_ROOT)))?.children ?? [])].sort()
  const topics: StoredTopic[] = []
  while (unread.length > 0) {
    const names = unread.splice(0, MAX_READS)
    const znodes = await readAll(
      zk,
      names.map(name => pathOf(name, RECORD)),
      true,
    )
    topics.push(...names.flatMap((name, index) => storedTopicOf(name, znodes[index]) ?? []))
  }
  return topics
}

function storedTopicOf(name: string, znode: Znode | undefined): StoredTopic | undefined {
  try {
    const record = znode && decodeTopicRecord(name, znode.data)
    return record && { name, record, stat: znode.stat }
  } catch (error) {
    if (error instanceof NewerFormatError) return undefined
    throw error
  }
}

/** Lists the topics by name. @internal */
export async function listTopics(zk: ZooKeeper): Promise<TopicInfo[]> {
  const topics = await readTopics(zk)
  const folders = await readAll(
    zk,
    topics.map(({ name }) => pathOf(name, 'subscribers')),
  )
  return topics.map(({ name, record }, index) => ({
    name,
    subscribers: folders[index]?.stat.numChildren ?? 0,
    bytes: record.bytes,
    ...decodeCounts(folders[index]?.data ?? null),
  }))
}

/** Reads the znode of each subscription. @internal */
export async function readTopicLag(zk: ZooKeeper, name: string): Promise<TopicLag> {
  const unread = [...((await ifReadable(zk.getChildren(pathOf(name, 'subscribers'))))?.children ?? [])]
  const total = { lagMs: 0, stuck: 0 }
  while (unread.length > 0) {
    const paths = unread.splice(0, MAX_READS).map(id => pathOf(name, 'subscribers', id))
    for (const znode of await readAll(zk, paths)) {
      const { lagMs, isStuck } = decodeLagReport(znode?.data ?? null)
      total.lagMs = Math.max(total.lagMs, lagMs)
      if (isStuck) total.stuck++
    }
  }
  return total
}
