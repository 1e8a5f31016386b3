import { NoNodeError } from '@conclave/client'
import type { ClusterZnodes } from '../base/znodes/layout.ts'
import { untilFound } from '../base/znodes/until-answered.ts'
import { JobCancelledError, JobFailedError } from '../base/tasks/job-outcomes.ts'
import type { JobSummary } from '../base/tasks/mapped-job.ts'
import type { TaskEnd } from '../base/tasks/outcome.ts'
import { withoutStack } from '../base/tasks/step-errors.ts'
import type { TaskError } from '../base/tasks/task-error.ts'
import { decodeJobRecord, isAboutJob, isOver, type JobRecord } from './job-record.ts'
import { followResults, JobNotFoundError } from './result-reader.ts'

/** Resolves when a job is over or gone, to what the journal of its parent records: a `JobSummary`, or a `TaskError`. */
export async function endingOfJob(
  source: ClusterZnodes,
  { jobId, allowFailures }: { readonly jobId: string; readonly allowFailures: boolean },
  signal: AbortSignal,
): Promise<[TaskEnd, string]> {
  const failure = (error: TaskError): [TaskEnd, string] => ['failed', JSON.stringify(error)]
  try {
    const {
      state,
      taskCount,
      end,
      reason = 'no reason is recorded',
    } = await lastRecord(source, jobId, signal)
    if (state === 'cancelled') return failure(withoutStack(new JobCancelledError(jobId)))
    if (state === 'failed') return failure(withoutStack(new JobFailedError(jobId, reason)))
    const summary: JobSummary = { id: jobId, taskCount, failedCount: end?.failed ?? 0 }
    if (summary.failedCount === 0 || allowFailures) return ['succeeded', JSON.stringify(summary)]
    return failure(await describeFailures(source, summary, signal))
  } catch (error) {
    if (error instanceof JobNotFoundError || error instanceof NoNodeError)
      return failure(withoutStack(new JobNotFoundError(jobId)))
    if (isAboutJob(error)) return failure(withoutStack(error))
    throw error
  }
}

/** Waits until the job is over. Throws `JobNotFoundError` and `NoNodeError`. */
export function lastRecord(
  { zk, layout }: ClusterZnodes,
  jobId: string,
  signal: AbortSignal,
): Promise<JobRecord> {
  const path = layout.job(jobId)
  const look = async (watch: () => void): Promise<JobRecord | undefined> => {
    const record = decodeJobRecord((await zk.getData(path, { watch })).data, path)
    if (record.state === 'removing') throw new JobNotFoundError(jobId)
    return isOver(record.state) ? record : undefined
  }
  return untilFound(zk, [path], look, signal)
}

/** A `TasksFailedError` lists all failures, which may be a million. This one has only the first, as its cause. */
async function describeFailures(
  { zk, layout }: ClusterZnodes,
  { id, taskCount, failedCount }: JobSummary,
  signal: AbortSignal,
): Promise<TaskError> {
  const message = `${failedCount} of the ${taskCount} tasks of job ${id} failed`
  const error = {
    name: 'TasksFailedError',
    code: 'TASKS_FAILED',
    message,
    fields: { jobId: id, failedCount },
  }
  for await (const results of followResults(zk, layout, id, signal)) {
    const first = results.find(({ end }) => end === 'failed')
    if (first === undefined) continue
    const cause = first.value as TaskError
    return { ...error, message: `${message}, such as task ${first.index}: ${cause.message}`, cause }
  }
  return error
}
