import { AbortedError } from '@conclave/client'
import { deferred, type Deferred } from '@conclave/core'
import type { ChildJob, JobAnswer, JobResponder, JobQuestion } from '../run/job-questions.ts'
import type { ChildJobs } from './child-jobs.ts'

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

/** Submits and reads the jobs that the tasks of a node start with `map`. */
export class ChildJobResponder implements JobResponder {
  readonly #jobs: ChildJobs
  /** By number. */
  readonly #uploads = new Map<number, Upload>()
  #lastUpload = 0

  constructor(jobs: ChildJobs) {
    this.#jobs = jobs
  }

  async answer(question: JobQuestion): Promise<JobAnswer> {
    if (question.type === 'open') return this.#open(question.attemptId, question.job)
    if (question.type === 'results') return this.#jobs.readSegment(question.jobId, question.segment)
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
        .then(() => this.#jobs.submit(job, inputsOf(upload, number), upload.controller.signal))
        .finally(() => this.#uploads.delete(number)),
    }
    this.#uploads.set(number, upload)
    return nextAnswerOf(upload)
  }

  #abandon({ controller, done }: Upload): Promise<JobAnswer> {
    controller.abort()
    return done.catch(() => ({}))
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
