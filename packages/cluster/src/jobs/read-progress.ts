import type { Stat } from '@conclave/protocol'
import type { ClusterZnodes } from '../base/znodes/layout.ts'
import type { ParsedResult } from '../base/znodes/segment.ts'
import type { JobRecord } from './job-record.ts'

/**
 * How far a reader has come in the results of a job. A restore takes segments back, and the job then writes other segments with
 * their numbers. So the reader begins again, and skips the tasks whose results it has delivered.
 */
export class ReadProgress implements Disposable {
  /** The number of the next segment. */
  segments = 0
  readonly #source: ClusterZnodes
  readonly #jobId: string
  readonly #stopListening: () => void
  /** One bit for each task. */
  #delivered = new Uint8Array()
  #hasRewound = false
  #last: Stat | undefined
  /** The record at the last check. `undefined` after a change of the connection. */
  #checked: JobRecord | undefined

  constructor(source: ClusterZnodes, jobId: string) {
    this.#source = source
    this.#jobId = jobId
    this.#stopListening = source.zk.on('state', () => (this.#checked = undefined))
  }

  /** Call this after each read. It asks the servers only if the connection or the job's record has changed. */
  async rewindIfRestored(record: JobRecord): Promise<boolean> {
    if (record === this.#checked) return false
    const bytes = Math.ceil(record.taskCount / 8)
    if (this.#delivered.length < bytes) this.#delivered = new Uint8Array(bytes)
    const last = this.#last
    const stat =
      last &&
      (await this.#source.zk.exists(this.#source.layout.resultSegment(this.#jobId, this.segments - 1)))
    this.#checked = record
    if (stat?.czxid === last?.czxid && stat?.ctime === last?.ctime) return false
    this.segments = 0
    this.#last = undefined
    return (this.#hasRewound = true)
  }

  /** Moves past a segment, and returns its results that are new to the reader. */
  advance(stat: Stat, results: ParsedResult[]): ParsedResult[] {
    const delivered = this.#delivered
    const fresh = this.#hasRewound
      ? results.filter(({ index }) => (delivered[index >> 3]! & (1 << (index & 7))) === 0)
      : results
    for (const { index } of fresh) delivered[index >> 3]! |= 1 << (index & 7)
    this.segments++
    this.#last = stat
    return fresh
  }

  [Symbol.dispose](): void {
    this.#stopListening()
  }
}
