import type { FleetTarget } from '../records/fleet-records.ts'
import { GROW_AFTER_MS } from '../../dispatch/slot-demand.ts'

/** The fleet shrinks to the highest need of this period. */
export const SHRINK_AFTER_MS = 60_000
/** The last node stays this long, because the next task would wait for a start. */
export const EMPTY_AFTER_MS = 300_000
/** The fleet shrinks only when it needs at most this share of its nodes. */
const SHRINK_SHARE = 3 / 4
/** If the fleet grows within `withinMs` of a shrink, the load comes in waves. For `forMs`, the period for a shrink is then longer. */
export const WAVES = { withinMs: 300_000, forMs: 3_600_000, shrinkAfterMs: 600_000 } as const

interface Sample {
  readonly atMs: number
  readonly needed: number
  /** The lowest need of the last `GROW_AFTER_MS`, but at least 1 if there is work. */
  readonly lasting: number
}

/** Turns the needed number of nodes, which changes with each task, into a size that changes rarely. */
export class Sizing {
  #size: number
  /** The oldest comes first. */
  readonly #samples: Sample[] = []
  #shrunkAtMs = -Infinity
  #wavesUntilMs = -Infinity

  constructor(size: number) {
    this.#size = size
  }

  within({ min, max }: FleetTarget): number {
    return (this.#size = Math.min(max, Math.max(min, this.#size)))
  }

  follow(needed: number, target: FleetTarget, nowMs: number): void {
    const recent = this.#since(nowMs - GROW_AFTER_MS)?.map(sample => sample.needed) ?? [0]
    const lasting = Math.max(Math.min(1, needed), Math.min(needed, ...recent))
    this.#samples.push({ atMs: nowMs, needed, lasting })
    while ((this.#samples[1]?.atMs ?? nowMs) <= nowMs - WAVES.shrinkAfterMs) this.#samples.shift()
    const before = this.within(target)
    const periodMs = nowMs < this.#wavesUntilMs ? WAVES.shrinkAfterMs : SHRINK_AFTER_MS
    const peak = this.#peakSince(nowMs - periodMs) || Math.min(1, this.#peakSince(nowMs - EMPTY_AFTER_MS))
    this.#size = peak <= SHRINK_SHARE * before ? peak : Math.max(before, lasting)
    const after = this.within(target)
    if (after < before) this.#shrunkAtMs = nowMs
    if (after > before && nowMs - this.#shrunkAtMs < WAVES.withinMs) this.#wavesUntilMs = nowMs + WAVES.forMs
  }

  /** `Infinity` if the samples do not reach back that far. */
  #peakSince(fromMs: number): number {
    return this.#since(fromMs)?.reduce((most, { lasting }) => Math.max(most, lasting), 0) ?? Infinity
  }

  #since(fromMs: number): readonly Sample[] | undefined {
    const first = this.#samples.findLastIndex(({ atMs }) => atMs <= fromMs)
    return first < 0 ? undefined : this.#samples.slice(first)
  }
}
