import { ConclaveError } from '@conclave/core'
import { NoNodeError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import type { LinkSource } from '../base/secret/cluster-network.ts'
import { type ValueSource, ValueClient } from '../storage/values/value-client.ts'
import type { ClusterLayout } from '../base/znodes/layout.ts'
import { jobEvents, type EventsOptions } from './job-events.ts'
import type { TaskEvent } from '../base/tasks/task-event.ts'
import {
  decodeJobRecord,
  encodeJobRecord,
  isActive,
  isOver,
  type JobRecord,
  type JobState,
} from './job-record.ts'
import type { SubmittedJob } from './job-submission.ts'
import { readOutcomes, type ReadableJob } from './read-outcomes.ts'
import { intactRecordOf, removeJob } from './remove-job.ts'
import { followResults, JobNotFoundError } from './result-reader.ts'
import {
  resultsOf,
  type ResultOptions,
  type TaskOutcome,
  type TaskResult,
} from '../base/tasks/job-outcomes.ts'
import { readLending } from '../base/tasks/task-wait.ts'
import { replaceOps, withTree, type Examined, type IsMeant } from '../base/znodes/deletion.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'

/** The job is in a state that does not allow this operation. Nothing was changed. */
export class JobStateError extends ConclaveError {
  override readonly name = 'JobStateError'
  constructor(jobId: string, state: JobState, advice: string) {
    super(`job ${jobId} is ${state}: ${advice}`, { code: 'JOB_STATE' })
  }
}

/**
 * A handle for a submitted job. The job does not depend on this object, and can be found again by its id. The handle never changes or
 * removes a later job with the same id.
 */
export interface Job<Output> {
  /** Identifies the job in the cluster for as long as the job is kept. */
  readonly id: string
  /** The number of tasks: one for each input. */
  readonly taskCount: number
  /**
   * Yields the value of each task once. After the last value, throws `TasksFailedError` if tasks failed, and
   * `JobCancelledError` if the job was cancelled. Throws `JobFailedError` if the leader abandoned the job. Waits while no server
   * can be reached. Can be called again, from the first result, until the job is removed.
   */
  results(options?: ResultOptions): AsyncIterableIterator<TaskResult<Output>>
  /** Yields how each task ended, including failures. */
  outcomes(options?: ResultOptions): AsyncIterableIterator<TaskOutcome<Output>>
  /**
   * Yields the events of the running tasks: `context.log`, `context.progress`, and what they print. Begins with the
   * last events that the nodes have kept, and ends with the job. A `dropped` event says how many events are missing.
   */
  events(options?: EventsOptions): AsyncIterableIterator<TaskEvent>
  /** The job's record as it is now. */
  record(): Promise<JobRecord>
  /** Starts no further tasks. Running tasks finish. Has no effect on a job that is over. */
  pause(): Promise<void>
  /** Ends a pause. */
  resume(): Promise<void>
  /**
   * Reruns the failed and cancelled tasks of a finished or cancelled job. Other results remain. The deadline and the
   * delay of the job do not apply again. Throws `JobStateError` if the job is still active.
   */
  retry(): Promise<void>
  /** Asks the leader to cancel the job. Recorded results remain. Has no effect on a job that is over. */
  cancel(): Promise<void>
  /** Removes the job and its results from the servers. This cancels a running job. */
  remove(): Promise<void>
}

/** What a job needs to read its events and results. */
export type JobSource = LinkSource & ValueSource

/** A job that is read from the servers. */
export class StoredJob<Output> implements Job<Output> {
  readonly id: string
  readonly taskCount: number
  readonly #source: LinkSource
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  /** Connects only if the job has large results. */
  readonly #values: ValueClient
  readonly #submittedAtMs: number | undefined

  constructor(source: JobSource, job: SubmittedJob) {
    this.#source = source
    this.#zk = source.zk
    this.#layout = source.layout
    this.#values = new ValueClient(source)
    this.id = job.jobId
    this.taskCount = job.taskCount
    this.#submittedAtMs = job.submittedAtMs
  }

  results(options: ResultOptions = {}): AsyncGenerator<TaskResult<Output>, void, undefined> {
    return resultsOf(this, this.outcomes(options))
  }

  outcomes(options: ResultOptions = {}): AsyncGenerator<TaskOutcome<Output>, void, undefined> {
    const job: ReadableJob = {
      id: this.id,
      taskCount: this.taskCount,
      path: this.#layout.job(this.id),
      follow: signal => followResults(this.#zk, this.#layout, this.id, signal),
      readValue: (reference, signal) =>
        untilAnswered(this.#zk, () => this.#values.parse(this.id, reference, signal), signal),
    }
    return readOutcomes(job, options)
  }

  events(options?: EventsOptions): AsyncGenerator<TaskEvent, void, undefined> {
    return readLending({ jobId: this.id }, options?.signal, signal =>
      jobEvents(this.#source, this.id, { ...options, signal }),
    )
  }

  async record(): Promise<JobRecord> {
    const path = this.#layout.job(this.id)
    try {
      return decodeJobRecord((await this.#zk.getData(path)).data, path)
    } catch (error) {
      throw error instanceof NoNodeError ? new JobNotFoundError(this.id) : error
    }
  }

  pause(): Promise<void> {
    return this.#change(record => (record.state === 'submitted' ? { ...record, state: 'paused' } : undefined))
  }

  resume(): Promise<void> {
    return this.#change(record => (record.state === 'paused' ? { ...record, state: 'submitted' } : undefined))
  }

  async retry(): Promise<void> {
    let hasTried = false
    // The tasks that a leader had begun belong to the run that is over.
    const clearBegun = { op: 'setData', path: this.#layout.begun(this.id), data: null } as const
    await this.#change(async record => {
      // This client has retried the job already, but the reply was lost. Or another client has.
      if (isActive(record.state) && hasTried) return undefined
      hasTried = true
      if (!isOver(record.state)) throw new JobStateError(this.id, record.state, 'retry it when it is over')
      const { stat } = await this.#zk.getData(this.#layout.results(this.id))
      const outdated = {
        end: undefined,
        reason: undefined,
        leader: undefined,
        deadlineMs: undefined,
        delayMs: undefined,
      }
      return { ...record, ...outdated, state: 'submitted', retriedFrom: stat.numChildren }
    }, clearBegun)
  }

  cancel(): Promise<void> {
    return this.#change(record =>
      isOver(record.state) || record.state === 'cancelling' || record.state === 'removing'
        ? undefined
        : { ...record, state: 'cancelling' },
    )
  }

  remove(): Promise<void> {
    return removeJob(this.#source, this.id, this.#isMeant)
  }

  /** Changes the record of the job, unless `change` returns `undefined`. `ops` join that transaction. */
  async #change(
    change: (record: JobRecord) => JobRecord | undefined | Promise<JobRecord | undefined>,
    ...ops: readonly TransactionOp[]
  ): Promise<void> {
    const [zk, path] = [this.#zk, this.#layout.job(this.id)]
    const write = async (job: Examined): Promise<true> => {
      const changed = await change(decodeJobRecord(job.data, path))
      if (changed !== undefined) await zk.multi([...replaceOps(job, encodeJobRecord(changed)), ...ops])
      return true
    }
    const isFound = await untilAnswered(zk, () => withTree(zk, path, this.#isMeant, write))
    if (isFound === undefined) throw new JobNotFoundError(this.id)
  }

  readonly #isMeant: IsMeant = job => {
    const found = intactRecordOf(job, this.#layout.job(this.id))?.submittedAtMs
    return found === undefined || found === (this.#submittedAtMs ?? found)
  }
}
