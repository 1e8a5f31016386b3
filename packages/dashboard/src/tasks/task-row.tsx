import type { QueuedTaskDetails } from '@conclave/gateway'
import type { ComponentChildren, JSX } from 'preact'
import { AbsenceText } from '../frame/absence.tsx'
import { addressOf } from '../frame/address.ts'
import { count, shortTime } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { WaitText } from '../queues/waits.tsx'
import { ErrorLine, ValueLine } from './value-lines.tsx'

interface TaskRowProps {
  readonly task: QueuedTaskDetails
  /** They appear at the end of the first line. */
  readonly children?: ComponentChildren
}

/** A task in a list of the class `queued`. */
export function TaskRow({ task, children }: TaskRowProps): JSX.Element {
  const key = task.key ?? task.orderKey ?? task.debounceKey
  const wait =
    task.waits?.find(({ absence }) => absence !== undefined) ??
    task.waits?.find(({ reason }) => !['turn', 'delay', 'backoff'].includes(reason))
  return (
    <li>
      <div class="title">
        <p class="btns">
          <a class="link" href={addressOf('tasks', task.id)}>
            <b>{task.task}</b> <span>{task.ownId ?? task.id}</span>
          </a>
          <span class="note">
            {timeOf(task)}
            {key !== undefined && (
              <>
                , key <span>{key}</span>
              </>
            )}
          </span>
        </p>
        {children}
      </div>
      {task.absence !== undefined && (
        <p class="note">
          Worker <AbsenceText absence={task.absence} />
        </p>
      )}
      {wait !== undefined && (
        <p class="note">
          Waiting: <WaitText wait={wait} />
        </p>
      )}
      <ValueLine name="Input" value={task.input} bytes={task.inputBytes} />
      {task.endedAtMs === undefined && <ValueLine name="Progress" value={task.progress} />}
      <ValueLine
        name="Result"
        value={task.result}
        bytes={task.resultBytes}
        href={url`/api/v1/tasks/${task.id}/result`}
      />
      {task.error !== undefined && <ErrorLine error={task.error} />}
    </li>
  )
}

function timeOf({ state, attempts, addedAtMs, startedAtMs, dueAtMs, endedAtMs }: QueuedTaskDetails): string {
  if (endedAtMs !== undefined) return `ended ${shortTime(endedAtMs)}, ${count(attempts, 'attempt')}`
  if (state === 'running' && startedAtMs !== undefined) return `started ${shortTime(startedAtMs)}`
  return state === 'delayed' && dueAtMs !== undefined
    ? `due ${shortTime(dueAtMs)}`
    : `added ${shortTime(addedAtMs)}`
}
