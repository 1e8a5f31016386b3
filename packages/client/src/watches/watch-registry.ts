import { EventType, parentPath, type SetWatches2Request, type Stat } from '@conclave/protocol'
import type { WatchedEvent, Watcher } from './watched-event.ts'

/**
 * The kinds of one-shot watches on a server: on the data of a znode, on the creation of a missing znode, and on a list of
 * children.
 */
export type OneShotKind = 'data' | 'exist' | 'child'

/** The kinds of persistent watches: on one znode, and on a subtree. */
export type PersistentKind = 'persistent' | 'persistentRecursive'

export type WatchKind = OneShotKind | PersistentKind

export const ONE_SHOT_KINDS = ['data', 'exist', 'child'] as const
const KINDS = [...ONE_SHOT_KINDS, 'persistent', 'persistentRecursive'] as const

/** The watchers that share a watch of the server. */
class Watch extends Set<Watcher> {
  /** The last change that the first watcher has seen. Absent for a missing znode, and for a persistent watch. */
  seenZxid: bigint | undefined
}

type Watchers = Map<string, Watch>

/** The last change that would have fired a watch of this kind. */
export function changeZxidOf(kind: WatchKind, { mzxid, pzxid }: Stat): bigint {
  return kind === 'child' ? pzxid : mzxid
}

/** The maximum size of all paths in one `setWatches`. It keeps each frame far below the server's limit. */
const SET_WATCHES_BYTES = 128 * 1024

const EVENT_NAMES = new Map<number, Exclude<WatchedEvent['type'], 'sessionLost'>>([
  [EventType.nodeCreated, 'nodeCreated'],
  [EventType.nodeDeleted, 'nodeDeleted'],
  [EventType.nodeDataChanged, 'nodeDataChanged'],
  [EventType.nodeChildrenChanged, 'nodeChildrenChanged'],
])

/** The kinds of one-shot watches that an event triggers. */
const FIRED_KINDS: Record<Exclude<WatchedEvent['type'], 'sessionLost'>, readonly OneShotKind[]> = {
  nodeCreated: ['data', 'exist'],
  nodeDeleted: ['data', 'exist', 'child'],
  nodeDataChanged: ['data', 'exist'],
  nodeChildrenChanged: ['child'],
}

/** The watches of a session, by path with the chroot. The server forgets them with the connection, but the client does not. */
export class WatchRegistry {
  readonly #byKind: Readonly<Record<WatchKind, Watchers>> = {
    data: new Map(),
    exist: new Map(),
    child: new Map(),
    persistent: new Map(),
    persistentRecursive: new Map(),
  }

  /**
   * Whether recursive watches also get `nodeChildrenChanged`. Only a catch-up needs it, because otherwise they get an event for
   * each child.
   */
  reportsLists = false

  /** The number of watches. */
  get size(): number {
    let size = 0
    for (const watchers of Object.values(this.#byKind)) {
      for (const set of watchers.values()) size += set.size
    }
    return size
  }

  /** Adding the same watcher to the same path again has no effect. */
  add(kind: WatchKind, path: string, watcher: Watcher, seen?: Stat): void {
    let watch = this.get(kind, path)
    if (watch === undefined) {
      this.#byKind[kind].set(path, (watch = new Watch()))
      watch.seenZxid = seen && changeZxidOf(kind, seen)
    }
    watch.add(watcher)
  }

  /** The result stays the same object until the watch fires or is removed. */
  get(kind: WatchKind, path: string): Watch | undefined {
    return this.#byKind[kind].get(path)
  }

  /** A path appears once for each kind of watch. */
  *oneShotPaths(): Generator<string> {
    for (const kind of ONE_SHOT_KINDS) yield* this.#byKind[kind].keys()
  }

  /**
   * Removes and returns the watchers of an event, with the event for them. Returns none for an unknown event. See also
   * `takeChildWatchers`.
   */
  take(eventType: number, path: string): { type: WatchedEvent['type']; watchers: readonly Watcher[] } {
    const type = EVENT_NAMES.get(eventType)
    if (type === undefined) return { type: 'sessionLost', watchers: [] }
    const taken = new Set<Watcher>()
    for (const kind of FIRED_KINDS[type]) {
      for (const watcher of this.#byKind[kind].get(path) ?? []) taken.add(watcher)
      this.#byKind[kind].delete(path)
    }
    for (const watcher of this.#byKind.persistent.get(path) ?? []) taken.add(watcher)
    if (type !== 'nodeChildrenChanged' || this.reportsLists) this.#addRecursive(path, taken)
    return { type, watchers: [...taken] }
  }

  /**
   * Removes and returns the child watchers of the parent of a created or deleted znode, if a recursive watch serves them. The
   * server sends no `nodeChildrenChanged` for a recursive watch.
   */
  takeChildWatchers(eventType: number, path: string): { parent: string; watchers: readonly Watcher[] } {
    const parent = path === '/' ? path : parentPath(path)
    const isListChange = eventType === EventType.nodeCreated || eventType === EventType.nodeDeleted
    if (!isListChange || path === '/' || !this.has('persistentRecursive', parent)) {
      return { parent, watchers: [] }
    }
    const watchers = [...(this.#byKind.child.get(parent) ?? [])]
    this.#byKind.child.delete(parent)
    return { parent, watchers }
  }

  /** Adds the recursive watches at a path and its ancestors. */
  #addRecursive(path: string, into: Set<Watcher>): void {
    const { persistentRecursive } = this.#byKind
    if (persistentRecursive.size === 0) return
    for (let at = path; ; at = parentPath(at)) {
      for (const watcher of persistentRecursive.get(at) ?? []) into.add(watcher)
      if (at === '/') return
    }
  }

  /** Whether there is a watch of that kind at a path. */
  has(kind: WatchKind, path: string): boolean {
    return this.#byKind[kind].has(path)
  }

  /** Whether there is a persistent watch at exactly this path. */
  hasPersistent(path: string): boolean {
    return this.has('persistent', path) || this.has('persistentRecursive', path)
  }

  /** Whether there are one-shot watches at a path. */
  hasOneShot(path: string, which: 'data' | 'children' | 'any'): boolean {
    const onData = this.has('data', path) || this.has('exist', path)
    return (which !== 'children' && onData) || (which !== 'data' && this.has('child', path))
  }

  /** Removes a persistent watch. Returns `true` if it was the last of its kind at that path. */
  removePersistent(kind: PersistentKind, path: string, watcher: Watcher): boolean {
    const set = this.#byKind[kind].get(path)
    if (set?.delete(watcher) !== true || set.size > 0) return false
    this.#byKind[kind].delete(path)
    return true
  }

  /** Removes all persistent watches without an event. */
  dropPersistent(): void {
    this.#byKind.persistent.clear()
    this.#byKind.persistentRecursive.clear()
  }

  /** Removes the watches at a path without an event. */
  remove(path: string, which: 'data' | 'children' | 'any'): void {
    if (which !== 'children') {
      this.#byKind.data.delete(path)
      this.#byKind.exist.delete(path)
    }
    if (which !== 'data') this.#byKind.child.delete(path)
  }

  /** Removes one watcher from all one-shot watches at a path. */
  removeWatcher(path: string, watcher: Watcher): void {
    for (const kind of ONE_SHOT_KINDS) {
      const set = this.#byKind[kind].get(path)
      if (set?.delete(watcher) === true && set.size === 0) this.#byKind[kind].delete(path)
    }
  }

  /** Removes and returns all one-shot watches, by path. The next session sets the persistent ones again. */
  takeAll(): readonly (readonly [path: string, watcher: Watcher])[] {
    const taken = new Map<string, Set<Watcher>>()
    for (const kind of ONE_SHOT_KINDS) {
      const watchers = this.#byKind[kind]
      for (const [path, set] of watchers) taken.set(path, new Set([...(taken.get(path) ?? []), ...set]))
      watchers.clear()
    }
    return [...taken].flatMap(([path, set]) => [...set].map(watcher => [path, watcher] as const))
  }

  /** Returns the requests that set all watches again, or those of one path. The size of each request is limited. */
  *toSetWatches(relativeZxid: bigint, onlyPath?: string): Generator<SetWatches2Request> {
    let paths = noPaths()
    let bytes = 0
    const request = (): SetWatches2Request => ({
      relativeZxid,
      dataWatches: paths.data,
      existWatches: paths.exist,
      childWatches: paths.child,
      persistentWatches: paths.persistent,
      persistentRecursiveWatches: paths.persistentRecursive,
    })
    for (const kind of KINDS) {
      for (const path of this.#byKind[kind].keys()) {
        if (onlyPath !== undefined && path !== onlyPath) continue
        const pathBytes = 4 + Buffer.byteLength(path)
        if (bytes > 0 && bytes + pathBytes > SET_WATCHES_BYTES) {
          yield request()
          paths = noPaths()
          bytes = 0
        }
        paths[kind].push(path)
        bytes += pathBytes
      }
    }
    if (bytes > 0) yield request()
  }
}

function noPaths(): Record<WatchKind, string[]> {
  return { data: [], exist: [], child: [], persistent: [], persistentRecursive: [] }
}

/** Splits paths into batches that fit into one request even if each path is listed twice. */
export function* inParts(paths: Iterable<string>): Generator<readonly string[]> {
  let part: string[] = []
  let bytes = 0
  for (const path of paths) {
    const pathBytes = 2 * (4 + Buffer.byteLength(path))
    if (bytes > 0 && bytes + pathBytes > SET_WATCHES_BYTES) {
      yield part
      part = []
      bytes = 0
    }
    part.push(path)
    bytes += pathBytes
  }
  if (part.length > 0) yield part
}
