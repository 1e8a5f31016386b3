import type { Node } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { useNames } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { refreshQueues } from '../live/use-leader-read.ts'
import { addressOf } from './address.ts'
import { FormDialog } from './form-dialog.tsx'
import { shortTime } from './format.ts'

interface AbsenceProps {
  readonly absence: NonNullable<Node['absence']>
}

/** `by 09:00:15`: when the work of an absent worker moves. */
export function moveOf({ movesAtMs }: AbsenceProps['absence']): string {
  return movesAtMs === undefined ? 'as soon as another worker can run it' : `by ${shortTime(movesAtMs)}`
}

/** Names an absent worker, since when it is absent, and when its work moves. */
export function AbsenceText({ absence }: AbsenceProps): JSX.Element {
  const nodeId = absence.workerId
  const names = useNames()
  return (
    <span class="absence">
      <a class="link" href={addressOf('overview', nodeId)}>
        {names.full(nodeId)}
      </a>{' '}
      has been absent since {shortTime(absence.sinceMs)}, and{' '}
      {absence.movesAtMs === undefined ? 'its work, if any,' : 'its work'} moves {moveOf(absence)}
    </span>
  )
}

/** Ends the wait for an absent worker, after a warning. Keep it outside of the class `writes`, like every dialog. */
export function DeclareDead({ absence: { workerId } }: AbsenceProps): JSX.Element {
  // The id binds the question to one worker, even if the page meanwhile shows another worker here.
  const [askedFor, setAskedFor] = useState<string>()
  const { isBusy, failure, act } = useAction()
  const names = useNames()
  const onClose = (): void => setAskedFor(undefined)
  const onDone = (): void => {
    onClose()
    refreshQueues()
  }
  return (
    <>
      <button class="btn writes" onClick={() => setAskedFor(workerId)}>
        Declare dead
      </button>
      {askedFor === workerId && (
        <FormDialog
          title={`Declare ${names.full(workerId)} dead`}
          verb="Its process has ended"
          isFinal
          isDisabled={isBusy}
          failure={failure}
          onSubmit={() =>
            act('POST', url`/nodes/${workerId}/declare-dead`, { body: { confirm: true }, onDone })
          }
          onClose={onClose}
        >
          <p>Its tasks move to other workers at once.</p>
          <p>
            <b>The declaration must be true.</b> If the worker is only frozen or cut off, its exclusive tasks
            run twice at once. Stop its process or its machine first.
          </p>
        </FormDialog>
      )}
    </>
  )
}
