import { DURATION_BOUNDS_MS, type DurationHistogram } from '../model/views.ts'

export class Durations implements DurationHistogram {
  readonly counts: number[] = new Array<number>(DURATION_BOUNDS_MS.length + 1).fill(0)
  sumMs = 0

  add(ms: number): void {
    let bucket = 0
    while (ms > (DURATION_BOUNDS_MS[bucket] ?? Infinity)) bucket++
    this.counts[bucket]!++
    this.sumMs += ms
  }

  merge({ counts, sumMs }: DurationHistogram): void {
    for (const [bucket, count] of counts.entries()) this.counts[bucket]! += count
    this.sumMs += sumMs
  }
}
