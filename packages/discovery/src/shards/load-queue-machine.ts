// Decides when the loads of one replica start. A burst of loads would fill a connection pool, and a health check that shares the pool
// would then fail. So without a limit from the user, the number of concurrent loads adapts like a congestion window: it grows
// while the loads stay as fast as the first ones, and shrinks when they slow down.
// Long loads grow the window too slowly for the requests that wait for them. Such loads may exceed the window, but stay below twice
// the concurrency that has proved fast. A health check in the same pool then waits for about one load.

import { assert, type Machine } from '@conclave/core'

/** The smallest window, and the number of shards that a planned move passes at a time. It fits the usual pool of ten connections. */
export const LOAD_WINDOW = 8

/** A load is overdue after twice the usual duration, within these bounds. An overdue load leaves the window, so it blocks no other. */
export const OVERDUE_MS = { min: 1_000, max: 5_000 } as const

/** A load has waited for a shared resource if it takes this many times the usual duration. */
const CONGESTION_FACTOR = 1.5

/** The window grows by half in each round. A doubling would overshoot a pool by seconds of work. */
const GROWTH_PER_LOAD = 0.5

/** A load should finish within this time after its first request. That leaves the move 2 s of a timeout of 15 s. */
const WANTED_DEADLINE_MS = 13_000

/** This many concurrent loads count as fast without proof. It is the size of the usual pool. */
const USUAL_POOL_SIZE = 10

/** Running loads count as work in progress for this long after the last success, or after the first load of a burst. */
export const STALL_MS = 10_000

export type LoadQueueEvent<Id> =
  | { readonly type: 'add'; readonly id: Id; readonly isRetry: boolean; readonly isWanted: boolean }
  /** A request waits for this load. */
  | { readonly type: 'want'; readonly id: Id }
  /** `dropped`: the load has not started, has thrown, hangs, or was abandoned. */
  | { readonly type: 'end'; readonly id: Id; readonly outcome: 'loaded' | 'dropped' }
  | { readonly type: 'wake' }

export interface LoadQueueEffect<Id> {
  readonly type: 'start'
  readonly id: Id
}

interface RunningLoad {
  readonly startMs: number
  readonly isRetry: boolean
  /** How many loads were running at its start, including itself. */
  readonly concurrency: number
}

export class LoadQueueMachine<Id> implements Machine<LoadQueueEvent<Id>, LoadQueueEffect<Id>> {
  wakeAtMs: number | undefined
  readonly #limit: number | undefined
  /** Oldest first. The value says whether the load is a retry. */
  readonly #queued = new Map<Id, boolean>()
  /** The queued loads that requests wait for, with the times of their first requests. Oldest first. */
  readonly #wanted = new Map<Id, number>()
  readonly #running = new Map<Id, RunningLoad>()
  #window = LOAD_WINDOW
  #samples = { count: 0, meanMs: 0 }
  /** The highest concurrency at which a load has stayed fast, since the last congestion. */
  #fastConcurrency = USUAL_POOL_SIZE
  /** When a load of this burst has last succeeded slowly beyond the smallest window. */
  #congestedAtMs: number | undefined
  #progressAtMs = -Infinity

  /** A limit replaces the window, and counts overdue loads too. */
  constructor(limit: number | undefined) {
    this.#limit = limit
  }

  /** Until when loads can explain a failed health check. Loads that throw or hang do not extend this time. */
  get busyUntilMs(): number {
    return this.#progressAtMs + (this.#isLoading ? STALL_MS : 0)
  }

  get #isLoading(): boolean {
    return [...this.#running.values()].some(({ isRetry }) => !isRetry)
  }

  step(event: LoadQueueEvent<Id> & { readonly nowMs: number }): readonly LoadQueueEffect<Id>[] {
    const { nowMs } = event
    if (event.type === 'add') {
      const isBurstStart = !event.isRetry && !this.#isLoading && this.#queued.size === 0
      if (isBurstStart) {
        this.#progressAtMs = nowMs
        this.#congestedAtMs = undefined
      }
      this.#queued.set(event.id, event.isRetry)
    }
    if (event.type === 'want' || (event.type === 'add' && event.isWanted))
      if (this.#queued.has(event.id) && !this.#wanted.has(event.id)) this.#wanted.set(event.id, nowMs)
    if (event.type === 'end') this.#end(event.id, event.outcome, nowMs)
    const effects: LoadQueueEffect<Id>[] = []
    while (this.#queued.size > 0 && this.#hasRoom(nowMs)) effects.push(this.#startNext(nowMs))
    const [oldest] = this.#queued.size > 0 && this.#limit === undefined ? this.#inWindow(nowMs) : []
    this.wakeAtMs = oldest && this.#overdueAtMs(oldest)
    return effects
  }

  #end(id: Id, outcome: 'loaded' | 'dropped', nowMs: number): void {
    const load = this.#running.get(id)
    this.#queued.delete(id)
    this.#wanted.delete(id)
    this.#running.delete(id)
    if (outcome === 'dropped') return
    this.#progressAtMs = nowMs
    if (load !== undefined) this.#adapt(load, nowMs)
  }

  #adapt({ startMs, concurrency }: RunningLoad, nowMs: number): void {
    const durationMs = nowMs - startMs
    // Only loads within the smallest window show the usual duration, unless all of them hang.
    const isSample = concurrency <= LOAD_WINDOW || this.#samples.count === 0
    if (isSample) {
      // The mean follows the latest samples, because a database may get faster or slower.
      const count = Math.min(this.#samples.count + 1, LOAD_WINDOW)
      this.#samples = { count, meanMs: this.#samples.meanMs + (durationMs - this.#samples.meanMs) / count }
    }
    const isSlow = durationMs > CONGESTION_FACTOR * this.#samples.meanMs
    if (isSlow && !isSample) this.#congestedAtMs = nowMs
    if (this.#congestedAtMs !== undefined) this.#fastConcurrency = USUAL_POOL_SIZE
    else if (!isSlow) this.#fastConcurrency = Math.max(this.#fastConcurrency, concurrency)
    const change = isSlow ? -1 : GROWTH_PER_LOAD
    this.#window = this.#queued.size === 0 ? LOAD_WINDOW : Math.max(LOAD_WINDOW, this.#window + change)
  }

  /** Each overdue load makes room for two, so even a long chain of loads that wait for each other starts within seconds. */
  #hasRoom(nowMs: number): boolean {
    if (this.#limit !== undefined) return this.#running.size < this.#limit
    if (this.#running.size < this.#concurrencyForRequests(nowMs)) return true
    const counted = this.#inWindow(nowMs).length
    return counted < Math.max(Math.floor(this.#window), this.#running.size - counted)
  }

  /** How many loads must run now to serve the waiting requests in time, if that number doubles in each further round. */
  #concurrencyForRequests(nowMs: number): number {
    const [wantedAtMs] = this.#wanted.values()
    if (wantedAtMs === undefined || this.#congestedAtMs !== undefined || this.#samples.meanMs === 0) return 0
    const rounds = Math.max(1, Math.floor((wantedAtMs + WANTED_DEADLINE_MS - nowMs) / this.#samples.meanMs))
    const needed = (this.#running.size + this.#wanted.size) / (2 ** rounds - 1)
    return Math.min(needed, 2 * this.#fastConcurrency - 1)
  }

  #inWindow(nowMs: number): RunningLoad[] {
    return [...this.#running.values()].filter(load => nowMs < this.#overdueAtMs(load))
  }

  /** A slow success restarts the time, because it shows that the other loads wait in a line that moves. */
  #overdueAtMs({ startMs }: RunningLoad): number {
    return (
      Math.max(startMs, this.#congestedAtMs ?? startMs) +
      Math.min(Math.max(OVERDUE_MS.min, 2 * this.#samples.meanMs), OVERDUE_MS.max)
    )
  }

  #startNext(nowMs: number): LoadQueueEffect<Id> {
    const id = (this.#wanted.size > 0 ? this.#wanted : this.#queued).keys().next().value as Id
    const isRetry = this.#queued.get(id)!
    this.#queued.delete(id)
    this.#wanted.delete(id)
    this.#running.set(id, { startMs: nowMs, isRetry, concurrency: this.#running.size + 1 })
    return { type: 'start', id }
  }

  validate(): void {
    assert(this.#running.size <= (this.#limit ?? Infinity), 'the running loads stay within the limit')
    assert(this.#queued.size === 0 || this.#running.size > 0, 'a load waits only behind a running load')
    assert(
      [...this.#wanted.keys()].every(id => this.#queued.has(id)),
      'only queued loads are wanted',
    )
  }

  inspect(): unknown {
    return { queued: this.#queued.size, running: this.#running.size, window: this.#window }
  }
}
