// A histogram of latencies. Unlike percentiles, the histograms of several hosts can be added. Agents store it, so the buckets are fixed.

/** The number of responses by the index of their bucket. Empty buckets are absent. @internal */
export type Latencies = Readonly<Record<number, number>>

const SMALLEST_MS = 0.1
/** A bucket's centre is then within 9 % of each of its values. */
const BUCKETS_PER_DOUBLING = 4
/** The last bucket begins at about a day. */
export const BUCKETS = 120

export function bucketOf(latencyMs: number): number {
  const bucket = Math.round(BUCKETS_PER_DOUBLING * Math.log2(latencyMs / SMALLEST_MS))
  return bucket > 0 ? Math.min(bucket, BUCKETS - 1) : 0
}

/** @internal */
export function sumLatencies(all: readonly Latencies[]): Latencies {
  const sums: Record<number, number> = {}
  for (const latencies of all)
    for (const [bucket, count] of Object.entries(latencies))
      sums[Number(bucket)] = (sums[Number(bucket)] ?? 0) + count
  return sums
}

/** Returns milliseconds with two significant digits, or `undefined` without responses. `share` is 0.5 for the median. @internal */
export function percentileOf(latencies: Latencies, share: number): number | undefined {
  // Objects list their integer keys in ascending order.
  const buckets = Object.entries(latencies)
  let rest = share * buckets.reduce((sum, [, count]) => sum + count, 0)
  const found = buckets.find(([, count]) => (rest -= count) <= 0)
  return found && Number((SMALLEST_MS * 2 ** (Number(found[0]) / BUCKETS_PER_DOUBLING)).toPrecision(2))
}
