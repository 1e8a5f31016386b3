// The znodes of a hub's applications. A tree is a top-level znode with its descendants, and with the histories of its configurations.

import { createHash } from 'node:crypto'
import type { MultiResult, TransactionOp, ZooKeeper } from '@conclave/client'
import { isCount, isRecord } from '@conclave/core'
import { parentPath, pathProblem, SHORT_LEASES_PATH, type Acl } from '@conclave/protocol'
import { HISTORY_ROOT, isTtlLock } from '@conclave/recipes'
import { CLUSTERS_PATH, HUB_ACCESS_PATH } from '../../../base/znodes/layout.ts'

const RESERVED = [CLUSTERS_PATH, HUB_ACCESS_PATH, '/zookeeper']

/** A persistent znode without its data. */
export interface TreeZnode {
  readonly path: string
  readonly acl: readonly Acl[]
  /** The number of the next sequential child. */
  readonly counter: number
  /** Decimal. */
  readonly mzxid: string
  readonly mtime: number
  /** The hash of the data. Absent for a znode without data, and empty for empty data. */
  readonly digest?: string | undefined
  /** Whether it is a version in the history of a configuration. Its digest leaves out the number, which a restore changes. */
  readonly isVersion?: true | undefined
}

/** By path. Parents come first. */
export type Trees = ReadonlyMap<string, TreeZnode>

/** What each step of the restore of a tree works with. Every step is idempotent. */
export interface TreeSource {
  readonly zk: ZooKeeper
  readonly saved: Trees
  readonly dataOf: (path: string) => Promise<Buffer | null>
  /** Use this for deletes and overwrites, because it fails once another restore has begun. */
  readonly write: (...ops: TransactionOp[]) => Promise<readonly MultiResult[]>
  readonly signal: AbortSignal | undefined
}

/** Refuses reserved paths, so that a forged backup cannot overwrite the znodes of clusters or the secrets of the hub. */
export function isTreeZnode(value: unknown): value is TreeZnode {
  const { path, acl, counter, mzxid } = isRecord(value) ? value : {}
  const isPath = typeof path === 'string' && pathProblem(path) === undefined && !isReserved(path)
  return isPath && Array.isArray(acl) && isCount(counter) && /^\d+$/.test(String(mzxid))
}

export function digestOf(data: Uint8Array | string | null): string | undefined {
  if (data === null) return undefined
  return data.length === 0 ? '' : createHash('sha256').update(data).digest('base64url')
}

export function treeOf(path: string): string {
  const own = path.startsWith(`${HISTORY_ROOT}/`) ? path.slice(HISTORY_ROOT.length) : path
  return `/${own.split('/')[1]}`
}

/** Whether the path belongs to the clusters, the hub or the servers. */
export function isReserved(path: string): boolean {
  return RESERVED.includes(`/${path.split('/')[1]}`)
}

/** Hubs create these znodes themselves. They are not reserved, because the backup of a 0.9.0 hub can contain them. */
export function isShortLeasePath(path: string): boolean {
  return treeOf(path) === SHORT_LEASES_PATH
}

/** The paths of the locks with a time to live. A znode with such a name is no lock if it has data, or a child besides the holder. */
export function ttlLocksIn(trees: Trees): ReadonlySet<string> {
  const locks = new Set<string>()
  for (const { path, digest = '' } of trees.values()) {
    if (isTtlLock(path) && digest === '') locks.add(path)
    if (path !== '/' && !path.endsWith('/holder')) locks.delete(parentPath(path))
  }
  return locks
}

/** Whether the path or one of its ancestors passes the test. */
export function isWithin(path: string, test: (path: string) => boolean): boolean {
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1))
    if (test(path.slice(0, end))) return true
  return false
}

export function groupBy<Item>(items: Iterable<Item>, keyOf: (item: Item) => string): Map<string, Item[]> {
  const groups = new Map<string, Item[]>()
  for (const item of items) {
    const key = keyOf(item)
    if (!groups.has(key)) groups.set(key, [])
    groups.get(key)!.push(item)
  }
  return groups
}
