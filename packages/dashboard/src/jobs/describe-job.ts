import type { ClusterView, Figures, JobView } from '@conclave/gateway'
import { moveOf } from '../frame/absence.tsx'
import { ago, count, duration, number, shortTime } from '../frame/format.ts'

export function isRunning({ state }: JobView): boolean {
  return state === 'submitted' || state === 'paused' || state === 'uploading' || state === 'cancelling'
}

export function percent({ recorded, taskCount }: JobView): number {
  return Math.floor((100 * recorded) / Math.max(1, taskCount))
}

/** The job and its state in one sentence. */
export function titleOf(job: JobView): string {
  const words: Readonly<Record<JobView['state'], string>> = {
    uploading: 'is being submitted',
    submitted: job.phase === 'delayed' ? 'is delayed' : `is ${percent(job)} % done`,
    paused: `is paused at ${percent(job)} %`,
    cancelling: 'is being cancelled',
    finished: job.failed === 0 ? 'is finished' : `has ${endOf(job)}`,
    cancelled: 'was cancelled',
    failed: 'has failed',
    removing: 'is being removed',
  }
  return `${job.task} ${words[job.state]}`
}

function endOf({ state, phase }: JobView): string {
  return phase === 'partlyFailed' ? 'partly failed' : (phase ?? state)
}

/** How fast the job is, or when it ended. */
export function summaryOf(job: JobView, view: ClusterView, figures: Figures | undefined): string {
  const { id, state, taskCount, recorded, running, finishedAtMs, submittedAtMs } = job
  if (finishedAtMs !== null) {
    return `${endOf(job)} ${ago(view.atMs - finishedAtMs)}, in ${duration(Math.max(0, finishedAtMs - submittedAtMs))}`
  }
  if (state !== 'submitted') return state
  if (job.phase === 'delayed') return 'delayed'
  if (job.stalled !== undefined) return `waiting: ${job.stalled}`
  if (job.absence !== undefined)
    return `${job.absence.workerId} has been absent since ${shortTime(job.absence.sinceMs)}, and its work moves ${moveOf(job.absence)}`
  const rate = figures?.jobs[id]?.tasksPerSecond ?? 0
  if (rate > 0) return `${number(rate)} a second, ${duration(((taskCount - recorded) / rate) * 1_000)} left`
  return running > 0 ? `${count(running, 'task')} running` : 'waiting for workers'
}
