// The last part of a successor's trial, if the program serves shards. The old replica passes its shards to the successor, and stays
// until they have loaded. If the successor fails, the shards therefore return. Without an overlap, the old replica's shards have
// gone to the other replicas. A restart then makes the successor take its share, so that no further replica stops for an untried release.
// Shards move a few at a time, so the timeout starts again whenever the move has got further than before.

import type { ShardsReport } from '@conclave/core'
import { CANDIDACY_TIMEOUT_MS, type HandOverEffect } from './leader-trial.ts'
import type { ReplicaView } from './replica-machine.ts'
import type { TableView } from './replica-table.ts'

export interface ShardTrialPlan {
  /** Without an overlap, this is `next`. */
  readonly old: ReplicaView
  readonly next: ReplicaView
  /** Without an overlap, the shards that the old replica served before it stopped. */
  readonly served: readonly ShardsReport[]
  /** Only a restart can fail this trial. */
  readonly isRestart: boolean
}

/** What the old replica expects of its successor for one service. */
interface Debt {
  readonly assigned: number
  /** How many shards it served at the handover. 0 if it was unready, because it may then lose them to any replica. */
  readonly served: number
  /** How many of its shards it did not serve. They may fail at the successor too. */
  excused: number
}

export class ShardTrial {
  /** Set if the successor does not serve the shards of the old replica. */
  warning: string | undefined
  failure: string | undefined
  /** `undefined` once the trial is over. */
  wakeAtMs: number | undefined
  readonly #table: TableView
  readonly #plan: ShardTrialPlan
  /** By path, the shards that the old replica was asked to pass on. */
  #passed: ReadonlyMap<string, Debt> | undefined
  /** The best values so far. A shard that moves back and forth is no progress. */
  #best = { served: 0, remaining: Infinity }
  /** The paths of the shards of which the successor was asked to take its share. */
  readonly #summoned = new Set<string>()
  readonly #startMs: number

  constructor(table: TableView, plan: ShardTrialPlan, nowMs: number) {
    this.#table = table
    this.#plan = plan
    this.#startMs = nowMs
    this.wakeAtMs = nowMs
  }

  advance(nowMs: number): readonly HandOverEffect[] {
    if (this.wakeAtMs === undefined) return []
    if (this.#passed === undefined && !this.#awaitServe(nowMs)) return []
    const effects = [...(this.#passed === undefined ? this.#handOver(nowMs) : []), ...this.#summon()]
    this.#noteProgress(nowMs)
    if (effects.length === 0) this.#judge(nowMs >= this.wakeAtMs)
    return effects
  }

  /** Returns whether the trial can continue. A successor may warm up for long before it calls `serve`, or even `shards`. */
  #awaitServe(nowMs: number): boolean {
    const { old, next, served, isRestart } = this.#plan
    const expected = old === next ? served : old.isUp ? old.reports.shards : []
    const missing = expected.filter(({ path }) => reportOf(next, path) === undefined)
    if (missing.length === 0) return true
    const declared = missing.find(({ path }) => next.reports.declaredShards.has(path))
    // A rollback to a version without shards must not take a start timeout for each replica.
    const timeoutMs = isRestart || declared !== undefined ? this.#table.startTimeout.ms : CANDIDACY_TIMEOUT_MS
    this.wakeAtMs = this.#startMs + timeoutMs
    if (nowMs < this.wakeAtMs) return false
    if (isRestart && declared !== undefined) {
      this.failure = `it has not called serve for the shards of ${declared.serviceName} in time`
      this.wakeAtMs = undefined
      return false
    }
    this.warning = `the new version does not serve the shards of ${missing[0]!.serviceName}`
    return true
  }

  #handOver(nowMs: number): readonly HandOverEffect[] {
    const { old, next } = this.#plan
    const served = old !== next && old.isUp ? old.reports.shards : []
    const effects = served.flatMap(({ path }): HandOverEffect[] => {
      const to = reportOf(next, path)?.member
      return to === undefined ? [] : [{ type: 'handOver', replica: old, election: path, to }]
    })
    this.#passed = new Map(
      effects.map(({ election }) => {
        const report = reportOf(old, election)!
        return [
          election,
          { assigned: report.assigned, served: old.state === 'ready' ? report.served : 0, excused: 0 },
        ]
      }),
    )
    this.wakeAtMs = nowMs + this.#table.startTimeout.ms
    return effects
  }

  #noteProgress(nowMs: number): void {
    let remaining = 0
    for (const [path, debt] of this.#passed!) {
      const report = reportOf(this.#plan.old, path)
      if (report === undefined) continue
      remaining += report.assigned
      debt.excused = Math.max(debt.excused, report.assigned - report.served)
    }
    const served = this.#loaders.reduce((sum, report) => sum + report.served, 0)
    const best = this.#best
    if (served > best.served || remaining < best.remaining)
      this.wakeAtMs = nowMs + this.#table.startTimeout.ms
    this.#best = { served: Math.max(served, best.served), remaining: Math.min(remaining, best.remaining) }
  }

  #summon(): readonly HandOverEffect[] {
    const lacking = this.#lacking.filter(({ path }) => !this.#summoned.has(path))
    for (const { path } of lacking) this.#summoned.add(path)
    const replica = this.#plan.next
    return lacking.map(({ path, member }) => ({ type: 'handOver', replica, election: path, to: member }))
  }

  /** With an overlap, the successor gets the shards of the old replica instead. */
  get #lacking(): readonly ShardsReport[] {
    const { old, next, isRestart } = this.#plan
    return old === next && isRestart ? next.reports.shards.filter(({ lacksShare }) => lacksShare) : []
  }

  #judge(isLate: boolean): void {
    const { next, isRestart } = this.#plan
    const pending = this.#findPending(isLate)
    if (pending !== undefined && !isLate && (isRestart || this.#table.hasServers)) return
    this.wakeAtMs = undefined
    if (!isRestart) return
    // The shards may have failed under the old release too, but then this restart has repaired nothing.
    const broken = next.reports.shards.find(({ assigned, areAllFailing }) => assigned > 1 && areAllFailing)
    if (pending !== undefined) this.failure = `it has not loaded its shards of ${pending.serviceName} in time`
    else if (broken !== undefined) this.failure = `it can load none of its shards of ${broken.serviceName}`
  }

  #findPending(isLate: boolean): ShardsReport | undefined {
    const { old } = this.#plan
    return (
      old.reports.shards.find(report => old.isUp && this.#isMoving(report)) ??
      // Rebalancing may skip a working successor, and part of a share is enough of a trial.
      this.#lacking.find(({ served }) => !isLate || served === 0) ??
      this.#loaders.find(({ isLoading }) => isLoading) ??
      this.#plan.next.reports.shards.find(report => this.#fallsShort(report))
    )
  }

  /** If the successor has seen a later assignment with fewer shards, they may be on their way back to the old replica. */
  #isMoving({ path, assigned, version }: ShardsReport): boolean {
    const [debt, next] = [this.#passed!.get(path), reportOf(this.#plan.next, path)]
    if (debt === undefined) return false
    if (assigned > 0 || next === undefined) return assigned > 0
    return next.version < version || (next.version > version && next.assigned < debt.assigned)
  }

  /** Rebalancing may give some of the shards to a third replica, but never the last. */
  #fallsShort(report: ShardsReport): boolean {
    const debt = this.#passed!.get(report.path)
    if (!this.#plan.isRestart || debt === undefined || report.served >= debt.served) return false
    // `#judge` fails such a successor at once.
    if (report.assigned > 1 && report.areAllFailing) return false
    return report.assigned === 0 || report.assigned - report.served > debt.excused
  }

  /** Without an overlap, the shards of the old replica have gone to the earlier successors. */
  get #loaders(): readonly ShardsReport[] {
    const { old, next } = this.#plan
    if (old !== next) return next.reports.shards
    return this.#table.wanted.flatMap(({ isUp, release, reports }) =>
      isUp && release === next.release ? reports.shards : [],
    )
  }
}

function reportOf({ reports }: ReplicaView, path: string): ShardsReport | undefined {
  return reports.shards.find(report => report.path === path)
}
