import type { Schedule } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { addressOf } from '../frame/address.ts'
import { Failure } from '../frame/failure.tsx'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { useRead } from '../live/use-read.ts'

const TIME = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short' })

/** A cluster may have a schedule for each customer. */
const MAX_SHOWN = 100

interface ScheduleListProps {
  /** The list is read again when this number changes. */
  readonly revision: number
  readonly onWritten: () => void
}

/** The tasks that run at certain times. */
export function ScheduleList({ revision, onWritten }: ScheduleListProps): JSX.Element | null {
  const [prefix, setPrefix] = useState<string>()
  const path = url`/schedules?limit=${MAX_SHOWN + 1}&prefix=${prefix ?? ''}`
  const { result: schedules = [], failure } = useRead<readonly Schedule[]>(path, {
    everyMs: 5_000,
    revision: String(revision),
  })
  const action = useAction()
  if (schedules.length === 0 && prefix === undefined) return null
  const hasMore = schedules.length > MAX_SHOWN
  const act = (method: string, { name }: Schedule, operation = ''): void =>
    action.act(method, url`/schedules/${name}` + operation, {
      onDone: onWritten,
    })
  const runNow = ({ name }: Schedule): void =>
    action.act<{ taskId: string } | { jobId: string }>('POST', url`/schedules/${name}/run-now`, {
      onDone: run =>
        (location.hash = 'taskId' in run ? addressOf('tasks', run.taskId) : addressOf('jobs', run.jobId)),
    })
  return (
    <section aria-labelledby="h-schedules">
      <div class="section-head sub">
        <h2 id="h-schedules">Schedules</h2>
        {(hasMore || prefix !== undefined) && (
          <input
            class="field"
            type="search"
            placeholder="Start of the name"
            aria-label="Start of a schedule's name"
            onChange={event => setPrefix(event.currentTarget.value)}
          />
        )}
      </div>
      <ul class="schedules">
        {schedules.slice(0, MAX_SHOWN).map(each => (
          <li key={each.name}>
            <div>
              <b>{each.name}</b>
              <p class="note">
                {each.task}
                {each.queue !== undefined && ` in the queue ${each.queue}`},{' '}
                {each.next === undefined ? 'paused' : `next on ${TIME.format(new Date(each.next))}`}
              </p>
              <code title={each.timeZone}>{each.times}</code>
            </div>
            <div class="btns writes">
              <button
                class="btn small"
                disabled={action.isBusy}
                aria-label={`Run now: ${each.name}`}
                onClick={() => runNow(each)}
              >
                Run now
              </button>
              <button
                class="btn small"
                disabled={action.isBusy}
                aria-label={`${each.isPaused ? 'Resume' : 'Pause'} ${each.name}`}
                onClick={() => act('POST', each, each.isPaused ? '/resume' : '/pause')}
              >
                {each.isPaused ? 'Resume' : 'Pause'}
              </button>
              <button
                class="btn small"
                disabled={action.isBusy}
                aria-label={`Remove ${each.name}`}
                onClick={() => act('DELETE', each)}
              >
                Remove
              </button>
            </div>
          </li>
        ))}
      </ul>
      {hasMore && <p class="note">These are the first {MAX_SHOWN} schedules.</p>}
      <Failure reason={action.failure ?? failure} />
    </section>
  )
}
