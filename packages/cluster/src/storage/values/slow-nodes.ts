import type { Clock } from '@conclave/core'
import type { StallWatch } from './value-link.ts'
import type { ValueHolder } from './value-reference.ts'

/** How long a node may take for one request, before another node is asked. */
export const STALL_MS = 1_500
/** For this long after a stall, a node is asked last. */
const AVOID_MS = 60_000

/** Remembers which of three hubs have stalled, so that a sick disk or network delays one transfer instead of each. */
export class SlowNodes {
  readonly #clock: Clock
  readonly #stalledAtMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Keeps the order, but puts the slow nodes last. */
  sort(places: readonly ValueHolder[]): readonly ValueHolder[] {
    const sinceMs = this.#clock.nowMs() - AVOID_MS
    const rankOf = ({ nodeId }: ValueHolder): number =>
      Number((this.#stalledAtMs.get(nodeId) ?? -Infinity) > sinceMs)
    return places.toSorted((a, b) => rankOf(a) - rankOf(b))
  }

  watch({ nodeId }: ValueHolder, onStall: StallWatch['onStall'], afterMs = STALL_MS): StallWatch {
    return {
      afterMs,
      onStall: link => {
        this.#stalledAtMs.set(nodeId, this.#clock.nowMs())
        onStall(link)
      },
    }
  }
}
