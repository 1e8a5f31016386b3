import type { ClusterView, QueuedTaskDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Hidden } from '../frame/access-notes.tsx'
import { addressOf } from '../frame/address.ts'
import { Facts } from '../frame/facts.tsx'
import { Failure } from '../frame/failure.tsx'
import { dateAndTime, duration, number } from '../frame/format.ts'
import { TaskLog } from '../frame/task-log.tsx'
import { useMayReadData } from '../live/access.ts'
import { url } from '../live/url.ts'
import { refreshQueues, useLeaderRead } from '../live/use-leader-read.ts'
import { KeyFailures } from './key-failures.tsx'
import { SendEvent } from './send-event.tsx'
import { TaskHead } from './task-head.tsx'
import { Timeline } from './timeline.tsx'
import { ValueBox } from './value-lines.tsx'

interface TaskPageProps {
  /** An id, or a queue and an own id with a slash between them. */
  readonly id: string
  readonly view: ClusterView
  /** By the gateway's clock. */
  readonly nowMs: number
}

/** Everything that has happened to one task of a queue. */
export function TaskPage({ id, view, nowMs }: TaskPageProps): JSX.Element {
  const { result: task, failure } = useLeaderRead<QueuedTaskDetails>(url`/tasks/${id}`, view, 1_000)
  const mayReadData = useMayReadData()
  if (task === undefined) {
    return (
      <div class="task-page">
        <h1>Task {id}</h1>
        <Failure reason={failure} />
      </div>
    )
  }
  const isLive = task.endedAtMs === undefined
  // The lines of a log know only the attempt of the task, which would contradict the attempts of such a step.
  const hasStepAttempts = task.steps.some(({ attempts }) => attempts !== undefined)
  const lastRetry = task.history.findLast(entry => entry.type === 'action' && entry.action === 'retry')
  return (
    <div class="task-page">
      <TaskHead task={task} />
      <Failure reason={failure && `This page is out of date: ${failure}`} />
      <Hidden what="Inputs, results, errors and logs" />
      <KeyFailures task={task} view={view} />
      <div class="columns">
        <div>
          <Timeline task={task} nowMs={nowMs} />
          {mayReadData && (
            <TaskLog
              // A retry can begin and end between two polls.
              key={`${task.id} ${JSON.stringify(lastRetry)}`}
              title="Logs"
              path={url`/tasks/${task.id}/logs`}
              isRunning={isLive}
              sourceOf={({ attempt }) => (hasStepAttempts ? '' : `attempt ${attempt}`)}
            />
          )}
        </div>
        <div>
          <ValueBox
            name="Input"
            value={task.input}
            bytes={task.inputBytes}
            href={isLive || task.state === 'dead' ? url`/api/v1/tasks/${task.id}/input` : undefined}
          />
          {isLive && <ValueBox name="Progress" value={task.progress} />}
          <ValueBox
            name="Result"
            value={task.result}
            bytes={task.resultBytes}
            href={url`/api/v1/tasks/${task.id}/result`}
          />
          {mayReadData &&
            task.state === 'succeeded' &&
            task.input === undefined &&
            task.inputBytes === undefined && (
              <p class="note">
                To keep the inputs and logs of successes, give the queue the setting <code>keepDetails</code>.
              </p>
            )}
          <Details task={task} />
          {isLive && <SendEvent task={task} onSent={refreshQueues} />}
        </div>
      </div>
    </div>
  )
}

function Details({ task }: { readonly task: QueuedTaskDetails }): JSX.Element {
  const { attempts, maxLosses, backoff, timeoutMs, needs } = task.options ?? {}
  const timeOf = (atMs: number | undefined): string | undefined =>
    atMs === undefined ? undefined : dateAndTime(atMs)
  const linkOf = (key: string | undefined): JSX.Element | undefined =>
    key === undefined ? undefined : (
      <a class="link" href={addressOf('search', key)}>
        {key}
      </a>
    )
  return (
    <section aria-labelledby="h-facts">
      <div class="section-head">
        <h2 id="h-facts">Details</h2>
      </div>
      <Facts
        facts={{
          Added: timeOf(task.addedAtMs),
          Started: timeOf(task.startedAtMs),
          Ended: timeOf(task.endedAtMs),
          [task.state === 'dead' ? 'Stays until' : 'Due']: timeOf(task.dueAtMs),
          Expires: timeOf(task.expiresAtMs),
          Priority: task.priority === undefined ? undefined : number(task.priority),
          'Attempts allowed': attempts?.toString(),
          'Losses excused': maxLosses ? number(maxLosses) : undefined,
          Backoff: backoff && `${duration(backoff.delayMs)}${backoff.jitter === false ? ', exact' : ''}`,
          Timeout: timeoutMs === undefined ? undefined : duration(timeoutMs),
          Needs: needs?.join(', ') || undefined,
          'Fresh starts': task.restarts === undefined ? undefined : number(task.restarts),
          'Order key': linkOf(task.orderKey),
          'Debounce key': linkOf(task.debounceKey),
          Key: linkOf(task.key),
        }}
      />
    </section>
  )
}
