import type { ClusterView } from '@conclave/gateway'
import type { ComponentChildren, JSX } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import { addressOf } from '../frame/address.ts'
import { number } from '../frame/format.ts'
import type { LiveState } from '../live/live-cluster.ts'
import { namesOf } from '../live/names.ts'
import { hasWatches } from '../picture/layout.ts'
import { Picture } from '../picture/picture.tsx'
import { WorkersByNode } from '../queues/workers.tsx'
import { leaderOf } from './headline.tsx'
import { NodeCard } from './node-card.tsx'
import { Numbers } from './numbers.tsx'
import { nodesByReplica, runsNodes, workerProblemsOf } from './replicas.ts'
import { Stopwatch, useStopwatch } from './stopwatch.tsx'

interface QueueWorkersProps extends Pick<LiveState, 'figures' | 'history'> {
  readonly view: ClusterView
  /** The id of the node whose details are open, or an empty string. */
  readonly selected: string
  readonly hasService: boolean
}

/** The picture of the nodes, their metrics, and the workers that no program lists. */
export function QueueWorkers({
  view,
  figures,
  history,
  selected,
  hasService,
}: QueueWorkersProps): JSX.Element {
  const withoutLeaderMs = useStopwatch(view.failover)
  const names = namesOf(view)
  const leader = view.nodes.find(({ place }) => place === 1)
  const next = view.nodes.find(({ isSuccessor }) => isSuccessor === true)
  const close = (): void => {
    location.hash = 'overview'
    document.querySelector<SVGElement>(`[data-node="${CSS.escape(selected)}"]`)?.focus()
  }
  return (
    <>
      <figure class={withoutLeaderMs === undefined ? '' : 'leaderless'}>
        {withoutLeaderMs !== undefined && <Stopwatch ms={withoutLeaderMs} nodes={view.nodes.length} />}
        <Picture view={view} figures={figures} onOpen={id => (location.hash = addressOf('overview', id))} />
        {selected !== '' && <NodeCard nodeId={selected} view={view} figures={figures} onClose={close} />}
        {hasWatches(view.nodes) && (
          <figcaption>
            <span>
              <b>Above:</b> the leader sends tasks to the workers. <b>Below:</b> each node watches the one
              before it.{' '}
              {leader?.role === 'leader' &&
                leader.state !== 'dead' &&
                next !== undefined &&
                `If ${names.full(leader.id)} dies, ${names.full(next.id)} takes over${hasService ? ' the queues' : ''}.`}
            </span>
          </figcaption>
        )}
      </figure>
      <Numbers view={view} history={history} />
      <WorkersByNode nodes={nodesByReplica(view).get(undefined) ?? []} />
    </>
  )
}

interface WorkersFoldProps extends Pick<QueueWorkersProps, 'view' | 'selected'> {
  readonly children: ComponentChildren
}

/** Hides its children until the user opens it, selects a node or runs nodes. Its summary always shows the workers' problems. */
export function WorkersFold({ view, selected, children }: WorkersFoldProps): JSX.Element {
  const [choice, choose] = useState<boolean>()
  const isOpen = choice ?? runsNodes(view)
  useLayoutEffect(() => {
    if (selected !== '') choose(true)
  }, [selected])
  const onToggle = (isOpenNow: boolean): void => {
    // The browser also fires the event when a render changes `open`.
    if (isOpenNow === isOpen) return
    choose(isOpenNow)
    if (!isOpenNow && selected !== '') location.hash = 'overview'
  }
  const problems = Map.groupBy(view.nodes.flatMap(workerProblemsOf), problem => problem)
  return (
    <details class="fold" open={isOpen} onToggle={({ currentTarget }) => onToggle(currentTarget.open)}>
      <summary>
        <h2>Queue workers</h2>
        {[...problems].map(([problem, { length }]) => (
          <span key={problem} class="chip sick">
            {number(length)} {problem}
          </span>
        ))}
        <span class="note">{leaderOf(view, 'the queues') ?? 'no node leads the queues'}</span>
      </summary>
      {isOpen && children}
    </details>
  )
}
