import type { ClusterView, QueueDetails, QueuedTaskDetails, QueuedTaskPage } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { addressOf } from '../frame/address.ts'
import { ConfirmButton } from '../frame/confirm-button.tsx'
import { Failure } from '../frame/failure.tsx'
import { count, dateAndTime, duration, number } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { useLeaderRead } from './use-leader-read.ts'
import { TaskValues } from './value-lines.tsx'

const PAGE_TASKS = 10
const STATES = {
  dead: 'Dead',
  waiting: 'Waiting',
  running: 'Running',
  delayed: 'Delayed',
  parked: 'Parked',
  succeeded: 'Succeeded',
  failed: 'Failed',
  cancelled: 'Cancelled',
} as const
type State = keyof typeof STATES
const OPEN: readonly State[] = ['dead', 'waiting', 'running', 'delayed', 'parked']
/** The leader may read all outcomes of the cluster for one page, so the page does not poll these lists. */
const ENDED: readonly State[] = ['succeeded', 'failed', 'cancelled']

interface TaskListProps {
  readonly queue: QueueDetails
  readonly view: ClusterView
  readonly onWritten: () => void
}

/** The tasks of a queue in one state. It begins with the dead letters, if there are any. */
export function TaskList({ queue, view, onWritten }: TaskListProps): JSX.Element {
  const [state, setState] = useState(() => OPEN.find(each => queue[each] > 0) ?? 'waiting')
  const hasDeadLetters = queue.settings.deadLetterMs > 0
  const ended = ENDED.filter(each => queue[each] > 0 && !(each === 'failed' && hasDeadLetters))
  return (
    <section aria-labelledby="h-tasks">
      <div class="section-head sub">
        <h2 id="h-tasks">{state === 'dead' ? 'Dead letters' : `${STATES[state]} tasks`}</h2>
        <div class="seg">
          {[...OPEN, ...ended].map(each => (
            <button key={each} aria-pressed={each === state} onClick={() => setState(each)}>
              {STATES[each]} {OPEN.includes(each) && number(queue[each])}
            </button>
          ))}
        </div>
      </div>
      <Pages key={state} queue={queue} view={view} state={state} onWritten={onWritten} />
    </section>
  )
}

function Pages({ queue, view, state, onWritten }: TaskListProps & { readonly state: State }): JSX.Element {
  const [cursors, setCursors] = useState<readonly string[]>([])
  const { isBusy, failure, act } = useAction()
  const path = url`/queues/${queue.name}`
  const after = cursors.length === 0 ? '' : url`&after=${cursors.at(-1)!}`
  const query = `state=${state}&limit=${PAGE_TASKS}${after}`
  const isEnded = ENDED.includes(state)
  const reading = useLeaderRead<QueuedTaskPage>(`${path}/tasks?${query}`, view, isEnded ? undefined : 2_000)
  const { tasks, next } = reading.result ?? {}
  const onDone = (): void => {
    reading.refresh()
    onWritten()
  }
  const post = (target: string) => (): void => act('POST', target, { onDone })
  return (
    <>
      {tasks?.length === 0 && <p class="note">There are {cursors.length === 0 ? 'none' : 'no more'}.</p>}
      <ul class="queued">
        {tasks?.map(task => (
          <TaskRow key={task.id} task={task} isBusy={isBusy} onRetry={post(url`/tasks/${task.id}/retry`)} />
        ))}
      </ul>
      <div class="btns spread">
        <div class="btns">
          {cursors.length > 0 && (
            <button class="btn" onClick={() => setCursors(cursors.slice(0, -1))}>
              Earlier
            </button>
          )}
          {next !== undefined && (
            <button
              class="btn"
              disabled={next === cursors.at(-1)}
              onClick={() => setCursors([...cursors, next])}
            >
              Later
            </button>
          )}
        </div>
        {isEnded && (
          <div class="btns">
            <span class="note">Outcomes stay for up to {duration(queue.settings.retentionMs)}.</span>
            <button class="btn" onClick={reading.refresh}>
              Refresh
            </button>
          </div>
        )}
        {state === 'dead' && queue.dead > 0 && (
          <div class="btns writes">
            <button class="btn" disabled={isBusy} onClick={post(`${path}/dead-letters/retry`)}>
              Retry all
            </button>
            <ConfirmButton
              name="Discard all"
              confirmation={`Discard ${count(queue.dead, 'task')} for good`}
              isBusy={isBusy}
              onConfirm={post(`${path}/dead-letters/discard`)}
            />
          </div>
        )}
      </div>
      <Failure reason={failure ?? reading.failure} />
    </>
  )
}

interface TaskRowProps {
  readonly task: QueuedTaskDetails
  readonly isBusy: boolean
  readonly onRetry: () => void
}

function TaskRow({ task, isBusy, onRetry }: TaskRowProps): JSX.Element {
  return (
    <li>
      <div class="title">
        <p class="btns">
          <a href={addressOf('tasks', task.id)}>
            <b>{task.task}</b> {task.id}
          </a>
          <span class="note">{timeOf(task)}</span>
        </p>
        {task.state === 'dead' && (
          <button
            class="btn small writes"
            aria-label={`Retry ${task.id}`}
            disabled={isBusy}
            onClick={onRetry}
          >
            Retry
          </button>
        )}
      </div>
      <TaskValues task={task} />
    </li>
  )
}

function timeOf({ state, attempts, addedAtMs, dueAtMs, endedAtMs }: QueuedTaskDetails): string {
  if (endedAtMs !== undefined) return `ended ${dateAndTime(endedAtMs)}, ${count(attempts, 'attempt')}`
  return state === 'delayed' && dueAtMs !== undefined
    ? `due ${dateAndTime(dueAtMs)}`
    : `added ${dateAndTime(addedAtMs)}`
}
