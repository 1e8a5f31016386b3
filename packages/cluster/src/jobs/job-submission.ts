import {
  abortAfter,
  codeOf,
  ConclaveError,
  deferred,
  orAborted,
  uuid,
  UsageError,
  type Clock,
  type Random,
} from '@conclave/core'
import { NoNodeError, type TransactionOp } from '@conclave/client'
import { pathProblem } from '@conclave/protocol'
import { encodeInput, JobInputError } from '../tasks/job-input.ts'
import { ValueClient, type ValueSource } from '../values/value-client.ts'
import { chunksOf } from '../values/value-files.ts'
import { encodeReference, type ValueReference } from '../values/value-reference.ts'
import { removeEntry } from '../store/roster.ts'
import { applyOnce } from '../store/apply-once.ts'
import type { Budget } from './budget.ts'
import type { JobOptions } from './job-options.ts'
import { decodeJobRecord, encodeJobRecord, type JobRecord } from './job-record.ts'
import { joinLines, linesBytesOf, MAX_VALUE_BYTES, SegmentBuilder } from '../store/segment.ts'

/** How long a failed submission tries to remove what it wrote, in milliseconds. */
const TIDY_UP_MS = 1_000

export interface JobSpecification extends JobOptions {
  readonly task: string
  /** See `JobRecord.parentId`. */
  readonly parentId?: string | undefined
}

export interface SubmittedJob {
  readonly jobId: string
  readonly taskCount: number
}

export interface SubmissionContext extends ValueSource {
  readonly clock: Clock
  readonly random: Random
  readonly signal: AbortSignal | undefined
  readonly budget?: Pick<Budget, 'onSubmitted'>
  /** Returns the line for an input. Default: `encodeInput`. */
  readonly encode?: typeof encodeInput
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
  const existing = jobId === undefined ? undefined : await claim(context, specification, upload)
  if (existing !== undefined) return existing
  const segment = new SegmentBuilder()
  const { encode = encodeInput } = context
  let taskCount = 0
  try {
    for await (const input of abortable(inputs, context.signal)) {
      const json = encode(input, taskCount, specification.encoding)
      const full = segment.add(fitsIntoSegment(json) ? json : await upload.storeOnNodes(json, taskCount))
      taskCount++
      if (full !== undefined) await upload.writeSegment(full)
    }
    await upload.finish(segment.take())
  } catch (error) {
    await upload.abandon()
    throw error
  }
  context.budget?.onSubmitted(upload.inputBytes)
  return { jobId: upload.jobId, taskCount }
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
      if (record.state === 'uploading' || record.state === 'removing') await orAborted(change.promise, signal)
      else if (record.task === task) return { jobId, taskCount: record.taskCount }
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
async function* abortable<T>(
  values: Iterable<T> | AsyncIterable<T>,
  signal: AbortSignal | undefined,
): AsyncGenerator<T> {
  const source = Symbol.asyncIterator in values ? values[Symbol.asyncIterator]() : values[Symbol.iterator]()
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

function fitsIntoSegment(json: string): boolean {
  return json.length * 3 <= MAX_VALUE_BYTES || Buffer.byteLength(json) <= MAX_VALUE_BYTES
}

/** Returns the operations that create and submit a whole job. Its inputs must fit into one segment. */
export function wholeJobOps(
  context: SubmissionContext,
  jobId: string,
  specification: JobSpecification,
  inputs: readonly string[],
): readonly TransactionOp[] {
  return new JobUpload(context, specification, jobId).wholeOps(inputs)
}

class JobUpload {
  readonly jobId: string
  readonly #context: SubmissionContext
  readonly #specification: JobSpecification
  #isCreated = false
  /** The session that has claimed the id. */
  #claimedBy: bigint | undefined
  #taskCount = 0
  #inputBytes = 0

  constructor(context: SubmissionContext, specification: JobSpecification, jobId = uuid(context.random)) {
    this.#context = context
    this.#specification = specification
    this.jobId = jobId
  }

  get inputBytes(): number {
    return this.#inputBytes
  }

  /** Returns `false` if a job with this id exists. */
  async claim(): Promise<boolean> {
    const { zk, layout } = this.#context
    try {
      await this.#begin()
      // After a connection loss, the existing job may belong to another process.
      const submitter = await zk.exists(layout.submitter(this.jobId))
      this.#claimedBy = zk.session.sessionId
      this.#isCreated = submitter?.ephemeralOwner === this.#claimedBy
    } catch (error) {
      this.#isCreated = false
      if (codeOf(error) !== 'NODE_EXISTS') throw error
    }
    return this.#isCreated
  }

  /** Puts a large input into the store, or copies it to the nodes. Returns the reference for the segment. */
  async storeOnNodes(json: string, index: number): Promise<string> {
    // Nodes remove the values of jobs that do not exist.
    if (!this.#isCreated) await this.#begin()
    const values = new ValueClient(this.#context)
    const chunks = (): Iterable<Uint8Array> => chunksOf(json)
    const copy = async (): Promise<ValueReference> => {
      const reference = await values.copy(this.jobId, chunks, { copies: 2 })
      if (reference === undefined)
        throw new JobInputError(index, `has ${json.length} characters as JSON, and ${values.whyNoCopy()}`)
      await values.tryToProtect(this.jobId, reference, chunks())
      return reference
    }
    return encodeReference(await values.keep(this.jobId, chunks, copy, this.#context.signal))
  }

  async writeSegment(lines: readonly string[]): Promise<void> {
    const { zk, signal } = this.#context
    if (!this.#isCreated) await this.#begin()
    await applyOnce(zk, [this.#segmentOp(lines)], { signal })
  }

  /** Writes the last segment, which may be empty, and submits the job in the same transaction. */
  async finish(lines: readonly string[]): Promise<void> {
    const { zk, layout, signal } = this.#context
    if (!this.#isCreated) {
      // One transaction, so that no reader sees a part of the job.
      this.#isCreated = true
      await applyOnce(zk, this.wholeOps(lines), { signal })
      return
    }
    const segment = this.#segmentOps(lines)
    await applyOnce(
      zk,
      [
        { op: 'setData', path: layout.job(this.jobId), data: this.#record('submitted'), expectedVersion: 0 },
        ...segment,
        { op: 'delete', path: layout.submitter(this.jobId) },
      ],
      { signal },
    )
  }

  /** Removes what was written. If that fails, the leader removes it when this session ends. */
  async abandon(): Promise<void> {
    if (!this.#isCreated) return
    const { zk, layout, clock } = this.#context
    // The claim has ended with its session, and the job with this id may be another process's by now.
    if (this.#claimedBy !== undefined && this.#claimedBy !== zk.session.sessionId) return
    try {
      const [path, signal] = [layout.job(this.jobId), abortAfter(clock, TIDY_UP_MS)]
      // The job may be submitted, although its reply has not arrived.
      await removeEntry({ zk, layout }, path, signal)
      await zk.deleteRecursive(path, { signal })
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
    }
  }

  async #begin(): Promise<void> {
    const { zk, layout, signal } = this.#context
    const submitter = { op: 'create', path: layout.submitter(this.jobId), mode: 'ephemeral' } as const
    this.#isCreated = true
    await applyOnce(zk, [...this.#folderOps(this.#record('uploading')), submitter], { signal })
  }

  #folderOps(record: Buffer): TransactionOp[] {
    const { layout } = this.#context
    return [
      { op: 'create', path: layout.job(this.jobId), data: record },
      { op: 'create', path: layout.inputs(this.jobId) },
      { op: 'create', path: layout.results(this.jobId) },
      { op: 'create', path: layout.begun(this.jobId) },
    ]
  }

  /** Creates the folders first, because the segment needs its parent znode. */
  wholeOps(lines: readonly string[]): readonly TransactionOp[] {
    const segment = this.#segmentOps(lines)
    return [...this.#folderOps(this.#record('submitted')), ...segment]
  }

  #segmentOps(lines: readonly string[]): readonly TransactionOp[] {
    return lines.length === 0 ? [] : [this.#segmentOp(lines)]
  }

  #segmentOp(lines: readonly string[]): TransactionOp {
    const data = joinLines(lines)
    const path = this.#context.layout.inputSegment(this.jobId, this.#taskCount)
    this.#taskCount += lines.length
    this.#inputBytes += linesBytesOf(data)
    return { op: 'create', path, data }
  }

  #record(state: JobRecord['state']): Buffer {
    return encodeJobRecord({
      ...this.#specification,
      state,
      taskCount: this.#taskCount,
      inputBytes: this.#inputBytes,
      submittedAtMs: this.#context.clock.wallMs(),
    })
  }
}

/** Throws `UsageError` if no job can have this id. */
export function checkJobId(jobId: string): void {
  if (jobId === '' || jobId.includes('/') || pathProblem(`/${jobId}`) !== undefined)
    throw new UsageError(`'${jobId}' cannot be the id of a job`)
}

/** Throws `UsageError` if no task can have this name. */
export function checkTaskName(task: string): void {
  if (!/^([^#/]+#)?[^#/]+$/.test(task)) {
    throw new UsageError(`'${task}' cannot be the name of a task; write function or module#function`)
  }
}
