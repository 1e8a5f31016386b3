import type { ClusterView, QueuedTaskDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { url } from '../live/url.ts'
import { useLeaderRead } from '../live/use-leader-read.ts'
import { keyFailuresOf } from './failures.ts'
import { ErrorLine } from './value-lines.tsx'

interface KeyFailuresProps {
  readonly task: QueuedTaskDetails
  readonly view: ClusterView
}

/** What somebody must know before they retry a task. */
export function KeyFailures({ task, view }: KeyFailuresProps): JSX.Element | null {
  const childId = keyFailuresOf(task).findLast(({ step }) => step?.childId !== undefined)?.step?.childId
  // If the child is no longer kept, its step still has its last error.
  const { result: child } = useLeaderRead<QueuedTaskDetails>(
    childId && url`/tasks/${childId}`,
    view,
    undefined,
  )
  const failures = keyFailuresOf(task, child)
  if (failures.length === 0) return null
  return (
    <section class="last-error" aria-label="Failures">
      {failures.map(({ error, step }, at) => {
        const which = at === failures.length - 1 ? 'Last' : at === 0 ? 'First' : 'Later'
        const place = step === undefined ? '' : `, in ${step.kind} “${step.name}”`
        return <ErrorLine key={at} name={`${which} failure${place}:`} error={error} />
      })}
    </section>
  )
}
