import type { ClusterView, QueuedTaskDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { addressOf } from '../frame/address.ts'
import { ConfirmButton } from '../frame/confirm-button.tsx'
import { Facts } from '../frame/facts.tsx'
import { Failure } from '../frame/failure.tsx'
import { dateAndTime, number } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { SendEvent } from './send-event.tsx'
import { StepTimeline } from './step-timeline.tsx'
import { useLeaderRead } from './use-leader-read.ts'
import { TaskValues } from './value-lines.tsx'

const VERBS: Readonly<Record<QueuedTaskDetails['state'], string>> = {
  waiting: 'waits for its turn',
  delayed: 'is delayed',
  running: 'is running',
  parked: 'is parked',
  dead: 'is a dead letter',
  succeeded: 'has succeeded',
  failed: 'has failed',
  cancelled: 'was cancelled',
}

interface TaskPageProps {
  readonly id: string
  readonly view: ClusterView
  /** By the gateway's clock. */
  readonly nowMs: number
}

/** One task of a queue, with its steps and children. */
export function TaskPage({ id, view, nowMs }: TaskPageProps): JSX.Element {
  const { result: task, failure, refresh } = useLeaderRead<QueuedTaskDetails>(url`/tasks/${id}`, view, 1_000)
  if (task === undefined) {
    return (
      <>
        <h1>Task {id}</h1>
        <Failure reason={failure} />
      </>
    )
  }
  const isDead = task.state === 'dead'
  const due = task.dueAtMs === undefined ? undefined : dateAndTime(task.dueAtMs)
  return (
    <div class="task-page">
      <Head task={task} onWritten={refresh} />
      <Failure reason={failure && `This page is out of date: ${failure}`} />
      <TaskValues task={task} />
      {task.steps.length > 0 && <StepTimeline task={task} nowMs={nowMs} />}
      <div class="two">
        <section aria-labelledby="h-facts">
          <div class="section-head sub">
            <h2 id="h-facts">Details</h2>
          </div>
          <Facts
            facts={{
              Added: dateAndTime(task.addedAtMs),
              Ended: task.endedAtMs === undefined ? undefined : dateAndTime(task.endedAtMs),
              [isDead ? 'Stays until' : 'Due']: due,
              'Ended attempts': number(task.attempts),
              'Order key': task.orderKey,
              Key: task.key,
            }}
          />
        </section>
        {task.endedAtMs === undefined && <SendEvent task={task} onSent={refresh} />}
      </div>
    </div>
  )
}

function Head({
  task,
  onWritten,
}: {
  readonly task: QueuedTaskDetails
  readonly onWritten: () => void
}): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const { id, state, parentId } = task
  const queueAddress = addressOf('queues', task.queue)
  const post = (operation: string, onDone: () => void) => (): void =>
    act('POST', url`/tasks/${id}/${operation}`, { onDone })
  return (
    <>
      <div class="head">
        <div>
          <h1>
            <span>{task.task}</span> {VERBS[state]}
          </h1>
          <p class="more">
            Task {id} of <a href={queueAddress}>{task.queue}</a>
            {parentId !== undefined && (
              <>
                , a child of <a href={addressOf('tasks', parentId)}>{parentId}</a>
              </>
            )}
            .{state === 'parked' && ' It waits for a child, a job, a time or an event, and holds no slot.'}
          </p>
        </div>
        <div class="btns writes">
          {state === 'dead' && (
            <>
              <button class="btn" disabled={isBusy} onClick={post('retry', onWritten)}>
                Retry
              </button>
              <ConfirmButton
                name="Discard"
                confirmation="Discard for good"
                isBusy={isBusy}
                onConfirm={post('discard', () => (location.hash = queueAddress))}
              />
            </>
          )}
          {task.endedAtMs === undefined && (
            <ConfirmButton
              name="Cancel"
              confirmation="Cancel for good"
              isBusy={isBusy}
              onConfirm={post('cancel', onWritten)}
            />
          )}
        </div>
      </div>
      <Failure reason={failure} />
    </>
  )
}
