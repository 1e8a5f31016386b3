import type { Stat, TransactionOp, ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { ifReadable } from '../if-readable.ts'
import { foreignError, readTopic, readTopics, type StoredTopic } from './read-topics.ts'
import { topicError } from './topic-error.ts'
import { checkTopicName, encodeTopicRecord, FOLDERS, pathOf, RECORD, TOPICS_ROOT } from './topic-format.ts'
import { MAX_TOPICS } from './topic-rules.ts'

const DELETES_PER_TRANSACTION = 256
/** Each publisher and subscriber can interrupt a removal once. More attempts point to a znode that is not ours. */
const MAX_REMOVAL_CONFLICTS = 100
const CONFLICTS: readonly unknown[] = ['BAD_VERSION', 'NO_NODE', 'NODE_EXISTS', 'NOT_EMPTY']

/** Whether another client has changed the znodes first. */
export function isConflict(error: unknown): boolean {
  return CONFLICTS.includes(codeOf(error))
}

/** Creates the topic if it is absent, and replaces it if its log is unsound. */
export async function openTopic(zk: ZooKeeper, name: string): Promise<StoredTopic & { readonly log: Stat }> {
  for (;;) {
    const topic = await readTopic(zk, name)
    if (topic?.log !== undefined) return { ...topic, log: topic.log }
    await (topic === undefined ? create(zk, name) : remove(zk, topic))
  }
}

/** Resolves with `false` if there is no such topic. Running publishers and subscribers create it again. @internal */
export async function removeTopic(zk: ZooKeeper, name: string): Promise<boolean> {
  checkTopicName(name)
  const topic = await readTopic(zk, name)
  if (topic !== undefined) await remove(zk, topic)
  return topic !== undefined
}

async function create(zk: ZooKeeper, name: string): Promise<void> {
  await checkRoom(zk, name)
  try {
    if ((await zk.exists(TOPICS_ROOT)) === null) await zk.create(TOPICS_ROOT)
    await zk.multi([
      { op: 'create', path: pathOf(name) },
      { op: 'create', path: pathOf(name, RECORD), data: encodeTopicRecord({ first: 0, end: 0, bytes: 0 }) },
      ...Object.keys(FOLDERS).map((folder): TransactionOp => ({
        op: 'create',
        path: `${pathOf(name)}/${folder}`,
      })),
    ])
  } catch (error) {
    if (codeOf(error) !== 'NODE_EXISTS') throw error
  }
  // Check again, because other clients may have created topics at the same time.
  await checkRoom(zk, name)
}

/** The oldest topics stay. */
async function checkRoom(zk: ZooKeeper, name: string): Promise<void> {
  const topics = await readTopics(zk)
  const own = topics.find(topic => topic.name === name)
  if (topics.filter(({ stat }) => stat.czxid < (own?.stat.czxid ?? Infinity)).length < MAX_TOPICS) return
  if (own !== undefined) await remove(zk, own)
  const advice = "put IDs into the messages, or free a topic with 'conclave topics remove'"
  throw topicError(name, 'tooMany', `the servers already have ${MAX_TOPICS} topics; ${advice}`)
}

/** Leaves a newer topic of the same name alone. */
export async function remove(zk: ZooKeeper, { name, stat }: StoredTopic): Promise<void> {
  for (let conflicts = 0; ; conflicts++) {
    const paths = await ownPathsOf(zk, name)
    const topic = await readTopic(zk, name)
    if (topic?.stat.czxid !== stat.czxid) return
    const guard = { path: pathOf(name, RECORD), expectedVersion: topic.stat.version }
    try {
      // Flag the record first, so that publishers cannot replace the writers that are deleted next.
      if (topic.record.isRemoved !== true) {
        const data = encodeTopicRecord({ ...topic.record, isRemoved: true })
        guard.expectedVersion = (await zk.setData(guard.path, data)).version
      }
      for (const group of paths)
        await zk.multi([
          { op: 'check', ...guard },
          ...group.map((path): TransactionOp => ({ op: 'delete', path })),
        ])
      return
    } catch (error) {
      if (!isConflict(error) || conflicts === MAX_REMOVAL_CONFLICTS) throw error
    }
  }
}

/** Groups a topic's znodes into transactions. The record goes last, together with the topic. */
async function ownPathsOf(zk: ZooKeeper, name: string): Promise<string[][]> {
  const list = async (path: string, isOwn: (child: string) => boolean): Promise<string[]> => {
    const { children = [] } = (await ifReadable(zk.getChildren(path))) ?? {}
    const foreign = children.find(child => !isOwn(child))
    if (foreign !== undefined) throw foreignError(name, `${path}/${foreign}`)
    return children.map(child => `${path}/${child}`)
  }
  const groups: string[][] = []
  for (const [folder, pattern] of Object.entries(FOLDERS)) {
    const paths = await list(`${pathOf(name)}/${folder}`, child => pattern.test(child))
    while (paths.length > 0) groups.push(paths.splice(0, DELETES_PER_TRANSACTION))
  }
  const folders = await list(pathOf(name), child => child === RECORD || Object.hasOwn(FOLDERS, child))
  return [...groups, [...folders, pathOf(name)]]
}
