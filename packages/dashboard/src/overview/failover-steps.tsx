import type { ClusterView, Failover } from '@conclave/gateway'
import type { JSX } from 'preact'
import { ago, count, duration } from '../frame/format.ts'
import { electionName, namesOf, type Names } from '../live/names.ts'

interface Story {
  readonly title: string
  readonly atMs: number
  readonly steps: readonly { readonly kind: string; readonly afterMs: number; readonly text: string }[]
}

/** The last death of a node or change of an election's leader, with measured times. */
export function FailoverSteps({ view }: { readonly view: ClusterView }): JSX.Element {
  const [story] = [...ofNodes(view), ...ofElections(view)].sort((a, b) => b.atMs - a.atMs)
  return (
    <section aria-labelledby="h-steps">
      <div class="section-head">
        <h2 id="h-steps">{story?.title ?? 'Last failover'}</h2>
        <span class="note">{story && ago(view.atMs - story.atMs)}</span>
      </div>
      {story === undefined ? (
        <p class="note">
          No node has died since this page was served.{view.hasControls && ' Kill one to see what happens.'}
        </p>
      ) : (
        <ol class="steps">
          {story.steps.map(({ kind, afterMs, text }) => (
            <li key={kind} class={{ died: 'dead', tookOver: 'leader' }[kind]}>
              <b>{afterMs === 0 ? '0 ms' : duration(afterMs)}</b>
              <i />
              <span>{text}</span>
            </li>
          ))}
        </ol>
      )}
    </section>
  )
}

function ofNodes(view: ClusterView): Story[] {
  const { failover } = view
  if (failover === null) return []
  const steps = failover.steps.map(step => ({ ...step, text: describe(step, failover, namesOf(view)) }))
  return [
    { title: failover.wasLeader ? 'Last failover' : 'Last replaced worker', atMs: failover.atMs, steps },
  ]
}

function ofElections(view: ClusterView): Story[] {
  const { elections = [] } = view
  const { full } = namesOf(view)
  return elections.flatMap(({ path, terms }) => {
    const [old, next] = terms.slice(-2)
    if (next === undefined) return []
    // A token with the scope `figures` gets no ids.
    const steps = [
      {
        kind: 'left',
        afterMs: 0,
        text: `${full(old?.id ?? 'the leader')} no longer leads ${electionName(path)}`,
      },
      {
        kind: 'tookOver',
        afterMs: next.tookOverInMs ?? 0,
        text: `${full(next.id ?? 'the next candidate')} takes over`,
      },
    ]
    return { title: 'Last failover', atMs: next.fromMs, steps }
  })
}

function describe(
  { kind, nodeId, tasks = 0 }: Failover['steps'][number],
  { steps }: Failover,
  names: Names,
): string {
  const name = names.full(nodeId)
  switch (kind) {
    case 'died':
      return `${name} has died`
    case 'sessionClosed':
      return 'its session is closed'
    case 'tookOver':
      return `${name} takes over the queues`
    case 'tasksContinue':
      return `${count(tasks, 'running task')} ${tasks === 1 ? 'continues' : 'continue'}`
    case 'replaced':
      return name === names.full(steps[0]!.nodeId)
        ? `${name} runs again`
        : `${name} replaces ${names.full(steps[0]!.nodeId)}`
  }
}
