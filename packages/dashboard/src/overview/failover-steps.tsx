import type { ClusterView, Failover } from '@conclave/gateway'
import type { JSX } from 'preact'
import { ago, count, duration } from '../frame/format.ts'

/** The last death of a node, and what followed, with measured times. */
export function FailoverSteps({
  view: { failover, atMs, hasControls },
}: {
  readonly view: ClusterView
}): JSX.Element {
  return (
    <section aria-labelledby="h-steps">
      <div class="section-head">
        <h2 id="h-steps">{failover?.wasLeader === false ? 'Last replaced worker' : 'Last failover'}</h2>
        <span class="note">{failover === null ? '' : ago(atMs - failover.atMs)}</span>
      </div>
      {failover === null ? (
        <p class="note">
          No node has died since this page was served.{hasControls && ' Kill one to see what happens.'}
        </p>
      ) : (
        <ol class="steps">
          {failover.steps.map(step => (
            <li key={step.kind} class={{ died: 'dead', tookOver: 'leader' }[step.kind as string]}>
              <b>{step.afterMs === 0 ? '0 ms' : duration(step.afterMs)}</b>
              <i />
              <span>{describe(step, failover)}</span>
            </li>
          ))}
        </ol>
      )}
    </section>
  )
}

function describe({ kind, nodeId, tasks = 0 }: Failover['steps'][number], { steps }: Failover): string {
  switch (kind) {
    case 'died':
      return `${nodeId} has died`
    case 'sessionClosed':
      return 'its session is closed'
    case 'tookOver':
      return `${nodeId} takes over`
    case 'tasksContinue':
      return `${count(tasks, 'running task')} ${tasks === 1 ? 'continues' : 'continue'}`
    case 'replaced':
      return `${nodeId} replaces ${steps[0]!.nodeId}`
  }
}
