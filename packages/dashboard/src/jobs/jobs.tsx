import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { addressOf } from '../frame/address.ts'
import { number } from '../frame/format.ts'
import { Split } from '../frame/split.tsx'
import type { LiveState } from '../live/live-cluster.ts'
import { Connecting } from '../overview/no-cluster.tsx'
import { isRunning, percent, summaryOf } from './describe-job.ts'
import { JobDetails, type JobDetailsProps } from './job-details.tsx'
import { RunTask } from './run-task.tsx'
import { ScheduleList } from './schedule-list.tsx'

/** The list of jobs, the details of the selected job, the schedules, and calls. */
export function Jobs({
  state,
  selected,
}: {
  readonly state: LiveState
  readonly selected: string
}): JSX.Element {
  const { view, figures } = state
  const [revision, setRevision] = useState(0)
  if (view === undefined) return <Connecting />
  // Another job must never stand in for the selected one, because its buttons would be in the same place.
  const job = selected === '' ? view.jobs[0] : view.jobs.find(({ id }) => id === selected)
  const hasJobs = view.jobs.length > 0
  const onWritten = (): void => setRevision(last => last + 1)
  // The form stays mounted when the first job appears, so it keeps what the user has typed.
  return (
    <>
      {!hasJobs && (
        <div class="head">
          <div>
            <h1>No jobs yet</h1>
            <p class="more">
              Submit one:{' '}
              <code class="box">npx conclave run ./tasks.js#countWords --input 'docs/**/*.md'</code>
            </p>
          </div>
        </div>
      )}
      <Split selected={selected}>
        <div>
          {hasJobs && <JobList job={job} view={view} figures={figures} />}
          <ScheduleList revision={revision} onWritten={onWritten} />
          <RunTask onScheduled={onWritten} />
        </div>
        {job !== undefined && <JobDetails key={job.id} job={job} view={view} figures={figures} />}
        {job === undefined && hasJobs && <MissingJob id={selected} />}
      </Split>
    </>
  )
}

function MissingJob({ id }: { readonly id: string }): JSX.Element {
  return (
    <div class="head">
      <div>
        <h1>No such job</h1>
        <p class="more">
          The list has no job <code>{id}</code>. It may have been removed.
        </p>
      </div>
    </div>
  )
}

interface JobListProps extends Omit<JobDetailsProps, 'job'> {
  /** The selected job. */
  readonly job: JobDetailsProps['job'] | undefined
}

function JobList({ job, view, figures }: JobListProps): JSX.Element {
  const running = view.jobs.filter(({ phase }) => phase === 'running').length
  return (
    <>
      {' '}
      <div class="section-head">
        <h2>Jobs</h2>
        <span class="note">{running} running</span>
      </div>
      <div class="list">
        {view.jobs.map(each => (
          <a
            key={each.id}
            href={addressOf('jobs', each.id)}
            class={isRunning(each) ? 'running' : ''}
            aria-current={each === job ? true : undefined}
          >
            <b>{each.task}</b>
            <span class="end">{isRunning(each) && `${percent(each)} %`}</span>
            {isRunning(each) && (
              <div class="bar">
                <i style={{ width: `${percent(each)}%` }} />
              </div>
            )}
            <span>{summaryOf(each, view, figures)}</span>
            <span class="end bad">{each.failed > 0 && `${number(each.failed)} failed`}</span>
          </a>
        ))}
      </div>
    </>
  )
}
