import type { ProgramInfo } from '@conclave/cluster'
import type { TrafficTrend } from '../contract/programs.ts'

/** Agents report their traffic this often. */
const PERIOD_MS = 10_000
const PERIODS = 90
const MAX_RESTARTS = 50

/** The last 15 minutes of one program's traffic and restarts. */
export class TrafficHistory {
  /** The latest value of each period in which the traffic has changed. A value holds until the next. */
  #changes: { readonly period: number; readonly traffic: ProgramInfo['traffic'] }[] = []
  #restarts: TrafficTrend['restarts'] = []
  #restartIds: ReadonlySet<string> | undefined

  add({ traffic, rollout, releases = [] }: ProgramInfo, atMs: number): void {
    const period = Math.floor(atMs / PERIOD_MS)
    const first = this.#changes.findLastIndex(change => change.period <= period - PERIODS)
    const kept = this.#changes.slice(Math.max(0, first)).filter(change => change.period < period)
    this.#changes = [...kept, { period, traffic }]
    // A short restart may begin and end between two statuses.
    const ids = [...releases, rollout].flatMap(each => each?.restartId ?? [])
    const isNew = (id: string): boolean =>
      (this.#restartIds?.has(id) === false || id === rollout?.restartId) &&
      !this.#restarts.some(({ restartId }) => restartId === id)
    const added = [...new Set(ids)].filter(isNew).map(restartId => ({ restartId, atMs, isRolledBack: false }))
    this.#restarts = [...this.#restarts, ...added]
      .slice(-MAX_RESTARTS)
      .map(each =>
        each.restartId === rollout?.restartId && rollout.phase === 'rollingBack'
          ? { ...each, isRolledBack: true }
          : each,
      )
    this.#restartIds = new Set([...(this.#restartIds ?? []), ...ids].slice(-2 * MAX_RESTARTS))
  }

  read(nowMs: number): TrafficTrend {
    const first = Math.floor(nowMs / PERIOD_MS) - PERIODS + 1
    const fromMs = first * PERIOD_MS
    const periods = Array.from(
      { length: PERIODS },
      (_, index) => this.#changes.findLast(({ period }) => period <= first + index)?.traffic ?? null,
    )
    return {
      fromMs,
      periodMs: PERIOD_MS,
      periods,
      restarts: this.#restarts.filter(({ atMs }) => atMs >= fromMs),
    }
  }
}
