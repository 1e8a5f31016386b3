import type { ClusterZnodes } from '../base/znodes/layout.ts'
import { CorruptSegmentError, splitLines } from '../base/znodes/segment.ts'

/**
 * How many segments the leader keeps for each job. Tasks start nearly in order, so a segment is usually read only once.
 */
const MAX_CACHED_SEGMENTS = 6

type Lines = readonly string[]

/** The inputs of a job. They stay on the servers until workers need them. */
export class JobInputs {
  readonly #source: ClusterZnodes
  readonly #jobId: string
  /** The index of the first task in each segment, followed by the total task count. */
  readonly #bounds: readonly number[]
  /** The last segments that were read, or are being read, the oldest first. */
  readonly #cache = new Map<number, Lines | Promise<Lines>>()

  /** `starts` contains the index of the first task in each segment. */
  constructor(
    source: ClusterZnodes,
    job: { readonly jobId: string; readonly starts: readonly number[]; readonly taskCount: number },
  ) {
    this.#source = source
    this.#jobId = job.jobId
    this.#bounds = [...job.starts, job.taskCount]
  }

  /**
   * Returns the inputs of these tasks as JSON texts. Returns a promise if some must first be read from the servers. It rejects
   * with `CorruptSegmentError` if a segment is damaged.
   */
  read(indexes: readonly number[]): Lines | Promise<Lines> {
    const found: string[] = []
    for (const index of indexes) {
      const segment = this.#segmentOf(index)
      const lines = this.#linesOf(segment)
      if (lines instanceof Promise) return this.#readRest(indexes, found)
      found.push(lines[index - this.#bounds[segment]!]!)
    }
    return found
  }

  async #readRest(indexes: readonly number[], found: string[]): Promise<Lines> {
    for (const index of indexes.slice(found.length)) {
      const segment = this.#segmentOf(index)
      const lines = this.#linesOf(segment)
      found.push((lines instanceof Promise ? await lines : lines)[index - this.#bounds[segment]!]!)
    }
    return found
  }

  /** Finds the segment of a task with a binary search. */
  #segmentOf(index: number): number {
    let low = 0
    let high = this.#bounds.length - 2
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (this.#bounds[middle]! <= index) low = middle
      else high = middle - 1
    }
    return low
  }

  #linesOf(segment: number): Lines | Promise<Lines> {
    const known = this.#cache.get(segment)
    if (known !== undefined) return known
    const reading = this.#read(segment)
    this.#cache.set(segment, reading)
    if (this.#cache.size > MAX_CACHED_SEGMENTS) this.#cache.delete(this.#cache.keys().next().value!)
    reading.then(
      lines => this.#cache.has(segment) && this.#cache.set(segment, lines),
      () => this.#cache.delete(segment),
    )
    return reading
  }

  async #read(segment: number): Promise<Lines> {
    const start = this.#bounds[segment]!
    const path = this.#source.layout.inputSegment(this.#jobId, start)
    const lines = splitLines((await this.#source.zk.getData(path)).data, path)
    const count = this.#bounds[segment + 1]! - start
    if (lines.length !== count) {
      throw new CorruptSegmentError(path, `contains ${lines.length} inputs instead of ${count}`)
    }
    return lines
  }
}
