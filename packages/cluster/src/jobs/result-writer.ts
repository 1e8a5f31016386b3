import { MultiError, type TransactionOp } from '@conclave/client'
import type { Term } from '../base/znodes/duty.ts'
import type { JobWrite } from './job-write.ts'
import { encodePage } from './failed-attempts.ts'
import { applyFenced } from '../base/znodes/apply-fenced.ts'
import { replaceOps, withTree, type Examined } from '../base/znodes/deletion.ts'
import { encodeCheckpoint } from './checkpoint.ts'
import {
  decodeJobRecord,
  encodeJobRecord,
  isAboutJob,
  isActive,
  type JobFailure,
  type JobRecord,
} from './job-record.ts'
import { encodeBegun, joinLines, type Begun } from '../base/znodes/segment.ts'

/** A job that the leader has loaded. */
export interface WrittenJob extends Pick<Examined, 'identity'> {
  readonly record: JobRecord
}

/** Writes results. Each write is one transaction, which fails if the leader has been deposed. */
export class ResultWriter {
  readonly #term: Pick<Term, 'zk' | 'layout' | 'lease'>

  constructor(term: Pick<Term, 'zk' | 'layout' | 'lease'>) {
    this.#term = term
  }

  /**
   * Resolves when all results are durable. Returns the jobs whose results could not be written, and why: a job was
   * removed meanwhile, or other programs have changed it. Throws `DeposedError`.
   */
  async write(
    writes: readonly JobWrite[],
    jobOf: (jobId: string) => WrittenJob,
  ): Promise<ReadonlyMap<string, MultiError>> {
    const refused = new Map<string, MultiError>()
    // Copy the records now: if a job is removed between two attempts, its record disappears.
    const jobs = new Map(writes.map(({ jobId }) => [jobId, { ...jobOf(jobId) }]))
    let left = writes
    while (left.length > 0) {
      const ops: { readonly op: TransactionOp; readonly jobId: string }[] = []
      for (const write of left) {
        const { jobId, end, segment } = write
        for (const op of this.#opsOf(write, jobs.get(jobId)!)) ops.push({ op, jobId })
        if (end !== undefined && segment === undefined) ops.push({ op: await this.#onlyOnce(jobId), jobId })
      }
      try {
        await this.#fenced(ops.map(({ op }) => op))
        break
      } catch (error) {
        if (!(error instanceof MultiError)) throw error
        const { jobId } = ops[error.index - 1]!
        refused.set(jobId, error)
        left = left.filter(write => write.jobId !== jobId)
      }
    }
    return refused
  }

  /** Records the tasks that workers are about to begin. Throws `DeposedError`. */
  async writeBegun(jobId: string, { identity }: WrittenJob, lists: readonly Begun[]): Promise<void> {
    await this.#fenced([
      ...identity,
      { op: 'setData', path: this.#term.layout.begun(jobId), data: encodeBegun(lists) },
    ])
  }

  /**
   * Marks a job as failed because no leader can continue it, so that readers learn why. Returns `false` if the job was
   * already over, or does not exist. Throws `DeposedError`.
   */
  async failJob(jobId: string, czxid: bigint, failure: JobFailure): Promise<boolean> {
    const failed = await this.#changeRecord(jobId, czxid, record => ({
      ...record,
      state: 'failed',
      ...failure,
    }))
    return failed !== undefined
  }

  /**
   * Makes this node the job's fixed leader, unless another node has claimed the job. Returns the fixed leader's id, or
   * `undefined` if the job is over. Throws `DeposedError`.
   */
  async claimJob(jobId: string, czxid: bigint, leader: string): Promise<string | undefined> {
    return (await this.#changeRecord(jobId, czxid, record => ({ leader, ...record })))?.leader
  }

  /** Changes the record of a job that is not over. Returns the new record, or `undefined` if there is no such job. */
  async #changeRecord(
    jobId: string,
    czxid: bigint,
    change: (record: JobRecord) => JobRecord,
  ): Promise<JobRecord | undefined> {
    const path = this.#term.layout.job(jobId)
    const write = async (job: Examined): Promise<JobRecord | undefined> => {
      const record = decodeJobRecord(job.data, path)
      if (!isActive(record.state)) return undefined
      const changed = change(record)
      await this.#fenced(replaceOps(job, encodeJobRecord(changed)))
      return changed
    }
    try {
      return await withTree(this.#term.zk, path, ({ stat }) => stat.czxid === czxid, write)
    } catch (error) {
      if (isAboutJob(error)) return undefined
      throw error
    }
  }

  /**
   * Returns an operation that fails when its transaction is repeated, as the creation of a segment does. Otherwise the repeated
   * end of a job could undo a retry. Nobody else writes the znode `inputs`, so its version is free for this purpose.
   */
  async #onlyOnce(jobId: string): Promise<TransactionOp> {
    const path = this.#term.layout.inputs(jobId)
    const stat = await this.#term.zk.exists(path)
    return { op: 'setData', path, data: null, expectedVersion: stat?.version ?? 0 }
  }

  #fenced(ops: readonly TransactionOp[]): Promise<void> {
    return applyFenced(this.#term.zk, this.#term.lease.check, ops)
  }

  *#opsOf(write: JobWrite, job: WrittenJob): Generator<TransactionOp> {
    const { jobId, segment, checkpoint, pages, end } = write
    yield* job.identity
    if (segment !== undefined) {
      const path = this.#term.layout.resultSegment(jobId, segment.number)
      yield { op: 'create', path, data: joinLines(segment.lines) }
    }
    for (const page of pages) {
      const path = this.#term.layout.attempts(jobId, page.number)
      yield { op: page.isNew ? 'create' : 'setData', path, data: encodePage(page) }
    }
    if (checkpoint !== undefined) {
      yield { op: 'setData', path: this.#term.layout.results(jobId), data: encodeCheckpoint(checkpoint) }
    }
    if (end === undefined) return
    const { state, ...counts } = end
    const record = {
      ...job.record,
      state,
      end: { ...counts, finishedAtMs: this.#term.zk.platform.clock.wallMs() },
    }
    yield { op: 'setData', path: this.#term.layout.job(jobId), data: encodeJobRecord(record) }
  }
}
