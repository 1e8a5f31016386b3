import { jobPhaseOf, type JobInfo, type JobProgress } from '@conclave/cluster'
import type { Figures, JobCondition, JobView } from '../contract/view.ts'

/** The rate is measured over at least this time, because a shorter time would make it too inexact. */
const MIN_RATE_MS = 500

interface Measured extends JobProgress {
  readonly atMs: number
  readonly tasksPerSecond: number
}

/** The jobs of a cluster: their records on the servers, and their progress in the leader's reports. */
export class JobBoard {
  #jobs: readonly JobInfo[] = []
  #absences: ReadonlyMap<string, JobInfo['absence']> = new Map()
  #progress = new Map<string, Measured>()

  onRecords(jobs: readonly JobInfo[]): void {
    this.#jobs = jobs
    this.#absences = new Map(jobs.map(({ id, absence }) => [id, absence]))
    const open = new Set(jobs.flatMap(({ id, end }) => (end === undefined ? id : [])))
    for (const id of this.#progress.keys()) if (!open.has(id)) this.#progress.delete(id)
  }

  onProgress(jobs: readonly JobProgress[], nowMs: number): void {
    const reported = new Set(jobs.map(({ jobId }) => jobId))
    for (const [id, { recorded }] of this.#progress) {
      // A new leader reports a job only after it has loaded the job, so results stay visible.
      if (!reported.has(id) && recorded === 0) this.#progress.delete(id)
    }
    for (const job of jobs) {
      const last = this.#progress.get(job.jobId)
      const passedMs = last === undefined ? 0 : nowMs - last.atMs
      if (last !== undefined && passedMs < MIN_RATE_MS) continue
      const tasksPerSecond = last === undefined ? 0 : ((job.recorded - last.recorded) * 1_000) / passedMs
      this.#progress.set(job.jobId, { ...job, atMs: nowMs, tasksPerSecond })
    }
  }

  /** What the job does, and why its tasks wait, as the leader has last reported. */
  conditionOf(job: JobInfo, nowMs: number, isLed: boolean): JobCondition {
    const stalled = job.state === 'submitted' ? this.#progress.get(job.id)?.stalled : undefined
    return {
      phase: jobPhaseOf(job, nowMs, !isLed || stalled !== undefined),
      stalled,
      absence: this.#absences.get(job.id),
    }
  }

  /** The newest first. */
  views(nowMs: number, isLed: boolean): JobView[] {
    return this.#jobs.toReversed().map(job => {
      const { id, task, state, taskCount, submittedAtMs, end, reason } = job
      const progress = this.#progress.get(id)
      const failed = end?.failed ?? progress?.failed ?? 0
      const recorded = end === undefined ? (progress?.recorded ?? 0) : end.succeeded + end.failed
      const finishedAtMs = end?.finishedAtMs ?? null
      const running = progress === undefined ? 0 : Math.max(0, taskCount - recorded - progress.pending)
      const counts = { taskCount, recorded, failed, running }
      return {
        id,
        task,
        state,
        ...counts,
        submittedAtMs,
        finishedAtMs,
        reason,
        ...this.conditionOf(job, nowMs, isLed),
      }
    })
  }

  get figures(): Figures['jobs'] {
    return Object.fromEntries(
      [...this.#progress].map(([id, { recorded, failed, tasksPerSecond }]) => [
        id,
        { recorded, failed, tasksPerSecond },
      ]),
    )
  }

  /** The tasks that no worker has. The leader's report leaves out many jobs that have not begun. */
  get pendingTasks(): number {
    let sum = 0
    for (const { pending } of this.#progress.values()) sum += pending
    for (const { id, state, taskCount } of this.#jobs) {
      if (!this.#progress.has(id) && (state === 'submitted' || state === 'paused')) sum += taskCount
    }
    return sum
  }
}
