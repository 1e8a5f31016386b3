// Compares the outcomes of a restart's new replicas with those of this host before the restart. The old replicas' present outcomes
// are no baseline, because old replicas call new ones, and fail with them.

import { findRise, type Comparison } from './failure-rule.ts'
import type { Release } from './release.ts'
import { SlidingWindow, sumTallies, type Tallies } from './tallies.ts'

export const BASELINE_MS = 300_000
/** The rule sees this much of the new replicas' past, besides their totals. A failure that begins late is then not diluted. */
export const RECENT_MS = 60_000
/** Each further look is a further chance of a false alarm. */
const JUDGING_INTERVAL_MS = 1_000

interface Candidate {
  readonly release: Release
  readonly before: Tallies
  readonly window: SlidingWindow<Tallies>
  after: Tallies
  judgedAtMs: number
  hasNews: boolean
  hasRisen: boolean
  /** A fast restart ends before its replicas have had traffic, so the judge continues for a while after the commit. */
  untilMs: number
}

export class ReleaseJudge {
  /** Its clock stands still during restarts, so neither a rejected release nor a long restart affects it. */
  #baseline = new SlidingWindow(BASELINE_MS, sumTallies)
  #pausedMs = 0
  #pausedAtMs: number | undefined
  #candidate: Candidate | undefined

  get wakeAtMs(): number | undefined {
    const candidate = this.#candidate
    return candidate?.hasNews ? candidate.judgedAtMs + JUDGING_INTERVAL_MS : undefined
  }

  get comparison(): Comparison {
    const { before = {}, after = {} } = this.#candidate ?? {}
    return { before, after }
  }

  /** Says whether a restart or a rollback runs on any host. */
  setRestarting(isRestarting: boolean, nowMs: number): void {
    if (isRestarting) return void (this.#pausedAtMs ??= nowMs)
    this.#pausedMs += nowMs - (this.#pausedAtMs ?? nowMs)
    this.#pausedAtMs = undefined
  }

  count(release: Release | undefined, tallies: Tallies, nowMs: number): void {
    const candidate = this.#candidate
    if (this.#pausedAtMs === undefined) this.#baseline.add(tallies, nowMs - this.#pausedMs)
    if (candidate === undefined || candidate.release !== release || nowMs >= candidate.untilMs) return
    candidate.window.add(tallies, nowMs)
    candidate.after = sumTallies([candidate.after, tallies])
    candidate.hasNews = !candidate.hasRisen
  }

  begin(release: Release, nowMs: number): void {
    this.#candidate = {
      release,
      before: this.#baseline.sum((this.#pausedAtMs ?? nowMs) - this.#pausedMs),
      window: new SlidingWindow(BASELINE_MS, sumTallies),
      after: {},
      judgedAtMs: -Infinity,
      hasNews: false,
      hasRisen: false,
      untilMs: Infinity,
    }
  }

  /** Describes a clear rise, once for each release. `isFinal` skips the wait for the next look. */
  findRise(nowMs: number, isFinal: boolean): string | undefined {
    const candidate = this.#candidate
    if (!candidate?.hasNews || (nowMs < this.wakeAtMs! && !isFinal)) return undefined
    const { before, after, window } = candidate
    const rise = findRise({ before, after: window.sum(nowMs, RECENT_MS) }) ?? findRise({ before, after })
    Object.assign(candidate, { judgedAtMs: nowMs, hasNews: false, hasRisen: rise !== undefined })
    return rise
  }

  /** The new release's outcomes replace the baseline, or a repaired release would excuse the next bad one. */
  commit(nowMs: number): void {
    const candidate = this.#candidate!
    this.#baseline = new SlidingWindow(BASELINE_MS, sumTallies)
    this.#baseline.add(candidate.window.sum(nowMs), (this.#pausedAtMs ?? nowMs) - this.#pausedMs)
    candidate.untilMs = nowMs + RECENT_MS
  }

  /** Ends the judging of a rejected release. */
  reject(): void {
    Object.assign(this.#candidate!, { hasNews: false, untilMs: -Infinity })
  }
}
