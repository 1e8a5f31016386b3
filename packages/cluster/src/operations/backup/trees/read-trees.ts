import { counterOf, type ZooKeeper } from '@conclave/client'
import { codeOf } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { isTopic, renumberedVersion, SERVICE_PROBLEMS_ROOT } from '@conclave/recipes'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import { listPaths } from '../../../base/znodes/requests.ts'
import { untilAnswered } from '../../../base/znodes/until-answered.ts'
import { backupFailed } from '../backup-records.ts'
import { isConsulLog } from './consul-store.ts'
import { digestOf, isReserved, isShortLeasePath, type TreeZnode } from './tree-znode.ts'

/** Each reply can have 1 MB. */
const READS_IN_FLIGHT = 32
/**
 * How often the reader lists Consul's log before it gives up. The log drops records once in 64 writes, so two
 * passes are usual.
 */
const MAX_PASSES = 200

export type FoundZnode =
  | {
      readonly kind: 'persistent'
      readonly path: string
      readonly znode: TreeZnode
      readonly data: Buffer | null
      readonly children: readonly string[]
    }
  /** `hidden`: this client may not read it. `gone`: somebody has deleted it since the list of its parent. */
  | { readonly kind: 'ephemeral' | 'hidden' | 'gone'; readonly path: string }

/** Yields the root and the znodes of all applications, parents first. Only Consul's log is read as of one moment. */
export async function* readTrees(zk: ZooKeeper, signal: AbortSignal | undefined): AsyncGenerator<FoundZnode> {
  const ask = <T>(action: () => Promise<T>): Promise<T> => untilAnswered(zk, action, signal)
  const read = (path: string): Promise<FoundZnode> => ask(() => readZnode(zk, path))
  await ask(() => zk.sync())
  for (const ahead = ['/']; ahead.length > 0;)
    for (const found of await Promise.all(ahead.splice(-READS_IN_FLIGHT).map(read))) {
      yield found
      if (found.kind !== 'persistent') continue
      const { path, children } = found
      if (isConsulLog(path, children)) yield* await readLog(path, () => ask(() => listPaths(zk, path)), read)
      else for (const child of children) if (isBackedUp(child)) ahead.push(child)
    }
}

/** The problems of services describe running processes, and so do short leases. Not even their folders are saved. */
function isBackedUp(path: string): boolean {
  return !isReserved(path) && path !== SERVICE_PROBLEMS_ROOT && !isShortLeasePath(path)
}

async function readZnode(zk: ZooKeeper, path: string): Promise<FoundZnode> {
  try {
    const [{ data, stat }, { acl }] = await Promise.all([zk.getData(path), zk.getAcl(path)])
    if (stat.ephemeralOwner !== 0n) return { kind: 'ephemeral', path }
    const { children } = stat.numChildren === 0 ? { children: [] } : await zk.getChildren(path)
    const paths = children.map(name => childPath(path, name))
    // Treat a topic as ephemeral, because only its running subscribers can use its messages.
    if (isTopic(path, paths)) return { kind: 'ephemeral', path }
    const version = renumberedVersion(path, data, 0n)
    const znode: TreeZnode = {
      path,
      acl,
      counter: counterOf(stat),
      mzxid: String(stat.mzxid),
      mtime: stat.mtime,
      digest: digestOf(version?.data ?? data),
      isVersion: version && true,
    }
    return { kind: 'persistent', path, znode, data, children: paths }
  } catch (error) {
    if (codeOf(error) === 'NO_NODE') return { kind: 'gone', path }
    if (codeOf(error) === 'NO_AUTH') return { kind: 'hidden', path }
    throw error
  }
}

/**
 * Reads Consul's log as of one moment. Records never change, so one list of them is a snapshot. If a record
 * goes before it is read, a newer list has its successor.
 */
async function readLog(
  path: string,
  list: () => Promise<readonly string[]>,
  read: (path: string) => Promise<FoundZnode>,
): Promise<readonly FoundZnode[]> {
  const known = new Map<string, FoundZnode>()
  const isMissing = (record: string): boolean => (known.get(record)?.kind ?? 'gone') === 'gone'
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const records = await list()
    for (const found of await inParallel(records.filter(isMissing), read, READS_IN_FLIGHT))
      known.set(found.path, found)
    if (!records.some(isMissing)) return records.map(record => known.get(record)!)
  }
  throw backupFailed(`${path} changes faster than this process can read it`)
}
