import { assert, type Random } from '@conclave/core'
import type {
  AttemptOptions,
  Backlog,
  BacklogSpec,
  BacklogState,
  Item,
  Placement,
  Reporter,
} from '../dispatch/backlog.ts'
import { EvenPlacement } from '../dispatch/assignment/even-placement.ts'
import type { BacklogWriter, Confirmation } from '../dispatch/group-commit.ts'
import { RateLimiter, type PastStarts } from '../dispatch/rate-limiter.ts'
import { pacedDemand } from '../dispatch/slot-demand.ts'
import type { Begun, RecordedResult } from '../base/znodes/segment.ts'
import { isInterrupted, type AttemptResult } from '../base/tasks/outcome.ts'
import { hasOneAttempt, workerLostError, type Loss } from '../base/tasks/retry-rules.ts'
import type { TaskError } from '../base/tasks/task-error.ts'
import { tenureOf, type Tenure } from '../base/tasks/tenure.ts'
import { checkpointOf } from './checkpoint.ts'
import type { AttemptPage } from './failed-attempts.ts'
import { GatheredResults, type GatheredResult } from './gathered-results.ts'
import type { JobOptions } from './job-options.ts'
import type { JobWrite } from './job-write.ts'
import { RetryQueue } from './retry-queue.ts'
import { TaskState, TaskStates } from './task-states.ts'

/** The assumed run time of a job's tasks until the first results arrive. It gives each slot three tasks. */
const FIRST_RUN_MS = 125
/** Weight of a new result in the average. */
const AVERAGE_WEIGHT = 0.1
/** A checkpoint summarizes at least this many bytes of results. So a new leader reads little more than this. */
const CHECKPOINT_BYTES = 16 * 1024 * 1024
/** If this many tasks wait for another attempt, no new tasks start. */
const MAX_SET_ASIDE = 100_000
/** One znode lists the running tasks of a job with one attempt. */
const MAX_RECORDED_TASKS = 20_000
/** An upper limit for what a job adds to a write besides its results: paths, access lists, its record. */
const JOB_WRITE_BYTES = 1_024

/** A job when the leader loads it. Times are by the leader's clock. */
export interface LoadedJob {
  readonly jobId: string
  /** The zxid of the job's creation. The leader runs older jobs first. */
  readonly order: bigint
  readonly task: string
  /** See `JobRecord.handlerQueue`. */
  readonly handlerQueue?: string | undefined
  readonly options: JobOptions
  /** When the submission began. */
  readonly submittedAtMs: number
  /** Whether an earlier leader may have started tasks of this job. */
  readonly isInherited: boolean
  /** If somebody has retried the job: a zxid after all attempts of its earlier runs. */
  readonly retriedAt?: bigint | undefined
  /** The recorded end of each task, as `TaskEndCode`. The backlog takes over the array. */
  readonly ends: Uint8Array
  readonly pages: readonly (AttemptPage & { readonly writtenAtMs: number })[]
  readonly begun: readonly Begun[]
  /** The recorded attempts of a job with a long rate limit, by the times of their records. */
  readonly pastStarts?: readonly PastStarts[] | undefined
  /** The number of the next result segment. */
  readonly nextSegment: number
  readonly resultBytes: number
}

/** A job as a backlog: the state of each task, the next tasks to hand out, and the results to write. */
export class JobBacklog implements Backlog, BacklogWriter<JobWrite> {
  spec: BacklogSpec
  readonly placement: Placement = new EvenPlacement()
  readonly priority: number
  readonly turn = 0
  readonly sharesLimits = false
  readonly awaitsRivals = false
  readonly isLimited: boolean
  averageRunMs = FIRST_RUN_MS
  averageResultChars = 0
  fencingToken: bigint | undefined
  protected readonly states: TaskStates
  readonly #options: JobOptions
  readonly #gathered = new GatheredResults()
  readonly #retries: RetryQueue
  #timedResults = 0
  readonly #limiter: RateLimiter | undefined
  readonly #maxAssigned: number
  readonly #startsAtMs: number
  readonly #deadlineAtMs: number
  /** No task below this index is pending, except those in `#retries`. */
  #cursor = 0
  #resultBytes: number
  #nextSegment: number
  #checkpointedBytes: number
  #state: BacklogState = 'open'
  /**
   * Whether the limit of concurrency is reserved. Workers may still fill it with tasks of an earlier leader.
   */
  #isLimitReserved: boolean
  #writing: { readonly results: readonly GatheredResult[]; readonly isLast: boolean } | undefined
  /**
   * Set when the leader gives up tasks. They fail one write at a time, because there can be millions. All given-up tasks
   * below `cursor` have failed.
   */
  #givenUp: { readonly error: TaskError; cursor: number } | undefined

  constructor(job: LoadedJob, nowMs: number, random: Random) {
    const { jobId: id, task, handlerQueue, order, options, submittedAtMs } = job
    const { attempts, needs = [], priority = 0, distribution } = options
    // A static job hands out all of its tasks at once, and none again.
    const isOnce = hasOneAttempt(options) && distribution !== 'static'
    this.spec = {
      id,
      logFields: { jobId: id },
      task,
      handlerQueue,
      attempts,
      needs,
      hasOneAttempt: isOnce,
      order,
    }
    this.priority = priority
    this.isLimited = options.concurrency !== undefined && distribution !== 'static'
    this.#isLimitReserved = this.isLimited && job.isInherited && !isOnce
    this.#maxAssigned = Math.min(options.concurrency ?? Infinity, isOnce ? MAX_RECORDED_TASKS : Infinity)
    this.fencingToken = job.retriedAt
    this.states = new TaskStates(job.ends)
    this.#options = options
    this.#retries = new RetryQueue(this.states, options, random)
    for (const page of job.pages) this.#retries.restore(page, page.writtenAtMs)
    this.#limiter = options.rateLimit && new RateLimiter(options.rateLimit, job.pastStarts)
    this.#startsAtMs = submittedAtMs + (options.delayMs ?? 0)
    this.#deadlineAtMs = submittedAtMs + (options.deadlineMs ?? Infinity)
    this.#resultBytes = job.resultBytes
    this.#checkpointedBytes = job.resultBytes
    this.#nextSegment = job.nextSegment
    // A retried job has run before, even if none of its results counts any more.
    if (job.isInherited || job.nextSegment > 0) this.#limiter?.inherit(nowMs)
  }

  get state(): BacklogState {
    return this.#state
  }

  get isPaced(): boolean {
    return this.#limiter !== undefined
  }

  get isReserved(): boolean {
    return this.#isLimitReserved || this.#retries.isReserved
  }

  endReservation(): void {
    this.#isLimitReserved = false
    this.#retries.endReservation()
  }

  get #isCancelled(): boolean {
    return this.#state === 'cancelled'
  }

  get unwrittenBytes(): number {
    return this.#gathered.bytes
  }

  get hasWrite(): boolean {
    const isGivingUp = this.#givenUp !== undefined && this.#givenUp.cursor < this.states.length
    const isOver = this.#isCancelled || this.states.recorded === this.states.length
    return this.#gathered.count > 0 || this.#retries.hasChanges || isGivingUp || isOver
  }

  get suspect(): RetryQueue['suspect'] {
    return this.#retries.suspect
  }

  /** A cancellation discards the results that are not written yet. */
  change(state: BacklogState): void {
    if (!this.#isCancelled) this.#state = state
    if (!this.#isCancelled) return
    this.#gathered.clear()
    this.#retries.forgetAll()
  }

  advance(nowMs: number): number {
    if (nowMs >= this.#deadlineAtMs) {
      const message = `the job took longer than its deadline of ${this.#options.deadlineMs} ms`
      this.refuse({ name: 'JobDeadlineError', message })
    }
    const times = [
      this.#retries.advance(nowMs),
      this.#startsAtMs,
      this.#limiter?.nextAtMs() ?? 0,
      this.#deadlineAtMs,
    ]
    return Math.min(...times.filter(atMs => atMs > nowMs))
  }

  refuse(error: TaskError): void {
    this.#givenUp ??= { error, cursor: 0 }
  }

  readyCount(nowMs: number): number {
    return Math.min(this.#dueCount(nowMs), this.#limiter?.availableAt(nowMs) ?? Infinity)
  }

  #dueCount(nowMs: number): number {
    const { states } = this
    if (this.#state !== 'open' || this.#givenUp !== undefined || nowMs < this.#startsAtMs) return 0
    if (states.unassigned === 0 || this.#isLimitReserved) return 0
    const isThrottled = states.count(TaskState.setAside) + states.count(TaskState.failing) >= MAX_SET_ASIDE
    return Math.min(
      (isThrottled ? 0 : states.count(TaskState.pending)) + (this.suspect === undefined ? 0 : 1),
      this.#maxAssigned - states.count(TaskState.assigned),
    )
  }

  usableSlots(nowMs: number): number {
    if (this.#isCancelled) return 0
    return this.states.count(TaskState.assigned) + Math.max(0, this.readyCount(nowMs))
  }

  demand(nowMs: number): number {
    if (this.#isCancelled) return 0
    return pacedDemand(this.#limiter?.limit, {
      assigned: this.states.count(TaskState.assigned),
      due: Math.max(0, this.#dueCount(nowMs)),
      allowed: Math.max(0, this.readyCount(nowMs)),
      runMs: this.averageRunMs,
      results: this.#timedResults,
    })
  }

  next(): number | undefined {
    const again = this.#retries.shift()
    if (again !== undefined) return again
    while (this.#cursor < this.states.length) {
      const index = this.#cursor++
      if (this.states.of(index) === TaskState.pending) return index
    }
    return undefined
  }

  start(index: number, nowMs: number): number {
    this.states.set(index, TaskState.assigned)
    this.#limiter?.start(nowMs)
    return this.#retries.nextAttempt(index)
  }

  optionsOf(): AttemptOptions {
    return this.#options
  }

  tenureOf([, attempt]: Item): Tenure {
    const isLast = this.placement.isMovable && attempt >= this.#options.attempts
    return tenureOf({ isLimited: this.isLimited, isLast, mayRestart: !this.spec.hasOneAttempt })
  }

  get hasAtMostOnce(): boolean {
    return this.spec.hasOneAttempt
  }

  isAtMostOnce(): boolean {
    return this.spec.hasOneAttempt
  }

  isRecorded(index: number): boolean {
    const state = this.states.of(index)
    return state === TaskState.succeeded || state === TaskState.failed
  }

  isUnknown([index, attempt]: Item): boolean {
    return this.states.isUnassigned(index) && attempt >= this.#retries.nextAttempt(index)
  }

  isAssigned(index: number): boolean {
    return this.states.of(index) === TaskState.assigned
  }

  adopt([index, attempt]: Item, nowMs: number): boolean {
    if (!this.states.isUnassigned(index))
      return this.isAssigned(index) || this.states.of(index) === TaskState.gathered
    this.#limiter?.inherit(nowMs)
    this.#limiter?.start(nowMs)
    this.states.set(index, TaskState.assigned)
    this.#retries.adopt(index, attempt)
    return true
  }

  settle(result: AttemptResult, from: Reporter, nowMs: number): 'keep' | 'hold' | 'release' {
    const { index, attempt, end, runMs, json } = result
    const { workerId, codeVersion } = from
    if (end !== 'returned') {
      this.averageRunMs += (runMs - this.averageRunMs) * AVERAGE_WEIGHT
      this.#timedResults++
    }
    if (end !== 'returned')
      this.averageResultChars += (json.length - this.averageResultChars) * AVERAGE_WEIGHT
    // Another result waits to be written, and this worker may have the only copy.
    if (this.states.of(index) === TaskState.gathered) return 'hold'
    const isAssigned = this.isAssigned(index)
    if (!isAssigned && !this.states.isUnassigned(index)) return 'release'
    // An interrupted attempt does not count, but its record raises the fencing token.
    const cause = end === 'failed' ? 'thrown' : isInterrupted(result) ? 'lostWaiting' : undefined
    const planned = cause && this.#retries.plan([index, attempt], cause)
    if (end !== 'returned' && planned === undefined) {
      this.#gather({ index, end: end === 'succeeded' ? end : 'failed', attempt, workerId, json, codeVersion })
      // The next record of the worker's tasks could be durable before this result, so it must still name the task.
      return this.spec.hasOneAttempt ? 'hold' : 'keep'
    }
    if (!isAssigned || from.isInFlight(index)) return 'release'
    if (planned === undefined) this.takeBack([index, attempt], workerId)
    else this.#retries.retry({ index, workerId }, planned, nowMs)
    return planned === undefined ? 'release' : 'keep'
  }

  takeBack([index]: Item, _workerId: string): void {
    this.#retries.add(index)
  }

  lose(item: Item, workerId: string, loss: Loss, _codeVersion?: string, isLapse?: boolean): void {
    const planned = this.#retries.plan(item, loss, isLapse)
    if (planned === undefined) this.fail(item, workerId, workerLostError(item[1], isLapse))
    else this.#retries.retry({ index: item[0], workerId: '' }, planned, 0)
  }

  protected fail([index, attempt]: Item, workerId: string, error: TaskError): void {
    this.#gather({ index, end: 'failed', attempt, workerId, json: JSON.stringify(error) })
  }

  /** Stores the final result of a task, until it is written. */
  #gather(result: RecordedResult): void {
    this.states.set(result.index, TaskState.gathered)
    this.#retries.forget(result.index)
    this.#gathered.push(result)
  }

  /** Gathers failures of given-up tasks until the next write is full. */
  #gatherGivenUp(room: number): void {
    const givenUp = this.#givenUp
    if (givenUp === undefined || this.#isCancelled) return
    while (givenUp.cursor < this.states.length && this.#gathered.bytes < room) {
      const index = givenUp.cursor++
      if (this.states.isUnassigned(index) || this.isAssigned(index))
        this.fail([index, this.#retries.nextAttempt(index) - 1], '', givenUp.error)
    }
  }

  nextWrite(room: number, isFirst: boolean, nowMs: number): { write: JobWrite; bytes: number } | undefined {
    this.#gatherGivenUp(room)
    const results = this.#gathered.cut(room, isFirst)
    const resultBytes = results.reduce((sum, { bytes }) => sum + bytes, 0)
    // One page always fits, so that a flood of results cannot hold back the retries.
    const { pages, bytes: pageBytes } = this.#retries.cutPages(Math.max(1, room - resultBytes), nowMs)
    const isComplete = this.#isCancelled || this.states.recorded + results.length === this.states.length
    const isLast = isComplete && !this.#retries.hasChanges
    if (results.length === 0 && pages.length === 0 && !isLast) return undefined
    const failed = results.filter(({ end }) => end === 'failed').length
    const checkpoint = isComplete ? undefined : this.#nextCheckpoint()
    this.#resultBytes += resultBytes
    const segment =
      results.length === 0
        ? undefined
        : { number: this.#nextSegment++, lines: results.map(({ line }) => line) }
    const end = {
      state: this.#isCancelled ? ('cancelled' as const) : ('finished' as const),
      succeeded: this.states.count(TaskState.succeeded) + results.length - failed,
      failed: this.states.count(TaskState.failed) + failed,
      resultBytes: this.#resultBytes,
    }
    this.#writing = { results, isLast }
    const write = { jobId: this.spec.id, segment, checkpoint, pages, end: isLast ? end : undefined }
    return { write, bytes: JOB_WRITE_BYTES + resultBytes + pageBytes }
  }

  /** Summarizes all durable segments, if there are many since the last checkpoint. */
  #nextCheckpoint(): JobWrite['checkpoint'] {
    if (this.#resultBytes - this.#checkpointedBytes < CHECKPOINT_BYTES) return undefined
    this.#checkpointedBytes = this.#resultBytes
    return checkpointOf(this.states.codes, { segments: this.#nextSegment, resultBytes: this.#resultBytes })
  }

  confirm(zxid: bigint | undefined): Confirmation {
    const { results, isLast } = this.#writing!
    this.#writing = undefined
    for (const { index, end } of results) this.states.set(index, TaskState[end])
    if (this.#retries.isWritingFailures) this.fencingToken = zxid ?? this.fencingToken
    const failures = this.#retries.confirm()
    return { results, failures, isOver: isLast }
  }

  progress(): { readonly pending: number; readonly recorded: number; readonly failed: number } {
    const { states } = this
    return { pending: states.unassigned, recorded: states.recorded, failed: states.count(TaskState.failed) }
  }

  validate(isInFlight: (index: number) => boolean): void {
    if (this.#isCancelled) return
    for (const [index, state] of this.states.codes.entries())
      assert(
        state !== TaskState.assigned || isInFlight(index),
        `task ${index} of ${this.spec.id} is with a worker`,
      )
  }
}
