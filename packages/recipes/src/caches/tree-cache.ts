import {
  ClientClosedError,
  isTransient,
  NoAuthError,
  NoNodeError,
  UnimplementedError,
  verifyWatched,
  type PersistentWatch,
  type WatchedEvent,
  type ZooKeeper,
} from '@conclave/client'
import {
  Backoff,
  checkOptions,
  ClosedError,
  deferred,
  Lifecycle,
  orAborted,
  sleep,
  TypedEmitter,
  type OptionNames,
} from '@conclave/core'
import { limited, type WaitOptions } from '../wait.ts'
import { CachedTree, type CacheChange, type CachedZnode, type CacheRead } from './cached-tree.ts'

export interface TreeCacheOptions {
  /** How many levels below the root to cache. 1 means the root and its children. Default: all. */
  readonly maxDepth?: number | undefined
}

/** The changes of a cache. A parent is added before its children, and removed after them. */
export interface CacheEvents {
  added: CachedZnode
  /** The znode has new data, or was deleted and created again. */
  changed: CachedZnode
  /** The last known state of a deleted znode. */
  removed: CachedZnode
}

/** The maximum number of reads in flight, so that many caches that start together do not flood the servers. */
const MAX_READS = 256

const OPTIONS: OptionNames<TreeCacheOptions> = { maxDepth: true }

/**
 * A copy of a znode and its descendants.
 *
 * Guarantees: after each change of the tree, the copy becomes equal to it. Each event comes after `current` has changed. A znode
 * that exists only briefly can be missed, and quick changes of one znode become one event. Znodes that
 * cannot be read are left out, for example because of missing permissions. They return some seconds after the permission.
 *
 * Suspended: the copy keeps its last state. After the reconnect, the cache reads only the data that has changed.
 *
 * Session lost: as after a suspension.
 *
 * Znodes: any. The cache only reads.
 */
export class TreeCache {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #maxDepth: number
  readonly #tree: CachedTree
  readonly #events = new TypedEmitter<CacheEvents>()
  readonly #lifecycle: Lifecycle
  readonly #backoff: Backoff
  readonly #loaded = deferred()
  #watch: PersistentWatch | undefined
  #readsInFlight = 0
  #isPausing = false
  #stopVerifying: (() => void) | undefined

  constructor(zk: ZooKeeper, path: string, options: TreeCacheOptions = {}) {
    checkOptions('TreeCache', options, OPTIONS)
    this.#zk = zk
    this.#path = path
    this.#maxDepth = options.maxDepth ?? Infinity
    this.#tree = new CachedTree(path, this.#maxDepth)
    this.#lifecycle = new Lifecycle(`the cache of ${path}`)
    this.#backoff = new Backoff(zk.platform.random)
    // Avoid an unhandled rejection if nobody calls `start`.
    this.#loaded.promise.catch(() => {})
  }

  /** The cached znodes, by path. Parents come before their children. The map changes with the tree. */
  get current(): ReadonlyMap<string, CachedZnode> {
    return this.#tree.znodes
  }

  /** The names of the cached children of a znode. */
  childrenOf(path: string): ReadonlySet<string> {
    return this.#tree.showChildrenOf(path)
  }

  /** Calls the listener at each change. The returned function removes the listener. */
  on<Name extends keyof CacheEvents>(name: Name, listener: (znode: CacheEvents[Name]) => void): () => void {
    return this.#events.on(name, listener)
  }

  /** Resolves when the copy is complete. Rejects if the server refuses to show the root, which closes the cache. */
  async start(options: WaitOptions = {}): Promise<void> {
    this.#lifecycle.start()
    this.#stopVerifying = verifyWatched(this.#zk, {
      paths: () => this.#tree.unverifiedPaths(),
      comparison: path => found => {
        const isStale = this.#tree.compare(path, found)
        if (isStale) this.#readAhead()
        return isStale
      },
    })
    try {
      await limited(this.#zk.platform.clock, `the start of the cache of ${this.#path}`, options, signal => {
        this.#load().catch(this.#loaded.reject)
        return orAborted(this.#loaded.promise, signal)
      })
    } catch (error) {
      void this.close()
      throw error
    }
  }

  /** Ends all events. The last state stays readable. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#loaded.reject(new ClosedError(`the cache of ${this.#path}`))
      this.#stopVerifying?.()
      // Without a connection, the removal of the watch has to wait for the reconnect.
      void this.#watch?.close()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #isOpen(): boolean {
    return this.#lifecycle.state === 'started'
  }

  async #load(): Promise<void> {
    await this.#setWatch()
    // Reads before it handles events: an event that needs no read would otherwise count the empty copy as complete.
    this.#reload()
    if (this.#watch !== undefined) void this.#follow(this.#watch)
  }

  /**
   * Sets one recursive watch for the tree. Servers before 3.6 do not support recursive watches, so there each read sets
   * a watch.
   */
  async #setWatch(): Promise<void> {
    this.#tree.hasOneShotWatches = this.#maxDepth === 0
    while (this.#isOpen && !this.#tree.hasOneShotWatches) {
      try {
        const watch = await this.#zk.watch(this.#path, { recursive: true, known: () => this.#tree.paths() })
        if (!this.#isOpen) return void watch.close()
        this.#watch = watch
        return
      } catch (error) {
        if (error instanceof UnimplementedError) this.#tree.hasOneShotWatches = true
        else if (!isTransient(error) || this.#zk.state === 'closed') throw error
        else await this.#pause()
      }
    }
  }

  async #follow(watch: PersistentWatch): Promise<void> {
    try {
      for await (const event of watch) this.#onEvent(event)
    } catch {
      // The client has moved to a server that does not support recursive watches.
      this.#tree.hasOneShotWatches = true
      this.#reload()
    }
  }

  #reload(): void {
    this.#tree.reload()
    this.#readAhead()
  }

  readonly #onEvent = (event: Parameters<CachedTree['onEvent']>[0]): void => {
    this.#tree.onEvent(event)
    this.#readAhead()
  }

  readonly #onOneShot = (event: WatchedEvent): void => this.#onEvent(event)

  /** Starts as many reads as the limit permits. */
  #readAhead(): void {
    while (this.#isOpen && !this.#isPausing && this.#readsInFlight < MAX_READS) {
      const next = this.#tree.nextRead()
      if (next === undefined) {
        if (this.#readsInFlight === 0) this.#loaded.resolve()
        return
      }
      this.#readsInFlight++
      void this.#read(next)
    }
  }

  async #read(read: CacheRead): Promise<void> {
    const { what, path } = read
    const watch = this.#tree.hasOneShotWatches ? this.#onOneShot : undefined
    try {
      if (what === 'data') {
        const { data, stat } = await this.#zk.getData(path, { watch })
        this.#report(this.#tree.takeData({ path, data, stat }))
      } else {
        const { children } = await this.#zk.getChildren(path, { watch })
        this.#report(this.#tree.takeChildren(path, children))
      }
      this.#backoff.reset()
    } catch (error) {
      if (error instanceof NoNodeError || error instanceof NoAuthError) await this.#onAbsence(read, error)
      else this.#onFailure(read, error as Error)
    }
    this.#readsInFlight--
    this.#readAhead()
  }

  #report(changes: readonly CacheChange[]): void {
    if (this.#isOpen) for (const { type, znode } of changes) this.#events.emit(type, znode)
  }

  async #onAbsence({ what, path }: CacheRead, error: Error): Promise<void> {
    // Only a read of the data decides whether the znode is gone.
    if (what === 'children') return this.#tree.retry({ what: 'data', path })
    this.#tree.noteAbsence(path, error instanceof NoAuthError ? 'forbidden' : 'missing')
    this.#report(this.#tree.takeAbsence(path))
    if (path !== this.#path) return
    if (error instanceof NoAuthError) return this.#loaded.reject(error)
    // Only the root needs an `exists` watch. If another znode is recreated, the watch on its parent reports that.
    if (!this.#tree.hasOneShotWatches) return
    try {
      const stat = await this.#zk.exists(path, { watch: this.#onOneShot })
      if (stat !== null) this.#tree.retry({ what, path })
    } catch (failure) {
      // A hidden znode has appeared between the two reads.
      if (failure instanceof NoAuthError) return this.#tree.retry({ what, path })
      this.#onFailure({ what, path }, failure as Error)
    }
  }

  #onFailure(read: CacheRead, error: Error): void {
    const isOver = error instanceof ClientClosedError || this.#zk.state === 'closed'
    // After the start, this does nothing.
    if (isOver || !isTransient(error)) this.#loaded.reject(error)
    if (isOver) return
    if (!isTransient(error)) return this.#leaveOut(read)
    this.#tree.retry(read)
    void this.#pause()
  }

  /** The same read would fail again. The next change of the znode starts a new read. */
  #leaveOut({ what, path }: CacheRead): void {
    this.#tree.noteAbsence(path, 'unreadable')
    this.#report(what === 'data' ? this.#tree.takeAbsence(path) : this.#tree.takeChildren(path, []))
  }

  /** Reads again after a delay. All reads that fail together share the delay. */
  async #pause(): Promise<void> {
    if (this.#isPausing) return
    this.#isPausing = true
    await sleep(this.#zk.platform.clock, this.#backoff.nextDelayMs())
    this.#isPausing = false
    this.#readAhead()
  }
}
