import type { ClusterView, Figures, JobDetails as JobRecord, JobFailures, JobView } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Hidden } from '../frame/access-notes.tsx'
import { addressOf } from '../frame/address.ts'
import { count, dateAndTime, number } from '../frame/format.ts'
import { TaskLog } from '../frame/task-log.tsx'
import { useMayReadData } from '../live/access.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { useRead } from '../live/use-read.ts'
import { isRunning, summaryOf, titleOf } from './describe-job.ts'
import { FailureList } from './failure-list.tsx'
import { JobOptionFacts } from './job-options.tsx'
import { TaskMap } from './task-map.tsx'
import { ThreadRows } from './thread-rows.tsx'

export interface JobDetailsProps {
  readonly job: JobView
  readonly view: ClusterView
  readonly figures: Figures | undefined
}

/** One job: its progress, its tasks, and why some have failed. */
export function JobDetails({ job, view, figures }: JobDetailsProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const path = url`/jobs/${job.id}`
  const { result: record } = useRead<JobRecord>(job.state === 'removing' ? undefined : path)
  const mayReadData = useMayReadData()
  const hasFailures = mayReadData && job.failed > 0 && job.state !== 'removing'
  const { result: failures } = useRead<JobFailures>(hasFailures ? `${path}/failures` : undefined, {
    revision: job.state,
    ...(isRunning(job) ? { everyMs: 5_000 } : {}),
  })
  return (
    <div>
      <div class="head">
        <div>
          <h1>{titleOf(job)}</h1>
          <p class="more">
            {number(job.recorded)} of {count(job.taskCount, 'task')}, {summaryOf(job, view, figures)}.
            {record?.parentId !== undefined && (
              <>
                {' '}
                It is a step of task <a href={addressOf('tasks', record.parentId)}>{record.parentId}</a>.
              </>
            )}
          </p>
        </div>
        <div class="btns">
          {failure !== undefined && <span class="note">{failure}</span>}
          {mayReadData && (
            <a class="btn" href={`/api/v1${path}/outcomes`} download={`${job.id}.ndjson`}>
              Results
            </a>
          )}
          {actionsFor(job).map(({ name, method, operation }) => (
            <button
              key={name}
              class={name === 'Cancel' ? 'btn kill writes' : 'btn writes'}
              disabled={isBusy}
              onClick={() => act(method, path + operation)}
            >
              {name}
            </button>
          ))}
        </div>
      </div>
      <TaskMap job={job} failures={failures} />
      <FailureList job={job} failures={failures} />
      {/* These rows change their height by themselves, which would move a failure away from a click. */}
      {isRunning(job) && <ThreadRows />}
      <Hidden what="Results, errors and logs" />
      {mayReadData && (
        <TaskLog
          title="Task log"
          path={`${path}/events`}
          isRunning={isRunning(job)}
          sourceOf={({ index }) => `task ${index}`}
        />
      )}
      <dl class="facts">
        <dt>Id</dt>
        <dd class="mono">{job.id}</dd>
        <dt>Submitted</dt>
        <dd>{dateAndTime(job.submittedAtMs)}</dd>
        {record !== undefined && <JobOptionFacts job={record} />}
        {job.reason !== undefined && (
          <>
            <dt>Reason</dt>
            <dd>{job.reason}</dd>
          </>
        )}
      </dl>
    </div>
  )
}

interface JobAction {
  readonly name: string
  readonly method: 'POST' | 'DELETE'
  readonly operation: string
}

function actionsFor({ state, failed }: JobView): readonly JobAction[] {
  const post = (name: string, operation: string): JobAction => ({ name, method: 'POST', operation })
  const cancel = post('Cancel', '/cancel')
  switch (state) {
    case 'submitted':
      return [post('Pause', '/pause'), cancel]
    case 'paused':
      return [post('Resume', '/resume'), cancel]
    case 'finished':
    case 'cancelled':
    case 'failed': {
      const remove: JobAction = { name: 'Remove', method: 'DELETE', operation: '' }
      const canRetry = state === 'cancelled' || (state === 'finished' && failed > 0)
      return canRetry ? [post('Retry', '/retry'), remove] : [remove]
    }
    case 'uploading':
    case 'cancelling':
    case 'removing':
      return []
  }
}
