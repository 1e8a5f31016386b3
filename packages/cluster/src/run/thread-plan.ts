import type { Attempt, RunEffect } from './run-events.ts'
import { ThreadLoad } from './thread-load.ts'

/** How many isolated threads run at a time. Each costs as much memory as any other thread. */
const MAX_ISOLATED = 8
/** The wait after a thread has failed to load. It doubles with each further failure. */
const FIRST_BACKOFF_MS = 200
const MAX_BACKOFF_MS = 10_000
/** After this many failures in a row, the cause is not a passing one. */
const HOPELESS_FAILURES = 3
/** A load counts as hanging after this time, or after `LOAD_TIMEOUT_FACTOR` times the first load if that is longer. */
const MIN_LOAD_TIMEOUT_MS = 30_000
const LOAD_TIMEOUT_FACTOR = 10

/** The threads of a node, and when it starts another. */
export class ThreadPlan {
  readonly all = new Map<number, ThreadLoad>()
  readonly #areShared: boolean
  readonly #isBorrowed: boolean
  #lastId = 0
  /** Until one thread has loaded the code, others could load another version. */
  #hasLoaded = false
  #failures = 0
  /** The most regular threads that have been ready at once. */
  #peakReady = 1
  /** The failures in a row while the node has had fewer threads than at its peak. */
  #failedReplacements = 0
  #loadTimeoutMs = Infinity
  /** When the timeout of the loading threads began. Each start and each finished load resets it. */
  #loadingSinceMs = 0
  #notBeforeMs = 0
  #isWaiting = false

  constructor(areShared: boolean, isBorrowed: boolean) {
    this.#isBorrowed = isBorrowed
    this.#areShared = areShared
  }

  /** When a backoff or the load timeout ends. */
  get dueAtMs(): number {
    return Math.min(this.#isWaiting ? this.#notBeforeMs : Infinity, this.#loadDeadlineMs)
  }

  get canIsolate(): boolean {
    return this.count(({ isIsolated }) => isIsolated) < MAX_ISOLATED
  }

  /**
   * Whether the node cannot replace a thread that it has lost. Failures of additional threads do not count, because some intact
   * modules load only once per process, such as a module that listens on a port.
   */
  get isHopeless(): boolean {
    return this.#failedReplacements >= HOPELESS_FAILURES
  }

  get #ready(): number {
    return this.count(({ isRegular, state }) => isRegular && state === 'ready')
  }

  get #loadDeadlineMs(): number {
    for (const { state } of this.all.values())
      if (state === 'loading') return this.#loadingSinceMs + this.#loadTimeoutMs
    return Infinity
  }

  count(matches: (thread: ThreadLoad) => boolean): number {
    let count = 0
    for (const thread of this.all.values()) if (matches(thread)) count++
    return count
  }

  /** Plans a thread for these attempts alone. */
  isolate(attempts: readonly Attempt[], nowMs: number): void {
    this.#add({ isShared: attempts.length > 1, isIsolated: true }).add(attempts, nowMs)
  }

  loaded(thread: ThreadLoad, nowMs: number): void {
    if (!this.#hasLoaded)
      this.#loadTimeoutMs = Math.max(
        MIN_LOAD_TIMEOUT_MS,
        LOAD_TIMEOUT_FACTOR * (nowMs - this.#loadingSinceMs),
      )
    thread.state = 'ready'
    this.#hasLoaded = true
    this.#loadingSinceMs = nowMs
    this.#peakReady = Math.max(this.#peakReady, this.#ready)
    this.#failures = 0
    this.#failedReplacements = 0
  }

  /** Returns the threads whose load has timed out. They keep loading, so a node that was only slow recovers. */
  expireLoads(nowMs: number): readonly ThreadLoad[] {
    if (nowMs < this.#loadDeadlineMs) return []
    this.#loadingSinceMs = nowMs
    if (this.#ready < this.#peakReady) this.#failedReplacements = HOPELESS_FAILURES
    return [...this.all.values()].filter(({ state }) => state === 'loading')
  }

  failed(nowMs: number): void {
    if (this.#ready < this.#peakReady) this.#failedReplacements++
    this.#notBeforeMs = nowMs + Math.min(MAX_BACKOFF_MS, FIRST_BACKOFF_MS * 2 ** this.#failures++)
  }

  /** Starts planned threads, and regular threads until there are `wanted`. */
  start(wanted: number, nowMs: number, effects: RunEffect[]): void {
    let missing = wanted
    let loading = 0
    let isolated = 0
    for (const thread of this.all.values()) {
      if (thread.isRegular) missing--
      if (thread.state === 'loading') loading++
      if (thread.isIsolated && thread.state !== 'planned') isolated++
    }
    const start = (thread: ThreadLoad): void => {
      thread.state = 'loading'
      this.#loadingSinceMs = nowMs
      effects.push({ type: 'startThread', thread: thread.id, isShared: thread.isShared })
    }
    for (const thread of this.all.values())
      if (thread.state === 'planned' && isolated++ < MAX_ISOLATED) start(thread)
    // A node without tasks may need no further thread, but only a load can show that it has recovered.
    if (this.isHopeless) missing = 1 - loading
    if (!this.#hasLoaded || this.#failures > 0) missing = Math.min(missing, 1 - loading)
    this.#isWaiting = missing > 0 && nowMs < this.#notBeforeMs
    if (this.#isWaiting) return
    for (; missing > 0; missing--) start(this.#add({ isShared: this.#areShared, isIsolated: false }))
  }

  #add(kind: Pick<ThreadLoad, 'isShared' | 'isIsolated'>): ThreadLoad {
    const taken = new Set([...this.all.values()].filter(each => each.isRegular).map(({ place }) => place))
    let place = 0
    while (taken.has(place)) place++
    const thread = new ThreadLoad({ id: ++this.#lastId, place, isBorrowed: this.#isBorrowed, ...kind })
    this.all.set(thread.id, thread)
    return thread
  }
}
