import { assert } from '@conclave/core'
import { TaskEndCode } from '../../src/jobs/checkpoint.ts'
import type { JobOptions } from '../../src/jobs/job-options.ts'
import type { ActiveJobState } from '../../src/jobs/job-record.ts'
import { parseResult, withBegun, type Begun } from '../../src/base/znodes/segment.ts'
import type { LoadedJob } from '../../src/jobs/job-backlog.ts'
import type { JobWrite } from '../../src/jobs/job-write.ts'

export const JOB = 'job'

/** The znodes of one job. Checks I5 at each write. */
export class SimulatedJobStore {
  readonly recorded = new Map<number, ReturnType<typeof parseResult>>()
  state: ActiveJobState = 'submitted'
  end: JobWrite['end']
  #begun: readonly Begun[] = []
  /** The token of the only leader that may write. */
  fencingToken = 0
  zxid = 0
  readonly #pages = new Map<number, LoadedJob['pages'][number]>()
  /** The last attempt that was handed out for each task. */
  readonly #started = new Map<number, { attempt: number; token: number }>()
  readonly #taskCount: number
  readonly #options: Partial<JobOptions>
  #segments = 0

  constructor(taskCount: number, options: Partial<JobOptions>) {
    this.#taskCount = taskCount
    this.#options = options
  }

  load(): LoadedJob {
    const ends = new Uint8Array(this.#taskCount)
    for (const { index, end } of this.recorded.values()) ends[index] = TaskEndCode[end]
    return {
      jobId: JOB,
      order: 1n,
      task: 'work',
      options: { attempts: 3, retentionMs: 0, ...this.#options },
      submittedAtMs: 0,
      isInherited: this.fencingToken > 1,
      ends,
      pages: [...this.#pages.values()],
      begun: this.#begun,
      nextSegment: this.#segments,
      resultBytes: 0,
    }
  }

  /** Checks that an attempt follows the durable failures, and that its token is above that of the attempt before it. */
  checkStart([index, attempt]: readonly [number, number], token: number): void {
    const failed =
      [...this.#pages.values()].flatMap(({ rows }) => rows).find(row => row[0] === index)?.[1] ?? 0
    assert(attempt > failed, `attempt ${attempt} at task ${index} follows its ${failed} failed attempts`)
    const last = this.#started.get(index)
    if (last !== undefined && attempt > last.attempt)
      assert(token > last.token, `the token of task ${index} rises`)
    this.#started.set(index, { attempt, token })
  }

  keepBegun(begun: Begun): void {
    this.#begun = withBegun(this.#begun, begun, index => !this.recorded.has(index))
  }

  apply({ segment, pages, end }: JobWrite, nowMs: number): void {
    for (const page of pages) {
      assert(page.isNew !== this.#pages.has(page.number), 'a page is created once')
      this.#pages.set(page.number, { ...page, writtenAtMs: nowMs })
    }
    assert(this.end === undefined, 'nothing is written to a finished job')
    if (segment !== undefined)
      assert(segment.number === this.#segments++, 'segments are numbered without a gap')
    for (const line of segment?.lines ?? []) {
      const result = parseResult(line, 'segment')
      assert(!this.recorded.has(result.index), `task ${result.index} is recorded once`)
      this.recorded.set(result.index, result)
    }
    if (end === undefined) return
    this.end = end
    assert(
      [...this.#pages.values()].every(({ rows }) => rows.length === 0),
      'no failed attempt outlives the job',
    )
    assert(end.succeeded + end.failed === this.recorded.size, 'the end counts every result')
    if (end.state === 'cancelled') assert(this.state === 'cancelling', 'somebody has cancelled the job')
    else assert(this.recorded.size === this.#taskCount, 'every task has a result')
  }

  /** Opens the finished job again for its failed tasks. */
  reopen(): void {
    this.end = undefined
    this.#begun = []
    for (const [index, { end }] of this.recorded) if (end === 'failed') this.recorded.delete(index)
  }
}
