import { NewerFormatError } from '@conclave/core'
import type { BacklogState } from '../dispatch/backlog.ts'
import type { DispatchEvent } from '../dispatch/dispatch-events.ts'
import type { BacklogStore } from '../dispatch/dispatcher.ts'
import { coalesced } from '../base/znodes/in-parallel.ts'
import { RosterKeeper } from '../base/znodes/roster-keeper.ts'
import { DeposedError } from '../base/znodes/apply-fenced.ts'
import { examineTree, type Examined, type IsMeant } from '../base/znodes/deletion.ts'
import type { Duty, Term } from '../base/znodes/duty.ts'
import { type Begun, withBegun } from '../base/znodes/segment.ts'
import { TermClock } from '../base/znodes/term-clock.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import type { JobBacklog } from './job-backlog.ts'
import type { JobInputs } from './job-inputs.ts'
import { loadJob } from './job-loading.ts'
import {
  decodeJobRecord,
  failureOf,
  isAboutJob,
  isActive,
  isOver,
  type ActiveJobState,
  type JobFailure,
  type JobRecord,
} from './job-record.ts'
import { JobRemoval } from './job-removal.ts'
import { JobWatcher, type WatchedJobRecord } from './job-watcher.ts'
import type { JobWrite } from './job-write.ts'
import { ResultWriter } from './result-writer.ts'
import { backlogOf } from './static-backlog.ts'
import { UsagePublisher } from './usage.ts'

const BACKLOG_STATES: Readonly<Record<ActiveJobState, BacklogState>> = {
  submitted: 'open',
  paused: 'paused',
  cancelling: 'cancelled',
}

/** One run of a job, from its submission or retry to its end. */
interface ActiveJob {
  readonly czxid: bigint
  record: JobRecord
  state: BacklogState
  /** Set when the job is loaded. */
  identity: Examined['identity']
  inputs?: JobInputs
  backlog?: JobBacklog
  /** Resolves when the worker's list is durable. */
  keepBegun?: (begun: Begun) => Promise<void>
}

/** The leader's duty to jobs. It gives each active job to the dispatcher as a backlog, and stores what happens to its tasks. */
export class JobKeeper implements Duty, BacklogStore<JobWrite> {
  readonly #term: Term
  readonly #dispatch: (event: DispatchEvent<JobWrite>) => void
  readonly #onChildJob: (jobId: string, parentId: string) => void
  readonly #clock: TermClock
  readonly #writer: ResultWriter
  readonly #watcher: JobWatcher
  readonly #removal: JobRemoval
  readonly #roster: RosterKeeper
  readonly #usage: UsagePublisher
  readonly #active = new Map<string, ActiveJob>()
  readonly #loading = new Set<Promise<void>>()
  #isClosed = false

  /** `onChildJob` gets each job that a queued task has started, perhaps several times. */
  constructor(
    term: Term,
    dispatch: (event: DispatchEvent<JobWrite>) => void,
    onChildJob: (jobId: string, parentId: string) => void,
  ) {
    const { layout, onFailure } = term
    this.#term = term
    this.#dispatch = dispatch
    this.#onChildJob = onChildJob
    this.#clock = new TermClock(term)
    this.#writer = new ResultWriter(term)
    this.#removal = new JobRemoval(term, path => this.#roster.release(path))
    this.#roster = new RosterKeeper(term)
    this.#usage = new UsagePublisher(term)
    this.#watcher = new JobWatcher(term, {
      onRecord: (jobId, job) => this.#onRecord(jobId, job),
      onRemoved: jobId => {
        this.#usage.count(jobId, undefined)
        this.#removal.keep(jobId)
        this.#roster.onGone(layout.job(jobId))
        this.#forget(jobId)
      },
      onFailure,
    })
  }

  /** Resolves when every job is loaded. */
  async start(): Promise<void> {
    await this.#clock.start()
    this.#roster.start()
    await this.#watcher.start()
    if (!this.#isClosed) this.#usage.start()
    await Promise.all(this.#loading)
  }

  close(): void {
    this.#isClosed = true
    this.#watcher.close()
    this.#removal.close()
    this.#roster.close()
  }

  inputsOf(jobId: string, indexes: readonly number[]): readonly string[] | Promise<readonly string[]> {
    const inputs = this.#active.get(jobId)!.inputs!.read(indexes)
    return inputs instanceof Promise ? this.#guard(jobId, inputs) : inputs
  }

  submittedAtMsOf(jobId: string): number | undefined {
    return this.#active.get(jobId)?.record.submittedAtMs
  }

  keepBegun(jobId: string, begun: Begun): Promise<void> {
    return this.#guard(jobId, this.#active.get(jobId)!.keepBegun!(begun))
  }

  async commit(writes: readonly JobWrite[]): Promise<bigint | undefined> {
    const { zk, layout, logger, onFailure } = this.#term
    const jobs = new Map(writes.map(({ jobId }) => [jobId, this.#active.get(jobId)!]))
    try {
      const refused = await this.#writer.write(writes, jobId => jobs.get(jobId)!)
      // A repeated transaction does not tell its zxid, but its znodes do.
      const stats = await Promise.all(
        writes.flatMap(({ jobId, pages }) => {
          const page = pages.find(({ rows }) => rows.length > 0)
          return page === undefined ? [] : [zk.exists(layout.attempts(jobId, page.number))]
        }),
      )
      for (const { jobId, end } of writes) {
        if (this.#active.get(jobId) !== jobs.get(jobId)) continue
        if (refused.has(jobId)) this.#onJobError(jobId, jobs.get(jobId)!, refused.get(jobId))
        else if (end !== undefined) this.#onEnded(jobId)
      }
      return stats.find(stat => stat !== null)?.mzxid
    } catch (error) {
      if (error instanceof DeposedError) logger.log('warn', 'deposed: a write was refused')
      onFailure(error)
      throw error
    }
  }

  /** Somebody may retry the job before the watcher has seen its end. */
  #onEnded(jobId: string): void {
    this.#active.delete(jobId)
    this.#watcher.refresh(jobId)
  }

  #onRecord(jobId: string, job: WatchedJobRecord): void {
    const { record, stat } = job
    const known = this.#active.get(jobId)
    this.#clock.observe(stat)
    this.#usage.count(jobId, record)
    if (record.parentId !== undefined && record.state !== 'removing') this.#onChildJob(jobId, record.parentId)
    if (isActive(record.state) || isOver(record.state))
      this.#roster.onPresent(this.#term.layout.job(jobId), stat.version)
    if (isActive(record.state)) {
      this.#removal.keep(jobId)
      const state = BACKLOG_STATES[record.state]
      if (known === undefined)
        return this.#takeUp(jobId, job, { czxid: stat.czxid, identity: [], record, state })
      Object.assign(known, { record, state })
      known.backlog?.change(state)
      this.#dispatch({ type: 'backlogChanged', backlogId: jobId })
    } else if (isOver(record.state)) {
      // A job that this leader has ended stays active until the reply to that write arrives.
      if (known?.inputs === undefined || record.state === 'failed') this.#forget(jobId)
      this.#removal.removeAt(jobId, stat, this.#clock.localTimeOf(stat.mtime) + record.retentionMs)
    } else if (record.state === 'removing') {
      this.#forget(jobId)
      this.#removal.finish(jobId, stat)
    } else void this.#removal.removeIfAbandoned(jobId, stat)
  }

  #takeUp(jobId: string, job: WatchedJobRecord, active: ActiveJob): void {
    this.#active.set(jobId, active)
    const loading = this.#load(jobId, job, active)
      .catch((error: unknown) => this.#onJobError(jobId, active, error))
      .finally(() => this.#loading.delete(loading))
    this.#loading.add(loading)
  }

  async #load(jobId: string, job: WatchedJobRecord, active: ActiveJob): Promise<void> {
    const { zk, layout, logger, platform } = this.#term
    if (job.record.distribution === 'fixed-leader' && !(await this.#claim(jobId, active))) return
    const path = layout.job(jobId)
    const isMeant: IsMeant = ({ data, stat }) =>
      stat.czxid === active.czxid && decodeJobRecord(data, path).state !== 'removing'
    const [tree, { inputs, ...loaded }] = await Promise.all([
      untilAnswered(zk, () => examineTree(zk, path, isMeant)),
      loadJob({ zk, layout, clock: this.#clock }, jobId, job),
    ])
    if (tree === undefined || this.#isClosed || this.#active.get(jobId) !== active) return
    active.identity = tree.identity
    logger.log('info', 'job taken up', { jobId, tasks: loaded.ends.length })
    active.inputs = inputs
    const backlog = backlogOf(loaded, platform.clock.nowMs(), platform.random)
    active.backlog = backlog
    // The lists of all workers share a znode, so changes gather while a write is in flight.
    let lists = loaded.begun
    const write = coalesced(() => this.#writer.writeBegun(jobId, active, lists))
    active.keepBegun = begun => {
      lists = withBegun(lists, begun, index => !backlog.isRecorded(index))
      return write()
    }
    backlog.change(active.state)
    this.#dispatch({ type: 'backlogAdded', backlog, writer: backlog, begun: loaded.begun })
  }

  /** Returns whether this node may lead a job with a fixed leader. Fails the job if another node has led it. */
  async #claim(jobId: string, active: ActiveJob): Promise<boolean> {
    const { nodeId } = this.#term
    const leader = await this.#writer.claimJob(jobId, active.czxid, nodeId)
    if (leader === undefined || leader === nodeId) return leader !== undefined
    const reason = `its leader ${leader} leads no more, and no other node may lead this job`
    this.#failJob(jobId, active, { reason, isDamaged: false })
    return false
  }

  #guard<T>(jobId: string, work: Promise<T>): Promise<T> {
    const active = this.#active.get(jobId)!
    work.catch((error: unknown) => this.#onJobError(jobId, active, error))
    return work
  }

  /** An error that concerns a single job ends that job, but not the term. */
  #onJobError(jobId: string, active: ActiveJob, error: unknown): void {
    if (isAboutJob(error) && this.#active.get(jobId) !== active) return
    if (error instanceof NewerFormatError) this.#leaveAlone(jobId, error.message)
    else if (isAboutJob(error)) this.#failJob(jobId, active, failureOf(error, this.#term.layout.job(jobId)))
    else this.#term.onFailure(error)
  }

  #leaveAlone(jobId: string, reason: string): void {
    this.#forget(jobId)
    this.#term.logger.log('error', 'a job needs a newer leader', { jobId, reason })
  }

  #failJob(jobId: string, active: ActiveJob, failure: JobFailure): void {
    const { logger, onFailure } = this.#term
    if (this.#active.get(jobId) === active) this.#forget(jobId)
    this.#writer.failJob(jobId, active.czxid, failure).then(hasFailed => {
      if (hasFailed) logger.log('error', 'a job has failed', { jobId, reason: failure.reason })
    }, onFailure)
  }

  #forget(jobId: string): void {
    if (this.#active.delete(jobId)) this.#dispatch({ type: 'backlogRemoved', backlogId: jobId })
  }
}
