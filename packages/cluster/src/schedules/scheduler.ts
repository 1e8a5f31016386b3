import { MultiError, type Watcher } from '@conclave/client'
import { deferred, messageOf, orAborted } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import { TreeCache, type CachedZnode } from '@conclave/recipes'
import { applyFenced } from '../base/znodes/apply-fenced.ts'
import { examineTree, replaceOps } from '../base/znodes/deletion.ts'
import { decodeJobRecord, encodeJobRecord, isAboutJob, isOver } from '../jobs/job-record.ts'
import { ObsoleteRuns, STALL_MS } from './obsolete-runs.ts'
import { QueueRuns } from './queue-runs.ts'
import { planOf } from './redeclare.ts'
import { rememberTimes, type TimesOf } from './remember-times.ts'
import { batchesOf, startRuns, type DueRun, type StartOptions } from './run-starter.ts'
import { ScheduleAgenda } from './schedule-agenda.ts'
import { decodeSchedule, type CronParser, type StoredSchedule } from './schedule-record.ts'

/** The wall clock can jump, so the scheduler wakes at least this often. */
const MAX_SLEEP_MS = 30_000

/** The time before a schedule that has failed is tried again. */
const RETRY_MS = 5_000

/** One round looks at this many schedules. The leader's other work goes on between two rounds. */
const SCHEDULES_PER_ROUND = 100

const GIVEN_UP = 'a schedule gives up its last run, because no node has its former task'

export interface SchedulerOptions extends StartOptions {
  readonly parse: CronParser
  /** Whether no node can run the tasks of this job. */
  readonly isJobStalled?: (jobId: string) => boolean
}

/** Starts the runs of the schedules while its node leads. */
export class Scheduler {
  readonly #options: SchedulerOptions
  readonly #cache: TreeCache
  readonly #agenda = new ScheduleAgenda()
  readonly #timesOf: TimesOf
  readonly #queueRuns: QueueRuns
  readonly #obsolete: ObsoleteRuns
  /** The names of the schedules, by the paths of the jobs that they wait for. */
  readonly #awaitedJobs = new Map<string, string>()
  readonly #closing = new AbortController()
  #changed = deferred()
  #working: Promise<void> = Promise.resolve()

  constructor(options: SchedulerOptions) {
    this.#options = options
    this.#cache = new TreeCache(options.zk, options.layout.schedules, { maxDepth: 1 })
    this.#timesOf = rememberTimes(options.parse)
    this.#queueRuns = new QueueRuns(options, {
      onEnded: name => this.#wake(name),
      onFailed: name => this.#wake(name, options.platform.clock.wallMs() + RETRY_MS),
    })
    this.#obsolete = new ObsoleteRuns(options.platform.clock)
  }

  /** Resolves at once, because no task should wait until many schedules are read. */
  async start(): Promise<void> {
    const { layout, lease, logger } = this.#options
    for (const name of ['added', 'changed'] as const)
      this.#cache.on(name, ({ path }) => path === layout.schedules || this.#wake(baseName(path)))
    this.#cache.on('removed', ({ path }) => {
      for (const runs of [this.#queueRuns, this.#obsolete]) runs.forget(baseName(path))
    })
    const signal = AbortSignal.any([lease.signal, this.#closing.signal])
    this.#cache.start().catch((error: unknown) => {
      if (!signal.aborted) logger.log('error', 'the schedules cannot be read', { reason: messageOf(error) })
    })
    this.#working = this.#work(signal)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all([this.#working, this.#cache.close(), this.#queueRuns.close()])
  }

  #wake(name: string, atMs = -Infinity): void {
    this.#agenda.lookAt(name, atMs)
    this.#changed.resolve()
  }

  readonly #onJobChanged: Watcher = ({ path }) => {
    const name = this.#awaitedJobs.get(path)
    if (this.#awaitedJobs.delete(path)) this.#wake(name!)
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { platform, layout } = this.#options
    const { clock } = platform
    for (let offsetMs = -Infinity; !signal.aborted;) {
      // After the wall clock has jumped back, the times of retries are far away.
      if (clock.wallMs() - clock.nowMs() < offsetMs - RETRY_MS)
        for (const name of this.#cache.childrenOf(layout.schedules)) this.#wake(name)
      offsetMs = clock.wallMs() - clock.nowMs()
      await this.#runDue()
      this.#changed = deferred()
      const delayMs = Math.min(MAX_SLEEP_MS, Math.max(0, this.#agenda.nextAtMs - clock.wallMs()))
      const timer = clock.setTimer(delayMs, () => this.#changed.resolve())
      await orAborted(this.#changed.promise, signal).catch(() => {})
      timer.cancel()
    }
  }

  async #runDue(): Promise<void> {
    const { layout, platform } = this.#options
    const runs: DueRun[] = []
    for (const name of this.#agenda.takeDue(platform.clock.wallMs(), SCHEDULES_PER_ROUND)) {
      const znode = this.#cache.current.get(layout.schedule(name))
      const next = znode && (await this.#plan(znode).catch((error: unknown) => this.#onFailure(name, error)))
      if (typeof next === 'number') this.#agenda.lookAt(name, next)
      else if (next !== undefined) runs.push(next)
    }
    for (const batch of batchesOf(runs)) await this.#start(batch)
  }

  /** Returns the run that can start, or when to look again. */
  async #plan(znode: CachedZnode): Promise<DueRun | number> {
    const schedule = decodeSchedule(znode.data, znode.path)
    if (schedule.isPaused) return Infinity
    const plan = planOf(schedule, this.#timesOf(schedule), this.#options.platform.clock.wallMs())
    if (plan.type === 'wait') return plan.untilMs ?? Infinity
    const name = baseName(znode.path)
    const lookAtMs = (await this.#awaitJob(name, schedule)) ?? (await this.#awaitTask(name, schedule))
    return lookAtMs ?? { znode, schedule, time: new Date(plan.timeMs) }
  }

  async #start(batch: readonly DueRun[]): Promise<void> {
    if (this.#closing.signal.aborted) return
    const names = batch.map(({ znode }) => baseName(znode.path))
    try {
      await startRuns(this.#options, this.#queueRuns, batch, this.#closing.signal)
      // Look at these schedules again, because after a lost reply a failed transaction can pass for a
      // success. Usually the cache reports the change first.
      for (const name of names) this.#agenda.lookAt(name, this.#options.platform.clock.wallMs() + RETRY_MS)
    } catch (error) {
      // Start the runs one by one, so that one failing schedule does not hold back the others.
      if (batch.length > 1 && !this.#isOver) for (const run of batch) await this.#start([run])
      else if (error instanceof MultiError && error.code === 'BAD_VERSION') this.#wake(names[0]!)
      else for (const name of names) this.#onFailure(name, error)
    }
  }

  #onFailure(name: string, error: unknown): undefined {
    const { logger, platform } = this.#options
    if (!this.#isOver)
      logger.log('error', 'a schedule cannot run now', { schedule: name, reason: messageOf(error) })
    this.#agenda.lookAt(name, platform.clock.wallMs() + RETRY_MS)
  }

  get #isOver(): boolean {
    return !this.#options.lease.isHeld() || this.#closing.signal.aborted
  }

  /** Returns when to look again if the last run's job is still active. A watch wakes the scheduler when the job changes. */
  async #awaitJob(name: string, { lastJobId: jobId, task }: StoredSchedule): Promise<number | undefined> {
    if (jobId === undefined) return undefined
    const { zk, layout, platform, lease, logger, isJobStalled } = this.#options
    const path = layout.job(jobId)
    try {
      this.#awaitedJobs.set(path, name)
      const { data, stat } = await zk.getData(path, { watch: this.#onJobChanged })
      const record = decodeJobRecord(data, path)
      if (isOver(record.state)) return undefined
      if (record.task === task || record.state !== 'submitted') return Infinity
      if (this.#obsolete.observe(name, jobId, isJobStalled?.(jobId) === true)) {
        const cancelling = encodeJobRecord({ ...record, state: 'cancelling' })
        const job = await examineTree(zk, path, present => present.stat.mzxid === stat.mzxid)
        if (job === undefined) return Infinity
        await applyFenced(zk, lease.check, replaceOps(job, cancelling))
        logger.log('warn', GIVEN_UP, { schedule: name, jobId, task: record.task })
      }
      return platform.clock.wallMs() + STALL_MS
    } catch (error) {
      this.#awaitedJobs.delete(path)
      if (isAboutJob(error)) return undefined
      throw error
    }
  }

  /** Returns when to look again if the last run's task may not have ended. */
  async #awaitTask(name: string, schedule: StoredSchedule): Promise<number | undefined> {
    const { platform, logger } = this.#options
    const { lastTaskId: taskId, task, keys } = schedule
    if (!this.#queueRuns.isActive(name, taskId)) return undefined
    const { signal } = this.#closing
    const run = await this.#queueRuns.lookAt(name, task, signal)
    if (run === 'current') return Infinity
    if (run === 'unknown' || !this.#obsolete.observe(name, taskId!, run.isStalled))
      return platform.clock.wallMs() + STALL_MS
    logger.log('warn', GIVEN_UP, { schedule: name, taskId, task: run.task })
    // A flow that is half done may still get its task back. But it must not hold a key that the next run needs.
    if (run.hasSteps && (keys?.orderKey ?? keys?.dedupKey ?? keys?.debounceKey) === undefined)
      return undefined
    await this.#queueRuns.cancel(run.id, signal)
    return platform.clock.wallMs() + STALL_MS
  }
}
