import { NoAuthError, NoNodeError, Permission, type Acl, type Stat } from '@conclave/client'
import type { ReadZnode, TreeReader } from './tree-reader.ts'

/** A minute in which znodes were changed. */
export interface Moment {
  /** The beginning of the minute, by the clock of the servers, in milliseconds since the epoch. */
  readonly timeMs: number
  /** The last transaction of the minute. */
  readonly zxid: bigint
  readonly changes: number
}

/** The tree history of an embedded server on this machine. */
export interface TreeHistory {
  /** The minutes to which the gateway can go back, the oldest first. */
  moments(): Promise<readonly Moment[]>
  /** The tree right after a transaction. Throws `UsageError` if the logs do not contain it any more. */
  treeAt(zxid: bigint): Promise<PastTree>
}

/** An earlier tree. */
export interface PastTree {
  /** Returns `undefined` if there was no such znode. */
  get(path: string): PastZnode | undefined
}

/** A znode of an earlier tree. */
export interface PastZnode extends ReadZnode {
  readonly acl: readonly Acl[]
  /** Names in no particular order. */
  readonly children: readonly string[]
}

/**
 * Reads an earlier tree. No server checks the access to it, so it contains only what everybody could read then.
 */
export class PastTreeReader implements TreeReader {
  readonly #tree: PastTree

  constructor(tree: PastTree) {
    this.#tree = tree
  }

  read(path: string): Promise<ReadZnode> {
    return Promise.resolve().then(() => this.#get(path))
  }

  stat(path: string): Promise<Stat | null> {
    return Promise.resolve(this.#tree.get(path)?.stat ?? null)
  }

  async children(path: string): Promise<readonly string[]> {
    await Promise.resolve()
    return this.#get(path).children.toSorted()
  }

  #get(path: string): PastZnode {
    const znode = this.#tree.get(path)
    if (znode === undefined) throw new NoNodeError({ operation: 'read the history of', path })
    const isPublic = znode.acl.some(
      ({ scheme, id, perms }) => scheme === 'world' && id === 'anyone' && (perms & Permission.read) !== 0,
    )
    if (!isPublic) throw new NoAuthError({ operation: 'read the history of', path })
    return znode
  }
}
