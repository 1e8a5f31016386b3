import type { JobInfo, JobPhase } from '@conclave/cluster'
import { describeAbsence } from '../terminal/output.ts'
import type { Tone } from '../terminal/shown.ts'
import type { LiveNodes } from './live-nodes.ts'

/** A job's record, and what only the leader knows about the job. */
export interface LiveJob extends JobInfo {
  readonly phase: JobPhase
  /** The number of tasks with a result. It is unknown while no leader reports the job. */
  readonly done: number | undefined
  readonly failed: number | undefined
  /** Why no node can run the job's tasks. */
  readonly stalled: string | undefined
}

const TONES: Readonly<Partial<Record<JobPhase, Tone>>> = {
  finished: 'good',
  waiting: 'warning',
  paused: 'warning',
  cancelled: 'warning',
  partlyFailed: 'bad',
  failed: 'bad',
}

/** Adds the leader's progress to the jobs. Jobs that are over need no nodes. */
export async function liveJobsOf(jobs: readonly JobInfo[], live?: LiveNodes): Promise<readonly LiveJob[]> {
  const { jobPhaseOf } = await import('@conclave/cluster')
  const report = live?.inOffice
  const isLed = report !== undefined || (live?.status.leader ?? null) !== null
  const reported = new Map(report?.jobs.map(progress => [progress.jobId, progress]))
  const unreported = report !== undefined && report.omittedJobs === undefined ? 0 : undefined
  const absences = new Map(live?.status.jobs.map(({ id, absence }) => [id, absence]))
  const nowMs = Date.now()
  return jobs.map(job => {
    const { end } = job
    const progress = end === undefined ? reported.get(job.id) : undefined
    const stalled = progress?.stalled
    const phase = jobPhaseOf(job, nowMs, !isLed || stalled !== undefined)
    const done = end === undefined ? (progress?.recorded ?? unreported) : end.succeeded + end.failed
    return {
      ...job,
      phase,
      done,
      failed: (end ?? progress)?.failed ?? unreported,
      stalled,
      absence: absences.get(job.id),
    }
  })
}

/** Why tasks of the job do not go on. */
export function waitsOf({ stalled, absence }: LiveJob): string[] {
  return [stalled ?? [], absence === undefined ? [] : describeAbsence(absence)].flat()
}

export function describePhase({ phase }: LiveJob): string {
  return phase === 'partlyFailed' ? 'partly failed' : phase
}

export function toneOfPhase({ phase }: LiveJob): Tone | undefined {
  return TONES[phase]
}

/** The job as `--json` shows it. */
export function withoutCounts({
  done: _done,
  failed: _failed,
  ...job
}: LiveJob): Omit<LiveJob, 'done' | 'failed'> {
  return job
}
