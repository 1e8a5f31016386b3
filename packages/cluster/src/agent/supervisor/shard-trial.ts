// The last part of a successor's trial, if the program serves shards. The old replica passes its shards to the successor, and stays
// until they have loaded. If the successor fails, the shards therefore return. Without an overlap, the trial only waits for the loads.

import type { ShardsReport } from '@conclave/core'
import { CANDIDACY_TIMEOUT_MS, type HandOverEffect } from './leader-trial.ts'
import type { ReplicaMachine } from './replica-machine.ts'
import type { ReplicaTable } from './replica-table.ts'

export interface ShardTrialPlan {
  /** Without an overlap, this is `next`. */
  readonly old: ReplicaMachine
  readonly next: ReplicaMachine
  /** Only a restart can fail this trial. */
  readonly isRestart: boolean
}

export class ShardTrial {
  /** Set if the successor does not serve the shards of the old replica. */
  warning: string | undefined
  failure: string | undefined
  /** `undefined` once the trial is over. */
  wakeAtMs: number | undefined
  readonly #table: ReplicaTable
  readonly #plan: ShardTrialPlan
  /** The paths of the shards that the old replica was asked to pass on. */
  #passed: readonly string[] | undefined

  constructor(table: ReplicaTable, plan: ShardTrialPlan, nowMs: number) {
    this.#table = table
    this.#plan = plan
    this.wakeAtMs = nowMs + CANDIDACY_TIMEOUT_MS
  }

  advance(nowMs: number): readonly HandOverEffect[] {
    if (this.wakeAtMs === undefined) return []
    const effects = this.#passed === undefined ? this.#handOver(nowMs >= this.wakeAtMs, nowMs) : []
    if (this.#passed !== undefined && effects.length === 0) this.#judge(nowMs >= this.wakeAtMs)
    return effects
  }

  #handOver(isLate: boolean, nowMs: number): readonly HandOverEffect[] {
    const { old, next } = this.#plan
    const served = old !== next && old.isUp ? old.reports.shards : []
    const missing = served.find(({ path }) => reportOf(next, path) === undefined)
    if (missing !== undefined && !isLate) return []
    this.warning = missing && `the new version does not serve the shards of ${missing.serviceName}`
    const effects = served.flatMap(({ path }): HandOverEffect[] => {
      const to = reportOf(next, path)?.member
      return to === undefined ? [] : [{ type: 'handOver', replica: old, election: path, to }]
    })
    this.#passed = effects.map(({ election }) => election)
    this.wakeAtMs = nowMs + this.#table.startTimeout.ms
    return effects
  }

  #judge(isLate: boolean): void {
    const { next, isRestart } = this.#plan
    const pending = this.#findPending()
    if (pending !== undefined && !isLate && (isRestart || this.#table.hasServers)) return
    this.wakeAtMs = undefined
    if (!isRestart) return
    // The shards may have failed under the old release too, but then this restart has repaired nothing.
    const broken = next.reports.shards.find(({ assigned, areAllFailing }) => assigned > 1 && areAllFailing)
    if (pending !== undefined) this.failure = `it has not loaded its shards of ${pending.serviceName} in time`
    else if (broken !== undefined) this.failure = `it can load none of its shards of ${broken.serviceName}`
  }

  #findPending(): ShardsReport | undefined {
    const { old, next } = this.#plan
    const isMoving = ({ path, assigned, version }: ShardsReport): boolean =>
      this.#passed!.includes(path) && (assigned > 0 || (reportOf(next, path)?.version ?? Infinity) < version)
    // Without an overlap, the shards of the old replica have gone to the earlier successors.
    const loaders =
      old === next ? this.#table.wanted.filter(({ release }) => release === next.release) : [next]
    return (
      old.reports.shards.find(report => old.isUp && isMoving(report)) ??
      loaders
        .flatMap(({ isUp, reports }) => (isUp || old !== next ? reports.shards : []))
        .find(({ isLoading }) => isLoading)
    )
  }
}

function reportOf({ reports }: ReplicaMachine, path: string): ShardsReport | undefined {
  return reports.shards.find(report => report.path === path)
}
