import type { ZooKeeper } from '@conclave/client'
import { lend } from '../lend.ts'
import type { WaitOptions } from '../wait.ts'
import type { CachedZnode } from './cached-tree.ts'
import { TreeCache, type CacheEvents } from './tree-cache.ts'

/**
 * A copy of one znode, which need not exist.
 *
 * Guarantees: after each change of the znode, the copy becomes equal to it. Quick changes become one event.
 *
 * Suspended: the copy keeps its last state. After the reconnect, the cache reads the znode only if it has changed.
 *
 * Session lost: the next session reads the znode again.
 *
 * Znodes: any. The cache only reads.
 */
export class NodeCache {
  readonly #path: string
  readonly #cache: TreeCache

  constructor(zk: ZooKeeper, path: string) {
    this.#path = path
    this.#cache = new TreeCache(zk, path, { maxDepth: 0 })
  }

  /** The znode, or `undefined` if it does not exist. */
  get current(): CachedZnode | undefined {
    return lend(this.#cache.current.get(this.#path))
  }

  /** Calls the listener at each change. The returned function removes the listener. */
  on<Name extends keyof CacheEvents>(name: Name, listener: (znode: CacheEvents[Name]) => void): () => void {
    return this.#cache.on(name, znode => listener(lend(znode)))
  }

  /** Resolves when the znode was read. Rejects if the server refuses to show it, which closes the cache. */
  start(options: WaitOptions = {}): Promise<void> {
    return this.#cache.start(options)
  }

  /** Ends all events. The last state stays readable. */
  close(): Promise<void> {
    return this.#cache.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
