import { AbortedError } from '@conclave/client'
import { deferred, orAborted, type Deferred } from '@conclave/core'
import type { ChildJob, JobAnswer, JobResponder, JobQuestion } from '../run/job-questions.ts'
import { ignoring } from '../znodes/ignoring.ts'
import { CorruptSegmentError } from '../znodes/segment.ts'
import { untilAnswered } from '../znodes/until-answered.ts'
import { Budget, DEFAULT_BUDGET_BYTES } from './budget.ts'
import { resolveJobOptions } from './job-options.ts'
import { isOver } from './job-record.ts'
import { checkTaskName, submitJob } from './job-submission.ts'
import { JobStateError, StoredJob, type JobSource } from './job.ts'
import { JobNotFoundError } from './result-reader.ts'

/** The leader removes such a job when its task has ended. */
const RETENTION_MS = 100 * 365 * 86_400_000

/** A submission whose inputs come from a thread. */
interface Upload {
  readonly attemptId: number
  readonly jobId: string
  readonly controller: AbortController
  /** The next batch of the thread. */
  lines: Deferred<readonly string[]>
  /** Resolves when the submission needs that batch. */
  wanted: Deferred<JobAnswer>
  done: Promise<JobAnswer>
}

/** Submits and reads the jobs that the tasks of a node start with `map`, through the node's session. */
export class ChildJobResponder implements JobResponder {
  readonly #source: JobSource
  readonly #budget: Budget
  /** By number. */
  readonly #uploads = new Map<number, Upload>()
  #lastUpload = 0

  constructor(source: JobSource) {
    this.#source = source
    this.#budget = new Budget(source.zk, source.layout)
    // The leader removes a job whose submitter's session has ended. Another attempt may then create a job with the same id.
    source.zk.on('state', ({ state }) => {
      if (state === 'lost') for (const { controller } of this.#uploads.values()) controller.abort()
    })
  }

  async answer(question: JobQuestion): Promise<JobAnswer> {
    if (question.type === 'open') return this.#open(question.attemptId, question.job)
    if (question.type === 'results') return this.#readSegment(question.jobId, question.segment)
    const upload = this.#uploads.get(question.upload)
    if (question.type === 'abandon') return upload === undefined ? {} : this.#abandon(upload)
    if (upload === undefined)
      throw new AbortedError({ operation: 'the submission of the job', outcome: 'not-applied' })
    upload.wanted = deferred()
    upload.lines.resolve(question.lines)
    return nextAnswerOf(upload)
  }

  onEnded(outcomes: Parameters<JobResponder['onEnded']>[0]): void {
    for (const upload of this.#uploads.values())
      if (outcomes.some(({ attempt }) => attempt.id === upload.attemptId)) void this.#abandon(upload)
  }

  #open(attemptId: number, job: ChildJob): Promise<JobAnswer> {
    const { jobId } = job
    const earlier = [...this.#uploads.values()].filter(each => each.jobId === jobId)
    const number = ++this.#lastUpload
    const upload: Upload = {
      attemptId,
      jobId,
      controller: new AbortController(),
      lines: deferred(),
      wanted: deferred(),
      done: Promise.all(earlier.map(each => this.#abandon(each)))
        .then(() => this.#submit(job, inputsOf(upload, number), upload.controller.signal))
        .finally(() => this.#uploads.delete(number)),
    }
    this.#uploads.set(number, upload)
    return nextAnswerOf(upload)
  }

  #abandon({ controller, done }: Upload): Promise<JobAnswer> {
    controller.abort()
    return done.catch(() => ({}))
  }

  async #submit(child: ChildJob, inputs: AsyncIterable<string>, signal: AbortSignal): Promise<JobAnswer> {
    const { zk, layout, platform } = this.#source
    const { jobId, parentId, task, mayRetry } = child
    const { allowFailures, ...options } = child.options
    checkTaskName(task)
    const specification = { task, parentId, ...resolveJobOptions({ ...options, retentionMs: RETENTION_MS }) }
    const stat = await untilAnswered(zk, () => zk.exists(layout.job(jobId)), signal)
    if (stat === null) await this.#budget.awaitRoom(DEFAULT_BUDGET_BYTES, signal)
    const { clock, random } = platform
    const context = { ...this.#source, clock, random, signal, budget: this.#budget }
    const job = new StoredJob(
      this.#source,
      await submitJob({ ...context, encode: String }, specification, inputs, jobId),
    )
    if (stat === null || !mayRetry) return {}
    const { state, end } = await untilAnswered(zk, () => job.record(), signal)
    const isGood = state === 'finished' && (end?.failed === 0 || allowFailures === true)
    if (isOver(state) && !isGood) await orAborted(job.retry(), signal)
    return {}
  }

  #readSegment(jobId: string, number: number): Promise<JobAnswer> {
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

function nextAnswerOf({ wanted, done }: Upload): Promise<JobAnswer> {
  return Promise.race([wanted.promise, done])
}

async function* inputsOf(upload: Upload, number: number): AsyncGenerator<string> {
  for (;;) {
    upload.lines = deferred()
    upload.wanted.resolve({ upload: number })
    const lines = await upload.lines.promise
    if (lines.length === 0) return
    yield* lines
  }
}
