import type { QueueDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { AbsenceText } from '../frame/absence.tsx'
import { addressOf } from '../frame/address.ts'
import { ConfirmButton } from '../frame/confirm-button.tsx'
import { Failure } from '../frame/failure.tsx'
import { shortTime } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { refreshQueues } from '../live/use-leader-read.ts'

type Wait = NonNullable<QueueDetails['waits']>[number]

const LIMITS = new Set<Wait['reason']>(['concurrency', 'rateLimit', 'keyConcurrency', 'keyRateLimit'])

/** The reason of a wait, with its key, the earlier task and its end. */
export function WaitText({
  wait: { message, key, taskId, untilMs, absence },
}: {
  readonly wait: Wait
}): JSX.Element {
  return (
    <span>
      <span>{message}</span>
      {key !== undefined && (
        <>
          {' '}
          (<span>{key}</span>)
        </>
      )}
      {taskId !== undefined && (
        <>
          :{' '}
          <a class="link" href={addressOf('tasks', taskId)}>
            {taskId}
          </a>
        </>
      )}
      {absence !== undefined && (
        <>
          : <AbsenceText absence={absence} />
        </>
      )}
      {absence === undefined && untilMs !== undefined && `, until ${shortTime(untilMs)}`}
    </span>
  )
}

interface WaitsProps {
  readonly queue: string
  readonly waits: readonly Wait[]
}

/** Why a queue or one of its tasks waits, with the buttons that end it. */
export function Waits({ queue, waits }: WaitsProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const send = (method: string, operation: string, body?: object) => (): void =>
    act(method, url`/queues/${queue}/${operation}`, { body, onDone: refreshQueues })
  return (
    <>
      <div class="troubles">
        {waits.map((wait, at) => (
          <p key={`${wait.message} ${wait.key ?? at}`} class="btns">
            <b>Waiting:</b>
            <WaitText wait={wait} />
            <span class="btns writes">
              {wait.reason === 'paused' && (
                <button class="btn" disabled={isBusy} onClick={send('POST', 'resume')}>
                  Resume the queue
                </button>
              )}
              {wait.reason === 'retryLater' && (
                <button class="btn" disabled={isBusy} onClick={send('POST', 'end-waits', { key: wait.key })}>
                  {wait.key === undefined ? 'End all such waits' : 'End the wait'}
                </button>
              )}
              {LIMITS.has(wait.reason) && (
                <ConfirmButton
                  name="Lift the limit"
                  confirmation="Lift it for the whole queue"
                  isBusy={isBusy}
                  onConfirm={send('PATCH', 'settings', { [wait.reason]: null })}
                />
              )}
            </span>
          </p>
        ))}
      </div>
      <Failure reason={failure} />
    </>
  )
}
