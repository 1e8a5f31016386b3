import { findLastingRise, MAX_SAMPLES, neededPerSecond, type Sample } from './burst-rule.ts'
import { describeRise, risenSources, type Comparison } from './failure-rule.ts'
import { sumOutcomes, type Outcomes } from './outcomes.ts'
import { REQUESTS, SlidingWindow, SLOT_MS, sumTallies, type Slot, type Tallies } from './tallies.ts'

export const BASELINE_MS = 300_000
/** The quick rule sees this much of the new replicas' past, besides their totals. A failure that begins late is then not diluted. */
export const RECENT_MS = 60_000

/** What a host tells the caller, which judges the sum of all hosts. @internal */
export interface Findings extends Comparison {
  /** By source: how many seconds had a failure. Absent without failures. */
  readonly failedSeconds?: Readonly<Record<string, number>> | undefined
}

/** The outcomes of a restart's new replicas, beside the baseline. It applies the rules, and `ReleaseJudge` decides when. */
export class ReleaseEvidence {
  readonly window = new SlidingWindow(BASELINE_MS, sumOutcomes)
  readonly #allowsLongPolls: boolean
  readonly #before: Tallies
  readonly #samplesBefore = new Map<string, Sample[]>()
  readonly #samples = new Map<string, Sample[]>()
  #after = sumOutcomes([])
  /** What the quick rule sees. */
  #fresh = { total: {} as Tallies, window: new SlidingWindow(RECENT_MS, sumTallies) }

  constructor(baseline: readonly Slot<Outcomes>[], allowsLongPolls: boolean) {
    this.#allowsLongPolls = allowsLongPolls
    this.#before = sumTallies(baseline.map(({ value }) => this.#talliesOf(value)))
    for (const { atMs, value } of baseline) addSamples(this.#samplesBefore, this.#talliesOf(value), atMs)
  }

  get comparison(): Comparison {
    const after = this.#talliesOf(this.#after)
    const failuresOf = (tallies: Tallies): number => tallies[REQUESTS]?.failures ?? 0
    const hasWaits = failuresOf(after) > failuresOf(this.#after.withoutWaits)
    return { before: this.#before, after, ...(hasWaits && { hasWaits }) }
  }

  get findings(): Findings {
    const entries = [...this.#samples]
      .map(([source, samples]) => [source, samples.filter(({ value }) => value.failures > 0).length] as const)
      .filter(([, seconds]) => seconds > 0)
    return { ...this.comparison, ...(entries.length > 0 && { failedSeconds: Object.fromEntries(entries) }) }
  }

  get neededRequestsPerSecond(): number {
    return neededPerSecond(this.#samples.get(REQUESTS) ?? [])
  }

  add(outcomes: Outcomes, nowMs: number): void {
    const tallies = this.#talliesOf(outcomes)
    this.window.add(outcomes, nowMs)
    this.#after = sumOutcomes([this.#after, outcomes])
    this.#fresh.total = sumTallies([this.#fresh.total, tallies])
    this.#fresh.window.add(tallies, nowMs)
    addSamples(this.#samples, tallies, nowMs)
  }

  /** Hides the outcomes so far from the quick rule, so that one burst raises only one suspicion. */
  excuse(): void {
    this.#fresh = { total: {}, window: new SlidingWindow(RECENT_MS, sumTallies) }
  }

  findQuickRise(nowMs: number): string | undefined {
    for (const after of [this.#fresh.window.sum(nowMs), this.#fresh.total]) {
      const [source] = risenSources({ before: this.#before, after })
      if (source !== undefined) return this.#describe(source, after)
    }
    return undefined
  }

  findLastingRise(): string | undefined {
    for (const [source, samples] of this.#samples) {
      const tally = findLastingRise(this.#samplesBefore.get(source) ?? [], samples)
      if (tally !== undefined) return this.#describe(source, { [source]: tally })
    }
    return undefined
  }

  /** Describes a rise in a source that has never succeeded. A batch of tasks may be all that a release gets. */
  findTotalFailure(): string | undefined {
    const { before, after } = this.comparison
    const source = risenSources({ before, after }).find(each => after[each]!.failures === after[each]!.count)
    return source && this.#describe(source, after)
  }

  #talliesOf({ tallies, withoutWaits }: Outcomes): Tallies {
    return this.#allowsLongPolls ? withoutWaits : tallies
  }

  #describe(source: string, after: Tallies): string {
    return describeRise(source, { ...this.comparison, after })
  }
}

function addSamples(bySource: Map<string, Sample[]>, tallies: Tallies, nowMs: number): void {
  for (const [source, { count, failures }] of Object.entries(tallies)) {
    const samples = bySource.get(source) ?? []
    const last = nowMs - (samples.at(-1)?.atMs ?? -Infinity) < SLOT_MS ? samples.pop() : undefined
    const value = {
      count: count + (last?.value.count ?? 0),
      failures: failures + (last?.value.failures ?? 0),
    }
    if (samples.push({ atMs: last?.atMs ?? nowMs, value }) > MAX_SAMPLES) samples.shift()
    bySource.set(source, samples)
  }
}
