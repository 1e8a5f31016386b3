import type { ReplicaDirectory } from '@conclave/cluster'
import { count, duration } from '@conclave/host/base/wording'
import { describePhase, toneOfPhase, waitsOf, type LiveJob } from '../../connecting/live-jobs.ts'
import { paint, shown, type Shown } from '../../terminal/shown.ts'

export function describeJobs(
  jobs: readonly LiveJob[],
  directory?: ReplicaDirectory,
): readonly (Shown | string)[] {
  return [
    `jobs     ${jobs.length}`,
    ...jobs.flatMap(job => [
      shown`  ${job.id}  ${job.task}  ${describeJob(job)}`,
      ...waitsOf(job).map(
        wait => shown`    ${paint(`it waits: ${directory?.inText(wait) ?? wait}`, 'warning')}`,
      ),
    ]),
  ]
}

function describeJob(job: LiveJob): Shown {
  const { phase, taskCount, submittedAtMs, delayMs = 0, end, done, failed = 0 } = job
  const state = paint(describePhase(job), toneOfPhase(job))
  const tasks = count(taskCount, 'task')
  const failures = failed === 0 ? '' : shown`, ${paint(`${failed} failed`, 'bad')}`
  if (end !== undefined) {
    const seconds = ((end.finishedAtMs - submittedAtMs) / 1000).toFixed(1)
    return shown`${state} in ${seconds} s  ${tasks}${failures}`
  }
  if (phase === 'delayed')
    return shown`${state} for ${duration(Math.max(0, submittedAtMs + delayMs - Date.now()))}  ${tasks}`
  return shown`${state}  ${done === undefined ? tasks : `${done.toLocaleString('en')} of ${tasks} done`}${failures}`
}
