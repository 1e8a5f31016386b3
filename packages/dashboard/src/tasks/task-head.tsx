import type { QueuedTaskDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { AbsenceText } from '../frame/absence.tsx'
import { addressOf } from '../frame/address.ts'
import { ConfirmButton } from '../frame/confirm-button.tsx'
import { Failure } from '../frame/failure.tsx'
import { shortTime } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { refreshQueues } from '../live/use-leader-read.ts'
import { Waits } from '../queues/waits.tsx'
import { ChangeDialog, RetryDialog } from './task-dialogs.tsx'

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

/** The state of a task, and what people can do to it in this state. */
export function TaskHead({ task }: { readonly task: QueuedTaskDetails }): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const [dialog, setDialog] = useState<'change' | 'retry'>()
  const { id, ownId, state, parentId, dueAtMs, absence } = task
  const queueAddress = addressOf('queues', task.queue)
  const isLive = task.endedAtMs === undefined
  // The heading explains the other waits.
  const waits = (task.waits ?? []).filter(({ reason }) => !['turn', 'delay', 'backoff'].includes(reason))
  const isInBackoff =
    state === 'parked' && task.steps.some(step => step.kind === 'step' && step.state === 'pending')
  const post =
    (operation: string, onDone = refreshQueues) =>
    (): void =>
      act('POST', url`/tasks/${id}/${operation}`, { onDone })
  const leave = (): void => void (location.hash = queueAddress)
  const onClose = (): void => setDialog(undefined)
  const onDone = (): void => {
    onClose()
    refreshQueues()
  }
  return (
    <>
      <div class="head">
        <div>
          <h1>
            <span>{task.task}</span> {ownId !== undefined && <span class="own-id">{ownId}</span>}{' '}
            {absence === undefined ? VERBS[state] : 'is on an absent worker'}
          </h1>
          <p class="more">
            Task {id} of <a href={queueAddress}>{task.queue}</a>
            {parentId !== undefined && (
              <>
                , a child of <a href={addressOf('tasks', parentId)}>{parentId}</a>
              </>
            )}
            .
            {state === 'parked' &&
              ` It waits for ${isInBackoff ? 'the next attempt of a step' : 'a child, a job, a time or an event'}, and holds no slot.`}
            {state === 'delayed' && dueAtMs !== undefined && ` It is due at ${shortTime(dueAtMs)}.`}
          </p>
        </div>
        <div class="btns writes">
          {state === 'dead' && (
            <>
              <button class="btn primary" disabled={isBusy} onClick={post('retry')}>
                Retry
              </button>
              <button class="btn" onClick={() => setDialog('retry')}>
                Edit and retry
              </button>
              <ConfirmButton
                name="Discard"
                confirmation="Discard for good"
                isBusy={isBusy}
                onConfirm={post('discard', leave)}
              />
            </>
          )}
          {(state === 'delayed' || isInBackoff) && (
            <button class="btn primary" disabled={isBusy} onClick={post('run-now')}>
              Run now
            </button>
          )}
          {isLive && state !== 'running' && (
            <button class="btn" onClick={() => setDialog('change')}>
              Change
            </button>
          )}
          {isLive && (
            <ConfirmButton
              name="Cancel"
              confirmation="Cancel for good"
              isBusy={isBusy}
              onConfirm={post('cancel')}
            />
          )}
          {state !== 'dead' && (
            <ConfirmButton
              name="Remove"
              confirmation={isLive ? 'Cancel and remove for good' : 'Remove for good'}
              isBusy={isBusy}
              onConfirm={() => act('DELETE', url`/tasks/${id}`, { onDone: leave })}
            />
          )}
        </div>
      </div>
      <Failure reason={failure} />
      {absence !== undefined && (
        <div class="troubles">
          <p>
            <AbsenceText absence={absence} />.
          </p>
        </div>
      )}
      <Waits queue={task.queue} waits={waits} />
      {dialog === 'change' && <ChangeDialog task={task} onDone={onDone} onClose={onClose} />}
      {dialog === 'retry' && <RetryDialog task={task} onDone={onDone} onClose={onClose} />}
    </>
  )
}
