// Compares the outcomes of a restart's new replicas with those of this host before the restart. The old replicas' present outcomes
// are no baseline, because old replicas call new ones, and fail with them.
// In a bake, the quick rule only raises a suspicion, which pauses the restart. The verdict needs a rise that lasts.

import { percentileOf } from './latencies.ts'
import { sumOutcomes, type Outcomes } from './outcomes.ts'
import { BASELINE_MS, RECENT_MS, ReleaseEvidence, type Findings } from './release-evidence.ts'
import type { RestartOrder } from './release-events.ts'
import type { Release } from './release.ts'
import { SlidingWindow } from './tallies.ts'

/** A suspicion ends after this time without a verdict. @internal */
export const MAX_PAUSE_MS = 30_000
/** A suspect is rejected after this time if nothing has succeeded. */
export const TOTAL_FAILURE_MS = 8_000
/** Each further look is a further chance of a false alarm. */
const JUDGING_INTERVAL_MS = 1_000

interface Candidate {
  readonly release: Release
  readonly evidence: ReleaseEvidence
  readonly bakes: boolean
  judgedAtMs: number
  hasNews: boolean
  hasRisen: boolean
  suspectedAtMs?: number | undefined
  samplesPerSecond?: number
  /** A fast restart ends before its replicas have had traffic, so the judge continues for a while after the commit. */
  untilMs: number
}

export class ReleaseJudge {
  /** The baseline's 99th percentile, as of the last `measure`. */
  p99Ms: number | undefined
  /** Its clock stands still during restarts, so neither a rejected release nor a long restart affects it. */
  #baseline = new SlidingWindow(BASELINE_MS, sumOutcomes)
  #pausedMs = 0
  #pausedAtMs: number | undefined
  #candidate: Candidate | undefined

  get wakeAtMs(): number | undefined {
    const candidate = this.#candidate
    return candidate?.hasNews || this.suspect !== undefined
      ? candidate!.judgedAtMs + JUDGING_INTERVAL_MS
      : undefined
  }

  get findings(): Findings {
    return this.#candidate?.evidence.findings ?? { before: {}, after: {} }
  }

  /** The release that awaits a verdict. */
  get suspect(): Release | undefined {
    return this.#candidate?.suspectedAtMs === undefined ? undefined : this.#candidate.release
  }

  /** The requests that the suspect needs for its verdict. */
  get samplesPerSecond(): number | undefined {
    return this.suspect && this.#candidate!.samplesPerSecond
  }

  /** Says whether a restart or a rollback runs on any host. */
  setRestarting(isRestarting: boolean, nowMs: number): void {
    if (isRestarting) return void (this.#pausedAtMs ??= nowMs)
    this.#pausedMs += nowMs - (this.#pausedAtMs ?? nowMs)
    this.#pausedAtMs = undefined
  }

  count(release: Release | undefined, outcomes: Outcomes, nowMs: number): void {
    const candidate = this.#candidate
    if (this.#pausedAtMs === undefined) this.#baseline.add(outcomes, this.#baselineTime(nowMs))
    if (candidate === undefined || candidate.release !== release || nowMs >= candidate.untilMs) return
    candidate.evidence.add(outcomes, nowMs)
    candidate.hasNews = !candidate.hasRisen
  }

  measure(nowMs: number): void {
    this.p99Ms = percentileOf(this.#baseline.sum(this.#baselineTime(nowMs)).latencies, 0.99)
  }

  begin(release: Release, order: Pick<RestartOrder, 'bakeMs' | 'allowLongPolls'>, nowMs: number): void {
    const baseline = this.#baseline.slots(this.#baselineTime(nowMs))
    this.measure(nowMs)
    this.#candidate = {
      release,
      evidence: new ReleaseEvidence(baseline, order.allowLongPolls === true),
      bakes: order.bakeMs !== undefined,
      judgedAtMs: -Infinity,
      hasNews: false,
      hasRisen: false,
      untilMs: Infinity,
    }
  }

  /** Describes a rise, once for each release. It may also begin or end a suspicion. `isFinal` skips the wait for the next look. */
  findRise(nowMs: number, isFinal: boolean): string | undefined {
    const candidate = this.#candidate
    if (candidate === undefined) return undefined
    if (nowMs < (this.wakeAtMs ?? Infinity) && !(isFinal && candidate.hasNews)) return undefined
    const rise = candidate.bakes ? findVerdict(candidate, nowMs) : candidate.evidence.findQuickRise(nowMs)
    Object.assign(candidate, { judgedAtMs: nowMs, hasNews: false, hasRisen: rise !== undefined })
    if (rise !== undefined) candidate.suspectedAtMs = undefined
    else if (candidate.bakes && candidate.untilMs === Infinity) updateSuspicion(candidate, nowMs)
    return rise
  }

  /** The new release's outcomes replace the baseline, or a repaired release would excuse the next bad one. */
  commit(nowMs: number): void {
    const candidate = this.#candidate!
    this.#baseline = new SlidingWindow(BASELINE_MS, sumOutcomes)
    for (const { atMs, value } of candidate.evidence.window.slots(nowMs))
      this.#baseline.add(value, this.#baselineTime(nowMs) - (nowMs - atMs))
    this.measure(nowMs)
    Object.assign(candidate, { suspectedAtMs: undefined, untilMs: nowMs + RECENT_MS })
  }

  /** Ends the judging of a rejected release. */
  reject(): void {
    Object.assign(this.#candidate!, { hasNews: false, suspectedAtMs: undefined, untilMs: -Infinity })
  }

  #baselineTime(nowMs: number): number {
    return (this.#pausedAtMs ?? nowMs) - this.#pausedMs
  }
}

function findVerdict({ evidence, suspectedAtMs = Infinity }: Candidate, nowMs: number): string | undefined {
  const hasWaited = nowMs - suspectedAtMs >= TOTAL_FAILURE_MS
  return evidence.findLastingRise() ?? (hasWaited ? evidence.findTotalFailure() : undefined)
}

function updateSuspicion(candidate: Candidate, nowMs: number): void {
  const { evidence, suspectedAtMs = nowMs } = candidate
  if (nowMs - suspectedAtMs >= MAX_PAUSE_MS) evidence.excuse()
  candidate.suspectedAtMs = evidence.findQuickRise(nowMs) === undefined ? undefined : suspectedAtMs
  candidate.samplesPerSecond = evidence.neededRequestsPerSecond
}
