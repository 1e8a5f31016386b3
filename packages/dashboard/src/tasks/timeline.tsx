import type { QueuedTaskDetails, StepDetails } from '@conclave/gateway'
import type { ComponentChildren, JSX } from 'preact'
import { addressOf } from '../frame/address.ts'
import { count, dateAndTime, duration, number, shortTime } from '../frame/format.ts'
import { axisOf, lengthOf, type TimeAxis } from './time-axis.ts'
import { isDetail, rowsOf, workOf, type Attempt, type Interval, type Row } from './timeline-rows.ts'
import { ErrorLine, ValueLine } from './value-lines.tsx'

const ACTIONS = {
  cancel: 'Cancelled',
  retry: 'Retried',
  change: 'Changed',
  restart: 'Started afresh',
} as const

const OUTCOMES: Readonly<Record<Attempt['state'], string>> = {
  running: 'Running',
  succeeded: 'Succeeded',
  failed: 'Failed',
  lost: 'Worker lost',
  postponed: 'Postponed',
  parked: 'Parked',
  cancelled: 'Cancelled',
}

interface TimelineProps {
  readonly task: QueuedTaskDetails
  readonly nowMs: number
}

/** The steps of a flow or the attempts of a plain task, and what people did to it, on one axis of time. */
export function Timeline({ task, nowMs }: TimelineProps): JSX.Element {
  const rows = rowsOf(task, nowMs)
  const added = { fromMs: task.addedAtMs, toMs: rows[0]?.fromMs ?? task.endedAtMs ?? nowMs }
  // A task that succeeds at once does not store when it started.
  const first = task.history.find(entry => entry.type === 'attempt')
  const isWaitKnown = first === undefined ? task.attempts === 0 : first.startedAtMs !== undefined
  const axis = axisOf([added, ...rows], workOf(rows))
  const entryOf = (row: Row): JSX.Element => <Entry key={keyOf(row)} row={row} axis={axis} task={task} />
  const attempts = rows.filter(({ entry }) => entry.type === 'attempt' || entry.type === 'omitted')
  return (
    <section class="journal" aria-labelledby="h-timeline" style={{ '--cuts': gradientOf(axis) }}>
      <div class="section-head">
        <h2 id="h-timeline">Timeline</h2>
        <span class="note">
          {duration(lengthOf(axis))} in all{axis.cuts.length > 0 && '; hatched waits are shortened'}
        </span>
      </div>
      <ol>
        <Line
          title={<b>Added</b>}
          interval={added}
          axis={axis}
          look="wait"
          note={`${isWaitKnown ? 'waited ' : ''}${duration(Math.max(0, lengthOf(added)))}`}
        />
        {rows.filter(row => !isDetail(row, task.steps)).map(entryOf)}
      </ol>
      {attempts.some(row => isDetail(row, task.steps)) && (
        <details class="attempts">
          <summary>Attempts and workers</summary>
          <ol>{attempts.map(entryOf)}</ol>
        </details>
      )}
    </section>
  )
}

function keyOf({ entry, fromMs }: Row): string {
  if (entry.type === 'step') return `step ${entry.step.name}`
  return `${entry.type} ${fromMs} ${entry.type === 'attempt' ? entry.attempt : ''}`
}

/** Covers the hatching of a track, except in the cuts. One element for each cut and row would be too many. */
function gradientOf({ cuts, placeOf }: TimeAxis): string {
  const stops = cuts.map(
    ({ fromMs, toMs }) => `var(--panel) 0 ${100 * placeOf(fromMs)}%, transparent 0 ${100 * placeOf(toMs)}%, `,
  )
  return `linear-gradient(to right, ${stops.join('')}var(--panel) 0 100%)`
}

interface EntryProps {
  readonly row: Row
  readonly axis: TimeAxis
  readonly task: QueuedTaskDetails
}

function Entry({ row, axis, task }: EntryProps): JSX.Element {
  const { entry } = row
  switch (entry.type) {
    case 'step':
      return <StepLine row={row} axis={axis} task={task} step={entry.step} />
    case 'omitted':
      return (
        <li class="note omitted">
          {number(entry.count)} more of the history {entry.count === 1 ? 'is' : 'are'} not kept.
        </li>
      )
    case 'action': {
      const title = (
        <>
          <b>{ACTIONS[entry.action]}</b>{' '}
          {entry.by !== undefined && (
            <span class="note">
              by <span>{entry.by}</span>
            </span>
          )}
        </>
      )
      return (
        <Line title={title} interval={row} axis={axis} look="action">
          {entry.detail !== undefined && <p class="datum note">{entry.detail}</p>}
        </Line>
      )
    }
    case 'attempt': {
      const { attempt, state, startedAtMs, workerId, codeVersion, progress, error } = entry
      const isInterrupted = entry.isInterrupted === true
      const outcome = isInterrupted
        ? 'Interrupted'
        : state === 'running' && task.absence !== undefined
          ? 'Worker absent'
          : OUTCOMES[state]
      // Numbers would repeat: each step of a flow begins the count again, and a postponement or an interruption uses no attempt.
      const title =
        task.steps.length > 0 || isInterrupted || state === 'postponed' || state === 'parked' ? (
          <b class={state}>{outcome}</b>
        ) : (
          <>
            <b>Attempt {attempt}</b> <span class={`note ${state}`}>{outcome.toLowerCase()}</span>
          </>
        )
      const note = startedAtMs === undefined ? undefined : duration(lengthOf(row))
      return (
        <Line title={title} interval={row} axis={axis} look={state} note={note}>
          {workerId !== undefined && workerId !== '' && (
            <p class="datum note">
              on <code>{workerId}</code>
              {codeVersion !== undefined && (
                <>
                  , code <code>{codeVersion}</code>
                </>
              )}
            </p>
          )}
          {error !== undefined && <ErrorLine error={error} />}
          <ValueLine name="Last progress" value={progress} />
        </Line>
      )
    }
  }
}

function StepLine({ row, axis, task, step }: EntryProps & { readonly step: StepDetails }): JSX.Element {
  const {
    name,
    kind,
    state,
    subject,
    childId,
    jobId,
    dueAtMs,
    value,
    valueBytes,
    error,
    failedAttempts = [],
  } = step
  const isOver = task.endedAtMs !== undefined
  const isPending = state === 'pending'
  const word = isPending ? (isOver ? 'unfinished' : 'pending') : state === 'failed' ? 'failed' : undefined
  // The jobs of a task are removed when it has an outcome.
  const hasJob = jobId !== undefined && (!isOver || task.state === 'dead')
  const address =
    childId !== undefined ? addressOf('tasks', childId) : hasJob ? addressOf('jobs', jobId) : undefined
  const title = (
    <>
      {address === undefined ? (
        <b>{name}</b>
      ) : (
        <a class="link" href={address}>
          <b>{name}</b>
        </a>
      )}{' '}
      <span class="note">
        {kind} {subject !== name && <span>{subject}</span>}
      </span>
    </>
  )
  const failures = failedAttempts.map(each => ({
    fromMs: each.startedAtMs,
    toMs: each.endedAtMs,
    look: 'failed',
  }))
  const hasSucceededLater = state === 'succeeded' && step.startedAtMs >= (failures.at(-1)?.toMs ?? Infinity)
  const lastRun = hasSucceededLater ? [{ fromMs: step.startedAtMs, toMs: row.toMs, look: state }] : []
  const isWait = kind === 'sleep' || kind === 'event' || failures.length > 0
  const isErrorShown = failedAttempts.length > 0 && failedAttempts.at(-1)!.error.message === error?.message
  return (
    <Line
      title={title}
      interval={row}
      axis={axis}
      look={`${isWait ? 'wait' : ''} ${word ?? state}`}
      runs={[...failures, ...lastRun]}
      note={`${word === undefined ? '' : `${word}, `}${duration(lengthOf(row))}`}
    >
      {isPending && !isOver && dueAtMs !== undefined && (
        <p class="datum note">
          {kind === 'event' ? 'At most until' : 'Until'} {dateAndTime(dueAtMs)}
        </p>
      )}
      {failedAttempts.map(each => (
        <ErrorLine key={each.startedAtMs} name={`Attempt ${each.attempt}`} error={each.error} />
      ))}
      {kind === 'job' && value !== undefined && <p class="datum">{describeJob(value as JobSummary)}</p>}
      {kind !== 'job' && kind !== 'sleep' && <ValueLine name="Value" value={value} bytes={valueBytes} />}
      {error !== undefined && !isErrorShown && <ErrorLine error={error} />}
    </Line>
  )
}

interface LineProps {
  readonly title: JSX.Element
  readonly interval: Interval
  readonly axis: TimeAxis
  /** The classes of the bar. */
  readonly look: string
  /** The attempts within a step. */
  readonly runs?: readonly (Interval & { readonly look: string })[]
  readonly note?: string | undefined
  readonly children?: ComponentChildren
}

function Line({ title, interval, axis, look, runs = [], note, children }: LineProps): JSX.Element {
  const bar = ({ fromMs, toMs }: Interval, classes: string): JSX.Element => {
    const [left, right] = [100 * axis.placeOf(fromMs), 100 * axis.placeOf(toMs)]
    return (
      <i
        class={classes}
        style={{ left: `min(${left}%, 100% - 4px)`, width: `${Math.max(0, right - left)}%` }}
      />
    )
  }
  return (
    <li>
      <time class="note" title={dateAndTime(interval.fromMs)}>
        {shortTime(interval.fromMs)}
      </time>
      <p class="what">{title}</p>
      <div class="track">
        {bar(interval, look)}
        {runs.map(run => bar(run, run.look))}
      </div>
      <p class="note right">{note}</p>
      {children}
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
