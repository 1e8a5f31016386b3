import { MultiError, type TransactionOp } from '@conclave/client'
import { deferred, messageOf, orAborted, type Logger, type Platform } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import { TreeCache, type CachedZnode } from '@conclave/recipes'
import { JobUpload } from '../jobs/job-upload.ts'
import { ignoring } from '../znodes/ignoring.ts'
import type { Office } from '../znodes/office.ts'
import { applyFenced } from '../znodes/apply-fenced.ts'
import { examineLeaf, examineTree, replaceOps } from '../znodes/deletion.ts'
import { decodeJobRecord, encodeJobRecord, isAboutJob, isOver } from '../jobs/job-record.ts'
import { encodeInput } from '../tasks/job-input.ts'
import type { ValueSource } from '../values/value-client.ts'
import { ObsoleteRuns, STALL_MS } from './obsolete-runs.ts'
import { QueueRuns } from './queue-runs.ts'
import { planOf } from './redeclare.ts'
import { decodeSchedule, encodeSchedule, type CronParser, type StoredSchedule } from './schedule-record.ts'

/** The wall clock can jump, so the scheduler wakes at least this often. */
const MAX_SLEEP_MS = 30_000

/** The time before a schedule that has failed is tried again. */
const RETRY_MS = 5_000

const GIVEN_UP = 'a schedule gives up its last run, because no node has its former task'

export interface SchedulerOptions extends ValueSource {
  readonly platform: Platform
  readonly logger: Logger
  /** Scheduling ends with this lease. */
  readonly lease: Office
  readonly parse: CronParser
  /** Whether no node can run the tasks of this job. */
  readonly isJobStalled?: (jobId: string) => boolean
}

/**
 * Starts the runs of the schedules while its node leads. The transaction that submits a job or adds a task also records its
 * time, and fails if the leader has been deposed. So each scheduled run starts once.
 */
export class Scheduler {
  readonly #options: SchedulerOptions
  readonly #cache: TreeCache
  readonly #queueRuns: QueueRuns
  readonly #obsolete: ObsoleteRuns
  readonly #closing = new AbortController()
  #changed = deferred()
  #working: Promise<void> = Promise.resolve()

  constructor(options: SchedulerOptions) {
    this.#options = options
    this.#cache = new TreeCache(options.zk, options.layout.schedules, { maxDepth: 1 })
    this.#queueRuns = new QueueRuns(options, () => this.#wake())
    this.#obsolete = new ObsoleteRuns(options.platform.clock)
  }

  async start(): Promise<void> {
    for (const name of ['added', 'changed', 'removed'] as const) this.#cache.on(name, this.#wake)
    this.#cache.on('removed', ({ path }) => {
      for (const runs of [this.#queueRuns, this.#obsolete]) runs.forget(baseName(path))
    })
    await this.#cache.start()
    this.#working = this.#work(AbortSignal.any([this.#options.lease.signal, this.#closing.signal]))
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all([this.#working, this.#cache.close(), this.#queueRuns.close()])
  }

  readonly #wake = (): void => this.#changed.resolve()

  async #work(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.platform
    while (!signal.aborted) {
      this.#changed = deferred()
      const untilMs = await this.#runDue()
      const delayMs = Math.min(MAX_SLEEP_MS, Math.max(0, untilMs - clock.wallMs()))
      const timer = clock.setTimer(delayMs, this.#wake)
      await orAborted(this.#changed.promise, signal).catch(() => {})
      timer.cancel()
    }
  }

  /** Submits every job that is due. Returns when to look again. */
  async #runDue(): Promise<number> {
    const { layout, logger, platform, lease } = this.#options
    let untilMs = Infinity
    for (const name of this.#cache.childrenOf(layout.schedules)) {
      try {
        untilMs = Math.min(untilMs, await this.#runIfDue(this.#cache.current.get(layout.schedule(name))!))
      } catch (error) {
        if (!lease.isHeld() || this.#closing.signal.aborted) return Infinity
        logger.log('error', 'a schedule cannot run now', { schedule: name, reason: messageOf(error) })
        untilMs = Math.min(untilMs, platform.clock.wallMs() + RETRY_MS)
      }
    }
    return untilMs
  }

  /** Returns when the schedule is due next. */
  async #runIfDue(znode: CachedZnode): Promise<number> {
    const { parse, platform } = this.#options
    const schedule = decodeSchedule(znode.data, znode.path)
    if (schedule.isPaused) return Infinity
    const { times, timeZone } = schedule
    const plan = planOf(schedule, parse(times, { timeZone, isStored: true }), platform.clock.wallMs())
    if (plan.type === 'wait') return plan.untilMs ?? Infinity
    const name = baseName(znode.path)
    const lookAtMs = (await this.#awaitJob(name, schedule)) ?? (await this.#awaitTask(name, schedule))
    if (lookAtMs !== undefined) return lookAtMs
    await this.#submit(znode, schedule, new Date(plan.timeMs)).catch((error: unknown) => {
      if (!(error instanceof MultiError) || error.code !== 'BAD_VERSION') throw error
    })
    // The cache reports each change of the schedule or its folder, which wakes the scheduler.
    return Infinity
  }

  async #submit({ path, stat }: CachedZnode, schedule: StoredSchedule, time: Date): Promise<void> {
    const { zk, layout, network, platform, lease, logger } = this.#options
    const { task, input, options, queue } = schedule
    const present = await examineLeaf(zk, path).catch(ignoring('NO_NODE'))
    if (present?.stat.mzxid !== stat.mzxid) return
    const apply = (run: readonly TransactionOp[], lastJobId?: string, lastTaskId?: string): Promise<void> => {
      const data = encodeSchedule({ ...schedule, after: time.toISOString(), lastJobId, lastTaskId })
      return applyFenced(zk, lease.check, [...replaceOps(present, data), ...run])
    }
    if (queue !== undefined) {
      const { taskId, op } = await this.#queueRuns.prepare(queue, schedule, this.#closing.signal)
      await apply([op], undefined, taskId)
      return logger.log('info', 'a scheduled task is added', { schedule: baseName(path), queue, taskId })
    }
    const jobId = `${baseName(path)}-${time.toISOString().replace('.000', '')}`
    const context = { zk, layout, network, platform, signal: undefined }
    const inputs = [encodeInput(input, 0, options.encoding)]
    await apply(new JobUpload(context, { task, ...options }, jobId).wholeOps(inputs), jobId)
    logger.log('info', 'a scheduled job is submitted', { jobId })
  }

  /** Returns when to look again if the last run's job is still active. A watch wakes the scheduler when the job changes. */
  async #awaitJob(name: string, { lastJobId: jobId, task }: StoredSchedule): Promise<number | undefined> {
    if (jobId === undefined) return undefined
    const { zk, layout, platform, lease, logger, isJobStalled } = this.#options
    const path = layout.job(jobId)
    try {
      const { data, stat } = await zk.getData(path, { watch: this.#wake })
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
