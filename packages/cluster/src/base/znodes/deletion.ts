// The rules for deleting and replacing. `docs/architecture/deletions.md` lists every place that follows them.
//
// A process can pause for any time between its decision and its request. Meanwhile others can delete the thing, and give its name
// to a new one. A transaction can check only a path and a version, and the new znode begins with version 0 again. So:
//
// 1. A znode with children has a mark: a child with a random name, which is deleted last. Each transaction checks the mark.
// 2. A znode without children shares the generation of its folder. Each delete raises it, and each transaction checks it.
// 3. Nothing can check the delete of a file or an object, so its name is never used again. A sweep lists the names first, and
//    then asks for their owners. Only a restore brings names back, so a sweep also needs `guardSweep`.
// 4. Only an answer proves that a thing is unused. An error or a timeout proves nothing.

import { MultiError, NoNodeError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { codeOf, uuid } from '@conclave/core'
import { baseName, parentPath } from '@conclave/protocol'
import type { ClusterLayout } from './layout.ts'
import type { Znode } from './requests.ts'
import { decodeLastRestore } from './restoring.ts'

const MARK_PREFIX = 'mark-'
/** A removal takes few round trips, and each request stays far below the server's limit. */
const DELETES_PER_WRITE = 500

/** A znode as it was read. */
export interface Examined extends Znode {
  readonly path: string
  /** These operations fail once another znode has the path. */
  readonly identity: readonly TransactionOp[]
}

/** Sends a transaction. A leader adds its fence. */
export type Apply = (ops: readonly TransactionOp[]) => Promise<unknown>

/** Tells the wanted znode from others that had or will have its path. */
export type IsMeant = (znode: Znode) => boolean

/** Returns the path of a mark for the znode at `path`. */
export function newMark(zk: ZooKeeper, path: string): string {
  return `${path}/${MARK_PREFIX}${uuid(zk.platform.random)}`
}

export function isMark(path: string): boolean {
  return baseName(path).startsWith(MARK_PREFIX)
}

/**
 * Reads a znode under rule 1. Resolves to `undefined` if the znode is gone, or is not meant. A znode from a backup or from a
 * release before 0.5.0 gets its mark here.
 */
export async function examineTree(
  zk: ZooKeeper,
  path: string,
  isMeant: IsMeant,
): Promise<Examined | undefined> {
  try {
    for (;;) {
      const [listing, znode] = await Promise.all([zk.getChildren(path), zk.getData(path)])
      if (!isMeant(znode)) return undefined
      if (listing.stat.mzxid !== znode.stat.mzxid) continue
      const marks = listing.children.map(name => `${path}/${name}`).filter(isMark)
      if (marks.length > 0) return { ...znode, path, identity: marks.map(checkOf) }
      await zk.create(newMark(zk, path))
    }
  } catch (error) {
    if (error instanceof NoNodeError) return undefined
    throw error
  }
}

/**
 * Examines a znode and calls `act`, again if a change of the znode has failed its transaction. Resolves to `undefined` if the znode
 * is gone, or is not meant.
 */
export async function withTree<T>(
  zk: ZooKeeper,
  path: string,
  isMeant: IsMeant,
  act: (tree: Examined) => Promise<T>,
): Promise<T | undefined> {
  let tree = await examineTree(zk, path, isMeant)
  while (tree !== undefined) {
    const { czxid, mzxid, pzxid } = tree.stat
    try {
      return await act(tree)
    } catch (error) {
      if (!(error instanceof MultiError || error instanceof NoNodeError)) throw error
      tree = await examineTree(zk, path, znode => znode.stat.czxid === czxid && isMeant(znode))
      if (tree?.stat.mzxid === mzxid && tree.stat.pzxid === pzxid) throw error
    }
  }
  return undefined
}

/** Returns the transaction that replaces the data, unless the znode has changed. */
export function replaceOps({ path, stat, identity }: Examined, data: Buffer): TransactionOp[] {
  return [...identity, { op: 'setData', path, data, expectedVersion: stat.version }]
}

/** Like `replaceOps`, but also replaces the marks. So nobody who has examined the tree before can write to it any more. */
export function condemnOps(zk: ZooKeeper, tree: Examined, data: Buffer): TransactionOp[] {
  const identity = tree.identity.map(({ path }) => deleteOf(path))
  return [...replaceOps({ ...tree, identity }, data), { op: 'create', path: newMark(zk, tree.path) }]
}

/** Deletes a tree, also while others do the same. Throws `MultiError` or `NoNodeError` if its root has changed or is gone. */
export async function deleteTree(zk: ZooKeeper, tree: Examined, apply: Apply): Promise<void> {
  const { path, stat, identity } = tree
  const guards: TransactionOp[] = [...identity, { op: 'check', path, expectedVersion: stat.version }]
  const last = guards.map(guard => guard.path)
  // Our own trees have two levels, so listing their leaves would be wasted.
  for (let depth = 1; ;) {
    try {
      const paths = (await descendantsOf(zk, path, depth)).filter(each => !last.includes(each))
      while (paths.length > DELETES_PER_WRITE)
        await apply([...guards, ...paths.splice(0, DELETES_PER_WRITE).map(deleteOf)])
      return void (await apply([...guards, ...[...paths, ...last].map(deleteOf)]))
    } catch (error) {
      if (codeOf(error) === 'NOT_EMPTY') depth++
      else if (codeOf(error) !== 'NO_NODE') throw error
      else if ((await Promise.all(last.map(each => zk.exists(each)))).includes(null)) throw error
    }
  }
}

/** Reads a znode under rule 2. Throws `NoNodeError`. */
export async function examineLeaf(zk: ZooKeeper, path: string): Promise<Examined> {
  const folder = parentPath(path)
  const [{ stat }, znode] = await Promise.all([zk.getData(folder), zk.getData(path)])
  return { ...znode, path, identity: [{ op: 'check', path: folder, expectedVersion: stat.version }] }
}

/** Returns the transaction that deletes a znode under rule 2, unless it has changed. */
export function deleteLeafOps({ path, stat, identity }: Examined): TransactionOp[] {
  return [
    ...identity,
    { op: 'delete', path, expectedVersion: stat.version },
    { op: 'setData', path: parentPath(path), data: null },
  ]
}

/** Tells whether the decision of a sweep still holds. */
export interface SweepGuard {
  /** Resolves to `false` while a backup may need the value, and if a restore may have brought its owner back. */
  readonly holds: () => Promise<boolean>
  /** Fails a transaction after a restore has begun. */
  readonly check: TransactionOp
}

/** Call this between the listing of a sweep and its questions. The server of this session then knows the owner of each listed name. */
export async function guardSweep(zk: ZooKeeper, layout: ClusterLayout): Promise<SweepGuard> {
  const [, { stat: before }] = await Promise.all([zk.sync(layout.root), zk.getData(layout.root)])
  const holds = async (): Promise<boolean> => {
    const [, root, backups] = await Promise.all([
      zk.sync(layout.root),
      zk.getData(layout.root),
      zk.exists(layout.backups),
    ])
    const isSame = root.stat.mzxid === before.mzxid && !decodeLastRestore(root.data, layout.root).isRestoring
    return isSame && (backups?.numChildren ?? 0) === 0
  }
  return { holds, check: { op: 'check', path: layout.root, expectedVersion: before.version } }
}

/** Lists down to `depth` levels below the children. Each path comes after its own descendants. */
async function descendantsOf(zk: ZooKeeper, path: string, depth: number): Promise<string[]> {
  const paths = (await zk.getChildren(path)).children.map(name => `${path}/${name}`)
  if (depth === 0) return paths
  const deeper = await Promise.all(paths.map(child => descendantsOf(zk, child, depth - 1)))
  return [...deeper.flat(), ...paths]
}

function checkOf(path: string): TransactionOp {
  return { op: 'check', path }
}

function deleteOf(path: string): TransactionOp {
  return { op: 'delete', path }
}
