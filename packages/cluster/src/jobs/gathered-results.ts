import { encodeResult, MAX_VALUE_BYTES, type RecordedResult } from '../base/znodes/segment.ts'
import type { TaskEnd } from '../base/tasks/outcome.ts'
import type { TaskError } from '../base/tasks/task-error.ts'

/** A worker may run another version, so the leader rejects results that are too large to write. */
const MAX_LINE_BYTES = MAX_VALUE_BYTES + 4_096

const TOO_LARGE_JSON = JSON.stringify({
  name: 'ResultTooLargeError',
  message: `the result is larger than ${MAX_VALUE_BYTES} bytes as JSON; return less, or a reference to the data`,
} satisfies TaskError)

export interface GatheredResult {
  readonly line: string
  /** The size of the line in a segment, with its line feed. */
  readonly bytes: number
  readonly index: number
  readonly end: TaskEnd
  readonly workerId: string
}

/** The final results of a job that wait to be written, in order. */
export class GatheredResults {
  #results: GatheredResult[] = []
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  get count(): number {
    return this.#results.length
  }

  push(result: RecordedResult): void {
    const line = encodeResult(result)
    const bytes = Buffer.byteLength(line) + 1
    if (bytes > MAX_LINE_BYTES) return this.push({ ...result, end: 'failed', json: TOO_LARGE_JSON })
    const { index, end, workerId } = result
    this.#results.push({ line, bytes, index, end, workerId })
    this.#bytes += bytes
  }

  /** Removes and returns as many results as fit into `room` bytes. With `first`, at least one, however large it is. */
  cut(room: number, first: boolean): GatheredResult[] {
    let count = 0
    let cutBytes = 0
    for (const { bytes } of this.#results) {
      if (cutBytes + bytes > room && !(first && count === 0)) break
      cutBytes += bytes
      count++
    }
    this.#bytes -= cutBytes
    return this.#results.splice(0, count)
  }

  clear(): void {
    this.#results = []
    this.#bytes = 0
  }
}
