import type { ZooKeeper } from '@conclave/client'
import type { Clock } from '@conclave/core'
import { findElections, MAX_ELECTIONS, RECIPE_ROOTS } from '@conclave/recipes'
import type { Election } from '../contract/elections.ts'
import { Shared } from '../servers/shared.ts'
import { withRecentTerms } from './election-history.ts'
import { ElectionWatch } from './election-watch.ts'

/** The intervals between searches: after a change of `/elections`, while a dashboard is open, and otherwise. */
const SEARCH_INTERVALS_MS = { changed: 2_000, watched: 10_000, idle: 60_000 }

/** Finds users' elections, and follows each one, so that the timeline also has the failovers that nobody has watched. */
export class ElectionMonitor {
  readonly #zk: ZooKeeper
  readonly #clock: Clock
  readonly #onChange: () => void
  readonly #watches = new Map<string, ElectionWatch>()
  readonly #closing = new AbortController()
  readonly #searches: Shared<boolean>
  #searchedAtMs = -Infinity
  /** A new znode gets its first candidate a moment later, so a change is worth two searches. */
  #dueSearches = 0

  constructor(zk: ZooKeeper, clock: Clock, onChange: () => void) {
    this.#zk = zk
    this.#clock = clock
    this.#onChange = onChange
    this.#searches = new Shared(clock, () => this.#search())
  }

  /** By path. */
  get current(): Election[] {
    const nowMs = this.#clock.wallMs()
    return [...this.#watches.values()]
      .flatMap(({ current }) => (current === undefined ? [] : withRecentTerms(current, nowMs)))
      .filter(({ candidates, terms }) => candidates + terms.length > 0)
      .sort((a, b) => (a.path < b.path ? -1 : 1))
  }

  /** Searches first. */
  async list(): Promise<{ elections: Election[]; hasMore: boolean }> {
    const hasMore = await this.#searches.get()
    return { elections: this.current, hasMore }
  }

  /** Starts a search if one is due. */
  tick(isWatched: boolean): void {
    const intervalMs = SEARCH_INTERVALS_MS[this.#dueSearches > 0 ? 'changed' : isWatched ? 'watched' : 'idle']
    if (this.#zk.state !== 'connected' || this.#clock.nowMs() - this.#searchedAtMs < intervalMs) return
    this.#searches.get().catch(() => {})
  }

  close(): void {
    this.#closing.abort()
    this.#zk.forgetWatcher(RECIPE_ROOTS.election, this.#onRootChanged)
    for (const watch of this.#watches.values()) watch.close()
  }

  readonly #onRootChanged = (): void => {
    this.#dueSearches = 2
  }

  /** Returns whether there are more elections than the monitor follows. */
  async #search(): Promise<boolean> {
    const { signal } = this.#closing
    const options = { watch: this.#onRootChanged, signal }
    this.#searchedAtMs = this.#clock.nowMs()
    this.#dueSearches = Math.max(0, this.#dueSearches - 1)
    await Promise.allSettled([
      this.#zk.exists(RECIPE_ROOTS.election, options),
      this.#zk.getChildren(RECIPE_ROOTS.election, options),
    ])
    const { paths, hasMore } = await findElections(this.#zk, signal)
    signal.throwIfAborted()
    const wanted = [...new Set([...paths, ...this.current.map(({ path }) => path)])].slice(0, MAX_ELECTIONS)
    for (const [path, watch] of this.#watches) {
      if (wanted.includes(path)) continue
      watch.close()
      this.#watches.delete(path)
    }
    await Promise.all(wanted.filter(path => !this.#watches.has(path)).map(path => this.#follow(path)))
    return hasMore
  }

  #follow(path: string): Promise<void> {
    const watch = new ElectionWatch(this.#zk, path, this.#clock, this.#onChange)
    this.#watches.set(path, watch)
    return watch.start()
  }
}
