import { MultiError, SessionExpiredError, type TransactionOp } from '@conclave/client'
import { abortAfter, codeOf, ConclaveError, orAborted, sleep, uuid, type Platform } from '@conclave/core'
import { applyOnce } from '../base/znodes/apply-once.ts'
import { newMark } from '../base/znodes/deletion.ts'
import { joinLines, linesBytesOf } from '../base/znodes/segment.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import { JobInputError, type encodeInput } from '../base/tasks/job-input.ts'
import { stampOf } from '../base/tasks/job-stamp.ts'
import type { Chunks } from '../storage/values/stored-values.ts'
import { ValueClient, type ValueSource } from '../storage/values/value-client.ts'
import { chunksOf } from '../storage/values/value-files.ts'
import { encodeReference, type ValueReference } from '../storage/values/value-reference.ts'
import type { Budget } from './budget.ts'
import type { JobOptions } from './job-options.ts'
import { encodeJobRecord, type JobRecord } from './job-record.ts'
import { intactRecordOf, removeJob } from './remove-job.ts'
import { JobNotFoundError } from './result-reader.ts'

/** How long a failed submission waits for the removal of what it wrote. */
export const TIDY_UP_MS = 1_000
const STORE_RETRY_DELAY_MS = 5_000

export interface JobSpecification extends JobOptions {
  readonly task: string
  /** See `JobRecord.parentId`. */
  readonly parentId?: string | undefined
  /** See `JobRecord.handlerQueue`. */
  readonly handlerQueue?: string | undefined
}

export interface SubmissionContext extends ValueSource {
  readonly platform: Platform
  readonly signal: AbortSignal | undefined
  readonly budget?: Pick<Budget, 'onSubmitted'>
  /** Returns the line for an input. Default: `encodeInput`. */
  readonly encode?: typeof encodeInput
}

/** An encoded input that is too large for the memory of the process that submits it. */
export class LargeInput {
  readonly bytes: number
  readonly chunks: Chunks
  /** Runs the transfer when it is this input's turn. */
  readonly inTurn: (transfer: () => Promise<ValueReference>) => Promise<ValueReference>

  constructor(bytes: number, chunks: Chunks, inTurn: LargeInput['inTurn'] = transfer => transfer()) {
    this.bytes = bytes
    this.chunks = chunks
    this.inTurn = inTurn
  }
}

/** The transactions of one submission. Each checks the mark of its job, because others may use the id after a pause. */
export class JobUpload {
  readonly jobId: string
  /** When the job was created. */
  submittedAtMs = 0
  inputBytes = 0
  readonly #context: SubmissionContext
  readonly #specification: JobSpecification
  readonly #mark: string
  /** Other processes may submit the same id, and then rely on this job. */
  readonly #isIdShared: boolean
  /** The job may exist. */
  #isCreated = false
  /** The session of the submitter's znode. */
  #sessionId: bigint | undefined
  #taskCount = 0

  constructor(context: SubmissionContext, specification: JobSpecification, jobId?: string) {
    this.#context = context
    this.#specification = specification
    this.jobId = jobId ?? uuid(context.platform.random)
    this.#isIdShared = jobId !== undefined
    this.#mark = newMark(context.zk, context.layout.job(this.jobId))
  }

  /** Returns `false` if a job with this id exists. */
  async claim(): Promise<boolean> {
    try {
      await this.#begin()
      // After a connection loss, the existing job may belong to another submission.
      this.#isCreated = (await this.#context.zk.exists(this.#mark)) !== null
    } catch (error) {
      if (codeOf(error) !== 'NODE_EXISTS') throw error
      this.#isCreated = false
    }
    return this.#isCreated
  }

  /** Puts a large input into the store, or copies it to the nodes. Returns the reference for the segment. */
  async storeOnNodes(json: string | LargeInput, index: number): Promise<string> {
    // Nodes remove the values of jobs that do not exist.
    if (!this.#isCreated) await this.#begin()
    const { platform, signal } = this.#context
    const values = new ValueClient(this.#context)
    const input = typeof json === 'string' ? new LargeInput(json.length, () => chunksOf(json)) : json
    const stamp = Buffer.from(stampOf(this.submittedAtMs))
    const chunks = async function* (): AsyncGenerator<Uint8Array> {
      yield* input.chunks()
      yield stamp
    }
    const copy = async (): Promise<ValueReference> => {
      const reference = await values.replicate(this.jobId, chunks, signal)
      if (reference === undefined)
        throw new JobInputError(index, `has ${input.bytes} characters as JSON, and ${values.whyNoCopy()}`)
      await values.tryToProtect(this.jobId, reference, chunks())
      return reference
    }
    for (; ; await sleep(platform.clock, STORE_RETRY_DELAY_MS, signal)) {
      try {
        return encodeReference(await input.inTurn(() => values.keep(this.jobId, chunks, copy, signal)))
      } catch (error) {
        // The job of a `map` keeps waiting for a second hub, because an error would cost its workflow an attempt.
        if (codeOf(error) !== 'STORE_UNAVAILABLE' || this.#specification.parentId === undefined) throw error
      }
    }
  }

  async writeSegment(lines: readonly string[]): Promise<void> {
    if (!this.#isCreated) await this.#begin()
    await this.#continue([
      { op: 'check', path: this.#context.layout.submitter(this.jobId) },
      this.#segmentOp(lines),
    ])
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
    await this.#continue([
      { op: 'setData', path: layout.job(this.jobId), data: this.#record('submitted'), expectedVersion: 0 },
      ...segment,
      { op: 'delete', path: layout.submitter(this.jobId) },
    ])
  }

  /** Removes what was written. Without an answer of the servers, the removal goes on in the background. */
  async abandon(): Promise<void> {
    if (!this.#isCreated) return
    try {
      await orAborted(this.#removeOwnJob(), abortAfter(this.#context.platform.clock, TIDY_UP_MS))
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
    }
  }

  async #removeOwnJob(): Promise<void> {
    const { zk, layout } = this.#context
    const mark = await untilAnswered(zk, () => zk.exists(this.#mark, { level: 'fresh' }))
    if (mark === null) return
    await removeJob(this.#context, this.jobId, job => {
      if (job.stat.czxid !== mark.czxid) return false
      // The job may be submitted, although the reply has not arrived.
      const state = intactRecordOf(job, layout.job(this.jobId))?.state
      return !this.#isIdShared || state === 'uploading' || state === 'removing'
    })
  }

  async #continue(ops: readonly TransactionOp[]): Promise<void> {
    const { zk, signal } = this.#context
    try {
      await applyOnce(zk, [{ op: 'check', path: this.#mark }, ...ops], { signal })
    } catch (cause) {
      if (!(cause instanceof MultiError) || cause.code !== 'NO_NODE') throw cause
      if (this.#sessionId === zk.session.sessionId) throw new JobNotFoundError(this.jobId)
      const operation = `the submission of job ${this.jobId}`
      throw new SessionExpiredError({ operation, outcome: 'not-applied', cause })
    }
  }

  async #begin(): Promise<void> {
    const { zk, layout, signal } = this.#context
    const submitter = { op: 'create', path: layout.submitter(this.jobId), mode: 'ephemeral' } as const
    this.#isCreated = true
    await applyOnce(zk, [...this.#folderOps('uploading'), submitter], { signal })
    this.#sessionId = zk.session.sessionId
  }

  #folderOps(state: JobRecord['state']): TransactionOp[] {
    const { layout, platform } = this.#context
    this.submittedAtMs = platform.clock.wallMs()
    return [
      { op: 'create', path: layout.job(this.jobId), data: this.#record(state) },
      { op: 'create', path: this.#mark },
      { op: 'create', path: layout.inputs(this.jobId) },
      { op: 'create', path: layout.results(this.jobId) },
      { op: 'create', path: layout.begun(this.jobId) },
    ]
  }

  /** Creates the folders first, because the segment needs its parent znode. */
  wholeOps(lines: readonly string[]): readonly TransactionOp[] {
    const segment = this.#segmentOps(lines)
    return [...this.#folderOps('submitted'), ...segment]
  }

  #segmentOps(lines: readonly string[]): readonly TransactionOp[] {
    return lines.length === 0 ? [] : [this.#segmentOp(lines)]
  }

  #segmentOp(lines: readonly string[]): TransactionOp {
    const data = joinLines(lines)
    const path = this.#context.layout.inputSegment(this.jobId, this.#taskCount)
    this.#taskCount += lines.length
    this.inputBytes += linesBytesOf(data)
    return { op: 'create', path, data }
  }

  #record(state: JobRecord['state']): Buffer {
    return encodeJobRecord({
      ...this.#specification,
      state,
      taskCount: this.#taskCount,
      inputBytes: this.inputBytes,
      submittedAtMs: this.submittedAtMs,
    })
  }
}
