// Decides when the loads of one replica start. A burst of loads would fill a connection pool, and a health check that shares the pool
// would then fail. So without a limit from the user, the number of concurrent loads adapts like a congestion window: it grows
// while the loads stay as fast as the first ones, and shrinks when they slow down.

import { assert, type Machine } from '@conclave/core'

/** The smallest window, and the number of shards that a planned move passes at a time. It fits the usual pool of ten connections. */
export const LOAD_WINDOW = 8

/** A load is overdue after twice the usual duration, within these bounds. An overdue load leaves the window, so it blocks no other. */
export const OVERDUE_MS = { min: 1_000, max: 5_000 } as const

/** A load has waited for a shared resource if it takes this many times the usual duration. */
const CONGESTION_FACTOR = 1.5

/** The window grows by half in each round. A doubling would overshoot a pool by seconds of work. */
const GROWTH_PER_LOAD = 0.5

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
  /** Whether it has started within the smallest window. Only such loads show the usual duration. */
  readonly isSample: boolean
}

export class LoadQueueMachine<Id> implements Machine<LoadQueueEvent<Id>, LoadQueueEffect<Id>> {
  wakeAtMs: number | undefined
  readonly #limit: number | undefined
  /** Oldest first. The value says whether the load is a retry. */
  readonly #queued = new Map<Id, boolean>()
  /** The queued loads that requests wait for, in the order of their first requests. */
  readonly #wanted = new Set<Id>()
  readonly #running = new Map<Id, RunningLoad>()
  #window = LOAD_WINDOW
  #samples = { count: 0, meanMs: 0 }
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
      if (isBurstStart) this.#progressAtMs = nowMs
      this.#queued.set(event.id, event.isRetry)
    }
    if (event.type === 'want' || (event.type === 'add' && event.isWanted))
      if (this.#queued.has(event.id)) this.#wanted.add(event.id)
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
    if (load !== undefined) this.#adapt(load, nowMs - load.startMs)
  }

  #adapt({ isSample }: RunningLoad, durationMs: number): void {
    if (isSample) {
      // The mean follows the latest samples, because a database may get faster or slower.
      const count = Math.min(this.#samples.count + 1, LOAD_WINDOW)
      this.#samples = { count, meanMs: this.#samples.meanMs + (durationMs - this.#samples.meanMs) / count }
    }
    const change = durationMs > CONGESTION_FACTOR * this.#samples.meanMs ? -1 : GROWTH_PER_LOAD
    this.#window = this.#queued.size === 0 ? LOAD_WINDOW : Math.max(LOAD_WINDOW, this.#window + change)
  }

  /** Each overdue load makes room for two, so even a long chain of loads that wait for each other starts within seconds. */
  #hasRoom(nowMs: number): boolean {
    if (this.#limit !== undefined) return this.#running.size < this.#limit
    const counted = this.#inWindow(nowMs).length
    return counted < Math.max(Math.floor(this.#window), this.#running.size - counted)
  }

  #inWindow(nowMs: number): RunningLoad[] {
    return [...this.#running.values()].filter(load => nowMs < this.#overdueAtMs(load))
  }

  #overdueAtMs({ startMs }: RunningLoad): number {
    return startMs + Math.min(Math.max(OVERDUE_MS.min, 2 * this.#samples.meanMs), OVERDUE_MS.max)
  }

  #startNext(nowMs: number): LoadQueueEffect<Id> {
    const id = (this.#wanted.size > 0 ? this.#wanted : this.#queued).keys().next().value as Id
    const isRetry = this.#queued.get(id)!
    this.#queued.delete(id)
    this.#wanted.delete(id)
    const isSample = this.#running.size < LOAD_WINDOW || this.#samples.count === 0
    this.#running.set(id, { startMs: nowMs, isRetry, isSample })
    return { type: 'start', id }
  }

  validate(): void {
    assert(this.#running.size <= (this.#limit ?? Infinity), 'the running loads stay within the limit')
    assert(this.#queued.size === 0 || this.#running.size > 0, 'a load waits only behind a running load')
    assert(
      [...this.#wanted].every(id => this.#queued.has(id)),
      'only queued loads are wanted',
    )
  }

  inspect(): unknown {
    return { queued: this.#queued.size, running: this.#running.size, window: this.#window }
  }
}
