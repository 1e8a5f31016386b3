import { deferred, orAborted, UsageError } from '@conclave/core'
import { NoNodeError } from '@conclave/client'
import { pathProblem } from '@conclave/protocol'
import { MAX_VALUE_BYTES, SegmentBuilder } from '../base/znodes/segment.ts'
import { encodeInput } from '../base/tasks/job-input.ts'
import { decodeJobRecord } from './job-record.ts'
import { JobUpload, LargeInput, type JobSpecification, type SubmissionContext } from './job-upload.ts'
import { untilWoken } from '../base/znodes/until-answered.ts'

export interface SubmittedJob {
  readonly jobId: string
  readonly taskCount: number
  /** Tells the job from others with the same id. Absent if any job with this id is meant. */
  readonly submittedAtMs?: number | undefined
}

/**
 * Writes the inputs of a job in transactions of limited size. The last transaction submits the job; a small job needs
 * only one. Until then, no worker runs its tasks. If the submitter dies before that, the leader removes the job. If a job
 * with this `jobId` exists, reads no inputs and returns that job.
 */
export async function submitJob(
  context: SubmissionContext,
  specification: JobSpecification,
  inputs: Iterable<unknown> | AsyncIterable<unknown>,
  jobId?: string,
): Promise<SubmittedJob> {
  const upload = new JobUpload(context, specification, jobId)
  const segment = new SegmentBuilder()
  const { encode = encodeInput } = context
  let taskCount = 0
  try {
    const existing = jobId === undefined ? undefined : await claim(context, specification, upload)
    if (existing !== undefined) return existing
    for await (const input of abortable(inputs, context.signal)) {
      const json = input instanceof LargeInput ? input : encode(input, taskCount, specification.encoding)
      const full = segment.add(
        typeof json === 'string' && fitsIntoSegment(json) ? json : await upload.storeOnNodes(json, taskCount),
      )
      taskCount++
      if (full !== undefined) await upload.writeSegment(full)
    }
    await upload.finish(segment.take())
  } catch (error) {
    await upload.abandon()
    throw error
  }
  context.budget?.onSubmitted(upload.inputBytes)
  return { jobId: upload.jobId, taskCount, submittedAtMs: upload.submittedAtMs }
}

/**
 * Creates the job, so that no other process can submit a job with the same id. Returns the existing job if another process
 * was faster. If that process is still submitting the job, waits for it.
 */
async function claim(
  { zk, layout, signal }: SubmissionContext,
  { task }: JobSpecification,
  upload: JobUpload,
): Promise<SubmittedJob | undefined> {
  const { jobId } = upload
  const path = layout.job(jobId)
  while (!(await upload.claim())) {
    const change = deferred()
    try {
      const { data } = await zk.getData(path, { watch: () => change.resolve(), signal })
      const record = decodeJobRecord(data, path)
      if (record.state === 'uploading' || record.state === 'removing') await untilWoken(zk, change, signal)
      else if (record.task === task)
        return { jobId, taskCount: record.taskCount, submittedAtMs: record.submittedAtMs }
      else
        throw new UsageError(
          `there is a job ${jobId} already, for the task ${record.task}; choose another id`,
        )
    } catch (error) {
      // The job has been removed meanwhile.
      if (!(error instanceof NoNodeError)) throw error
    }
  }
  return undefined
}

/** Yields the same values. An abort ends the wait for the next value, even if the source does not react. */
export async function* abortable<T>(
  values: Iterable<T> | AsyncIterable<T>,
  signal: AbortSignal | undefined,
): AsyncGenerator<T> {
  const source = isAsync(values) ? values[Symbol.asyncIterator]() : values[Symbol.iterator]()
  let isOver = false
  try {
    for (;;) {
      signal?.throwIfAborted()
      const next = await orAborted(Promise.resolve(source.next()), signal)
      isOver = next.done === true
      if (next.done === true) return
      yield next.value
    }
  } finally {
    // Not awaited: a busy source may never answer.
    if (!isOver) Promise.resolve(source.return?.()).catch(() => {})
  }
}

function isAsync(values: unknown): values is AsyncIterable<unknown> {
  return Symbol.asyncIterator in Object(values)
}

/** Throws `UsageError`. */
export function checkInputs(inputs: unknown): void {
  if (!isAsync(inputs) && !(Symbol.iterator in Object(inputs)))
    throw new UsageError('the inputs of a job must be a list, or another iterable')
}

function fitsIntoSegment(json: string): boolean {
  return json.length * 3 <= MAX_VALUE_BYTES || Buffer.byteLength(json) <= MAX_VALUE_BYTES
}

export function isJobId(jobId: string): boolean {
  return jobId !== '' && !jobId.includes('/') && pathProblem(`/${jobId}`) === undefined
}

/** Throws `UsageError` if no job can have this id. */
export function checkJobId(jobId: string): void {
  if (typeof jobId !== 'string' || !isJobId(jobId))
    throw new UsageError(`'${String(jobId)}' cannot be the id of a job`)
}
