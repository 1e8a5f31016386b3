import { orAborted } from '@conclave/core'
import type { ChildJob, JobAnswer } from '../run/job-questions.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import { CorruptSegmentError } from '../base/znodes/segment.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import { Budget, DEFAULT_BUDGET_BYTES } from './budget.ts'
import { resolveJobOptions } from './job-options.ts'
import { isOver } from './job-record.ts'
import { submitJob } from './job-submission.ts'
import type { LargeInput } from './job-upload.ts'
import { JobStateError, StoredJob, type JobSource } from './job.ts'
import { JobNotFoundError } from './result-reader.ts'
import { checkTaskName } from '../base/tasks/task-names.ts'

/** The leader removes such a job when its task has ended. */
const RETENTION_MS = 100 * 365 * 86_400_000

/** Where the jobs of `map` are. */
export interface ChildJobs {
  submit(child: ChildJob, inputs: AsyncIterable<string>, signal: AbortSignal): Promise<JobAnswer>
  readSegment(jobId: string, number: number): Promise<JobAnswer>
}

/** Submits and reads the jobs of `map` through a session. */
export class StoredChildJobs implements ChildJobs {
  readonly #source: JobSource
  readonly #budget: Budget

  constructor(source: JobSource) {
    this.#source = source
    this.#budget = new Budget(source.zk, source.layout)
  }

  submit(
    child: ChildJob,
    inputs: AsyncIterable<string | LargeInput>,
    signal: AbortSignal,
  ): Promise<JobAnswer> {
    // The leader removes a job whose submitter's session has ended. Another attempt may then create a job with the same id.
    const lost = new AbortController()
    const stopListening = this.#source.zk.on('state', ({ state }) => state === 'lost' && lost.abort())
    return this.#submit(child, inputs, AbortSignal.any([signal, lost.signal])).finally(stopListening)
  }

  async #submit(
    child: ChildJob,
    inputs: AsyncIterable<string | LargeInput>,
    signal: AbortSignal,
  ): Promise<JobAnswer> {
    const { zk, layout } = this.#source
    const { jobId, parentId, handlerQueue, task, mayRetry } = child
    const { allowFailures, ...options } = child.options
    checkTaskName(task)
    const specification = {
      task,
      parentId,
      handlerQueue,
      ...resolveJobOptions({ ...options, retentionMs: RETENTION_MS }),
    }
    const stat = await untilAnswered(zk, () => zk.exists(layout.job(jobId)), signal)
    if (stat === null) await this.#budget.awaitRoom(DEFAULT_BUDGET_BYTES, signal)
    const context = { ...this.#source, signal, budget: this.#budget, encode: String }
    const job = new StoredJob(this.#source, await submitJob(context, specification, inputs, jobId))
    if (stat === null || !mayRetry) return {}
    const { state, end } = await untilAnswered(zk, () => job.record(), signal)
    const isGood = state === 'finished' && (end?.failed === 0 || allowFailures === true)
    if (isOver(state) && !isGood) await orAborted(job.retry(), signal)
    return {}
  }

  readSegment(jobId: string, number: number): Promise<JobAnswer> {
    const { zk, layout } = this.#source
    const job = new StoredJob(this.#source, { jobId, taskCount: 0 })
    return untilAnswered(zk, async () => {
      // The server of this session may lag behind the server of the leader.
      if (number === 0) await zk.sync(layout.job(jobId))
      const reading = zk.getData(layout.resultSegment(jobId, number)).catch(ignoring('NO_NODE'))
      // The record is read second, so a missing segment of a finished job is really its end.
      const [read, { state, retriedFrom = 0 }] = await Promise.all([reading, job.record()])
      if (state === 'removing') throw new JobNotFoundError(jobId)
      if (state !== 'finished')
        throw new JobStateError(jobId, state, 'somebody has retried it while its task reads it')
      // Nobody deletes a segment of a job that is not being removed.
      const folder = read === undefined ? await zk.exists(layout.results(jobId)) : null
      if (folder !== null && folder.cversion > folder.numChildren)
        throw new CorruptSegmentError(layout.results(jobId), 'has lost results')
      // A copy, because the data is a view of a larger buffer, which the message would carry whole.
      return { segment: read && new Uint8Array(read.data ?? []), isRetried: number < retriedFrom }
    })
  }
}
