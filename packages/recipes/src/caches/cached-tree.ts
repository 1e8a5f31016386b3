import type { PersistentWatchEvent, WatchedEvent } from '@conclave/client'
import { baseName, childPath, parentPath, type Stat } from '@conclave/protocol'
import { WorkList } from './work-list.ts'

/** A copy of a znode. */
export interface CachedZnode {
  readonly path: string
  readonly data: Buffer | null
  readonly stat: Stat
}

/** A difference between two states of a cache. */
export interface CacheChange {
  readonly type: 'added' | 'changed' | 'removed'
  /** For `removed`, the last known state. */
  readonly znode: CachedZnode
}

/** A read that the copy needs. */
export interface CacheRead {
  readonly what: 'data' | 'children'
  readonly path: string
}

/**
 * The copy of a subtree, and what must be read to complete it. An event only marks what is stale. The reads decide, because
 * the server answers them in order, and each answer is newer than the event.
 *
 * Invariant: the parent of each cached znode is cached, except for the root.
 */
export class CachedTree {
  readonly #root: string
  readonly #maxDepth: number
  readonly #znodes = new Map<string, CachedZnode>()
  /** What users get. No decision depends on it, because users can modify it. */
  readonly #shown = new Map<string, CachedZnode>()
  /** The names of the cached children. Znodes without cached children have no entry. */
  readonly #children = new Map<string, Set<string>>()
  /** The copies of these sets that users have got. They follow each change. */
  readonly #shownChildren = new WeakMap<ReadonlySet<string>, Set<string>>()
  /** The znodes that this client may not read. No event tells when it may again. */
  readonly #forbidden = new Set<string>()
  #isRootMissing = false
  readonly #staleData = new WorkList()
  readonly #staleLists = new WorkList()
  /** Whether one-shot watches follow the tree. Then even an empty list of children must be read, to watch it. */
  hasOneShotWatches = false

  /** The root has the depth 0. */
  constructor(root: string, maxDepth: number) {
    this.#root = root
    this.#maxDepth = maxDepth
  }

  /** The cached znodes, by path. */
  get znodes(): ReadonlyMap<string, CachedZnode> {
    return this.#shown
  }

  /** The paths of the cached znodes. */
  paths(): Iterable<string> {
    return this.#znodes.keys()
  }

  /** The names of the cached children of a znode. */
  childrenOf(path: string): ReadonlySet<string> {
    return this.#children.get(path) ?? new Set()
  }

  /** Like `childrenOf`, but no decision depends on the set. */
  showChildrenOf(path: string): ReadonlySet<string> {
    const children = this.childrenOf(path)
    if (!this.#shownChildren.has(children)) this.#shownChildren.set(children, new Set(children))
    return this.#shownChildren.get(children)!
  }

  /** The next read, or `undefined` if the copy is complete. */
  nextRead(): CacheRead | undefined {
    const list = this.#staleLists.shift()
    if (list !== undefined) return { what: 'children', path: list }
    const data = this.#staleData.shift()
    return data === undefined ? undefined : { what: 'data', path: data }
  }

  /** The znodes whose changes can go unnoticed. The client itself verifies one-shot watches. */
  *unverifiedPaths(): Generator<string> {
    yield* this.#forbidden
    if (this.hasOneShotWatches) return
    if (this.#isRootMissing) yield this.#root
    yield* this.#znodes.keys()
  }

  /** Marks a znode as stale if its stat differs from the copy. Returns whether it does. */
  compare(path: string, found: Stat | null | 'forbidden'): boolean {
    const known = this.#znodes.get(path)?.stat
    const stat = found === 'forbidden' || found === null ? undefined : found
    if (found !== 'forbidden') this.#forbidden.delete(path)
    // The events of children do not renew the stat of their parent, so `pzxid` alone proves nothing.
    const hasOtherChildren =
      stat?.pzxid !== known?.pzxid &&
      this.#depthOf(path) < this.#maxDepth &&
      stat?.numChildren !== this.childrenOf(path).size
    const isStale = stat?.mzxid !== known?.mzxid || hasOtherChildren
    if (isStale) this.#staleData.add(path)
    return isStale
  }

  /** Remembers why a read has found nothing. After other failures, the same read would fail again. */
  noteAbsence(path: string, reason: 'missing' | 'forbidden' | 'unreadable'): void {
    if (reason === 'forbidden') this.#forbidden.add(path)
    if (path === this.#root) this.#isRootMissing = reason === 'missing'
  }

  /** A read has failed, and must be done again. */
  retry({ what, path }: CacheRead): void {
    if (what === 'data') this.#staleData.add(path)
    else this.#staleLists.add(path)
  }

  /** The watches were lost, or events were missed. */
  reload(): void {
    this.#staleData.add(this.#root)
    for (const path of this.#znodes.keys()) this.#staleData.add(path)
    if (!this.hasOneShotWatches) return
    for (const path of this.#znodes.keys()) this.#markList(path)
  }

  /** Marks what an event makes stale. */
  onEvent({ type, path }: WatchedEvent | PersistentWatchEvent): void {
    if (this.#depthOf(path) > this.#maxDepth) return
    if (type === 'missed') return this.reload()
    if (type !== 'nodeChildrenChanged') this.#staleData.add(path)
    if (type === 'nodeChildrenChanged' || type === 'sessionLost') this.#markList(path)
  }

  #markList(path: string): void {
    if (this.#depthOf(path) < this.#maxDepth) this.#staleLists.add(path)
  }

  #depthOf(path: string): number {
    if (this.#maxDepth === Infinity) return 0
    let depth = 0
    for (let at = path; at.length > this.#root.length; at = parentPath(at)) depth++
    return depth
  }

  /** A znode was read. */
  takeData(znode: CachedZnode): readonly CacheChange[] {
    const { path, stat } = znode
    const known = this.#znodes.get(path)
    // The parent is not cached yet. Reading its children will find this znode again.
    if (known === undefined && !this.#addToParent(path)) return []
    this.#znodes.set(path, { ...znode, stat: { ...stat } })
    this.#shown.set(path, znode)
    // A server that has lost its data uses the same zxids again.
    const isSame = known?.stat.ctime === stat.ctime
    const hasNewList =
      known === undefined
        ? stat.numChildren > 0 || (this.hasOneShotWatches && stat.ephemeralOwner === 0n)
        : !isSame || known.stat.pzxid !== stat.pzxid
    if (hasNewList) this.#markList(path)
    if (known === undefined) return [{ type: 'added', znode }]
    return isSame && known.stat.mzxid === stat.mzxid && known.stat.mtime === stat.mtime
      ? []
      : [{ type: 'changed', znode }]
  }

  /** Returns `false` if the parent is not cached. */
  #addToParent(path: string): boolean {
    if (path === this.#root) return true
    const parent = parentPath(path)
    if (!this.#znodes.has(parent)) return false
    const siblings = this.#children.get(parent)
    if (siblings === undefined) this.#children.set(parent, new Set([baseName(path)]))
    else for (const names of [siblings, this.#shownChildren.get(siblings)]) names?.add(baseName(path))
    return true
  }

  /** The names of the children of a znode were read. */
  takeChildren(path: string, names: readonly string[]): readonly CacheChange[] {
    if (!this.#znodes.has(path)) return []
    const known = this.childrenOf(path)
    const listed = new Set(names)
    const changes: CacheChange[] = []
    for (const name of known) if (!listed.has(name)) this.#remove(childPath(path, name), changes)
    for (const name of names) if (!known.has(name)) this.#staleData.add(childPath(path, name))
    return changes
  }

  /** There is no such znode, or this client may not read it. */
  takeAbsence(path: string): readonly CacheChange[] {
    const changes: CacheChange[] = []
    this.#remove(path, changes)
    return changes
  }

  /** Removes a znode after its descendants. */
  #remove(path: string, changes: CacheChange[]): void {
    const known = this.#znodes.get(path)
    if (known === undefined) return
    const shown = this.#shown.get(path)
    const znode = shown?.path === path ? shown : known
    for (const name of this.childrenOf(path)) this.#remove(childPath(path, name), changes)
    this.#znodes.delete(path)
    this.#shown.delete(path)
    this.#children.delete(path)
    const siblings = this.#children.get(parentPath(path))
    for (const names of [siblings, siblings && this.#shownChildren.get(siblings)])
      names?.delete(baseName(path))
    if (siblings?.size === 0) this.#children.delete(parentPath(path))
    changes.push({ type: 'removed', znode })
  }
}
