import { NoAuthError, type Stat, type ZooKeeper } from '@conclave/client'
import type { ReadZnode, TreeReader } from './tree-reader.ts'

/** How many lists of children to keep. Clients read a long list page by page. */
const MAX_LISTS = 8

interface KnownList {
  /** The zxid of the last change to the children. */
  readonly pzxid: bigint
  readonly names: readonly string[]
}

/** The znodes as the servers have them now. */
export class LiveTree implements TreeReader {
  readonly #zk: ZooKeeper
  /** An LRU cache, with the most recently used list last. */
  readonly #lists = new Map<string, KnownList>()

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  read(path: string): Promise<ReadZnode> {
    return this.#zk.getData(path)
  }

  async stat(path: string): Promise<Stat | null> {
    return this.#zk.exists(path).catch((error: unknown) => {
      if (error instanceof NoAuthError) return null
      throw error
    })
  }

  async children(path: string): Promise<readonly string[]> {
    const known = this.#lists.get(path)
    const isCurrent = known !== undefined && (await this.#zk.exists(path))?.pzxid === known.pzxid
    const list = isCurrent ? known : await this.#list(path)
    this.#lists.delete(path)
    this.#lists.set(path, list)
    if (this.#lists.size > MAX_LISTS) this.#lists.delete(this.#lists.keys().next().value!)
    return list.names
  }

  async #list(path: string): Promise<KnownList> {
    const { children, stat } = await this.#zk.getChildren(path)
    return { pzxid: stat.pzxid, names: children.toSorted() }
  }
}
