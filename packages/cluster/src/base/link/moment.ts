import type { Clock } from '@conclave/core'

/** A moment by both clocks of a worker. Its monotonic clock stands still while the machine is suspended. */
export type Moment = readonly [nowMs: number, wallMs: number]

export function momentOf(clock: Pick<Clock, 'nowMs' | 'wallMs'>): Moment {
  return [clock.nowMs(), clock.wallMs()]
}

/** The time between two moments, by the clock that has advanced further. */
export function elapsedMs(from: Moment, to: Moment): number {
  return Math.max(to[0] - from[0], to[1] - from[1])
}
