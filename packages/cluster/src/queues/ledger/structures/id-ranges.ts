/** A few ranges that cover a set of ids, in ascending order. Both ends belong to a range. */
export type IdRanges = readonly (readonly [first: number, last: number])[]

/** Covers ascending ids with a few ranges, by closing the narrowest gaps. */
export class RangeCover {
  readonly ranges: [first: number, last: number][] = []
  readonly #maxRanges: number
  /** Gaps up to this width are closed at once. */
  #narrowest = 1

  constructor(maxRanges: number) {
    this.#maxRanges = maxRanges
  }

  add(first: number, last: number): void {
    const { ranges } = this
    const previous = ranges[ranges.length - 1]
    if (previous !== undefined && first - previous[1] <= this.#narrowest) {
      previous[1] = Math.max(previous[1], last)
      return
    }
    if (ranges.push([first, last]) <= this.#maxRanges) return
    const gaps = ranges.slice(1).map(([start], at) => start - ranges[at]![1])
    this.#narrowest = Math.min(...gaps)
    const at = gaps.indexOf(this.#narrowest)
    ranges.splice(at, 2, [ranges[at]![0], ranges[at + 1]![1]])
  }
}

/** Returns the numbers from `first` to `last`. */
export function between(sorted: Float64Array, first: number, last: number): Float64Array {
  return sorted.subarray(lowerBound(sorted, first), lowerBound(sorted, last + 1))
}

export function coversAny(ranges: IdRanges, sorted: Float64Array): boolean {
  return ranges.some(([first, last]) => sorted[lowerBound(sorted, first)]! <= last)
}

/** Returns a lower bound for the covered ids above this one. */
export function firstAbove(ranges: IdRanges, id: number): number {
  return Math.max(id + 1, ranges.find(([, last]) => last > id)?.[0] ?? Infinity)
}

/** Returns the position of the first number that is not below this one. */
export function lowerBound(sorted: Float64Array, id: number): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (sorted[middle]! < id) low = middle + 1
    else high = middle
  }
  return low
}
