// What the writer of the assignment remembers about failed loads. A new writer starts afresh, which costs a corrupt shard one more tour.

import type { Assignment } from '@conclave/recipes'
import type { MemberStatus } from './shard-records.ts'

/** A member gets no shards from rebalancing for this long after another member has loaded its failed shard. The time doubles with each probation. */
export const PROBATION_MS = 60_000
const MAX_PROBATION_MS = 3_600_000

/** A shard that has stopped failing may only be on its way to the next failure. It counts as broken for this much longer. */
export const DOUBT_MS = 5_000

interface MemberHistory {
  /** For each shard that the member has failed to load, since when no owner reports a failure. `Infinity` while an owner does. */
  readonly shards: Map<number, number>
  probationMs: number
}

export class LoadHistory {
  /** The shards that their present owners cannot load. */
  failing: ReadonlySet<number> = new Set()
  /** The failing shards, and those that have failed within `DOUBT_MS`. */
  broken: ReadonlySet<number> = new Set()
  /** `Infinity` if time alone changes nothing. */
  wakeAtMs = Infinity
  readonly #members = new Map<string, MemberHistory>()

  update(owners: Assignment, members: ReadonlyMap<string, MemberStatus>, nowMs: number): void {
    const [failing, broken] = [new Set<number>(), new Set<number>()]
    for (const name of this.#members.keys()) if (!members.has(name)) this.#members.delete(name)
    for (const [name, status] of members)
      for (const shard of status.failing ?? []) {
        if (owners[shard] !== name) continue
        failing.add(shard)
        this.#historyOf(name).shards.set(shard, Infinity)
      }
    this.wakeAtMs = Infinity
    for (const history of this.#members.values()) {
      const { shards, probationMs } = history
      if (shards.size === 0) continue
      for (const [shard, knownMs] of shards) {
        const sinceMs = failing.has(shard) ? Infinity : Math.min(knownMs, nowMs)
        const isBroken = nowMs < sinceMs + DOUBT_MS
        const changesAtMs = sinceMs + (isBroken ? DOUBT_MS : probationMs)
        if (isBroken) broken.add(shard)
        if (changesAtMs <= nowMs) shards.delete(shard)
        else {
          shards.set(shard, sinceMs)
          this.wakeAtMs = Math.min(this.wakeAtMs, changesAtMs)
        }
      }
      if (shards.size === 0) history.probationMs = Math.min(2 * probationMs, MAX_PROBATION_MS)
    }
    this.failing = failing
    this.broken = broken
  }

  hasFailed(name: string, shard: number): boolean {
    return this.#members.get(name)?.shards.has(shard) === true
  }

  /** A shard that fails everywhere puts no member on probation. */
  isOnProbation(name: string): boolean {
    return [...(this.#members.get(name)?.shards.keys() ?? [])].some(shard => !this.failing.has(shard))
  }

  #historyOf(name: string): MemberHistory {
    const history = this.#members.get(name) ?? { shards: new Map(), probationMs: PROBATION_MS }
    this.#members.set(name, history)
    return history
  }
}
