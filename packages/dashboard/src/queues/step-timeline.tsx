import type { QueuedTaskDetails, StepDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { addressOf } from '../frame/address.ts'
import { count, dateAndTime, duration, number } from '../frame/format.ts'
import { spansOf, type Span } from './step-spans.ts'
import { ErrorLine, ValueLine } from './value-lines.tsx'

interface StepTimelineProps {
  readonly task: QueuedTaskDetails
  readonly nowMs: number
}

/** The steps, children, sleeps and events of a task, on one axis of time. */
export function StepTimeline({ task, nowMs }: StepTimelineProps): JSX.Element {
  const { totalMs, spans } = spansOf(task, nowMs)
  const isOver = task.endedAtMs !== undefined
  return (
    <section class="journal" aria-labelledby="h-steps">
      <div class="section-head sub">
        <h2 id="h-steps">Steps</h2>
      </div>
      <div class="axis note" aria-hidden="true">
        <p>
          <span>added</span>
          <span>{duration(totalMs / 2)}</span>
          <span>{duration(totalMs)}</span>
        </p>
      </div>
      <ol>
        {task.steps.map((step, i) => (
          <StepRow
            key={step.name}
            step={step}
            span={spans[i]!}
            isOver={isOver}
            hasJobs={!isOver || task.state === 'dead'}
          />
        ))}
      </ol>
    </section>
  )
}

interface StepRowProps {
  readonly step: StepDetails
  readonly span: Span
  /** Whether the task has ended. */
  readonly isOver: boolean
  /** The jobs of a task are removed when it has an outcome. */
  readonly hasJobs: boolean
}

function StepRow({ step, span, isOver, hasJobs }: StepRowProps): JSX.Element {
  const { name, kind, state, subject, childId, jobId, dueAtMs, value, valueBytes, error } = step
  const isPending = state === 'pending'
  const word = isPending ? (isOver ? 'unfinished' : 'pending') : state === 'failed' ? 'failed' : undefined
  const jobAddress = jobId === undefined || !hasJobs ? undefined : addressOf('jobs', jobId)
  const address = childId === undefined ? jobAddress : addressOf('tasks', childId)
  return (
    <li>
      <p>
        {address === undefined ? (
          <b>{name}</b>
        ) : (
          <a href={address}>
            <b>{name}</b>
          </a>
        )}{' '}
        <span class="note">
          {kind} {subject !== name && <span>{subject}</span>}
        </span>
      </p>
      <div class="track" title={`began ${dateAndTime(step.startedAtMs)}`}>
        <i
          class={`${kind} ${word ?? state}`}
          style={{ left: `min(${100 * span.left}%, 100% - 3px)`, width: `${100 * span.width}%` }}
        />
      </div>
      <p class="note right">
        {word !== undefined && `${word}, `}
        {duration(span.durationMs)}
      </p>
      {isPending && !isOver && dueAtMs !== undefined && (
        <p class="datum note">
          {kind === 'sleep' ? 'Until' : 'At most until'} {dateAndTime(dueAtMs)}
        </p>
      )}
      {kind === 'job' && value !== undefined && <p class="datum">{describeJob(value as JobSummary)}</p>}
      {kind !== 'job' && kind !== 'sleep' && <ValueLine name="Value" value={value} bytes={valueBytes} />}
      {error !== undefined && <ErrorLine error={error} />}
    </li>
  )
}

interface JobSummary {
  readonly taskCount: number
  readonly failedCount: number
}

function describeJob({ taskCount, failedCount }: JobSummary): string {
  return `${count(taskCount, 'task')}${failedCount === 0 ? '' : `, ${number(failedCount)} failed`}`
}
