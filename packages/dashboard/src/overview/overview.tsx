import type { JSX } from 'preact'
import { addressOf } from '../frame/address.ts'
import type { LiveState } from '../live/live-cluster.ts'
import { namesOf } from '../live/names.ts'
import { hasWatches } from '../picture/layout.ts'
import { Picture } from '../picture/picture.tsx'
import { WorkersByNode } from '../queues/workers.tsx'
import { AbsentWorkers } from './absent-workers.tsx'
import { Controls } from './controls.tsx'
import { Elections } from './elections.tsx'
import { FailoverSteps } from './failover-steps.tsx'
import { Fleet } from './fleet.tsx'
import { Headline } from './headline.tsx'
import { Hubs } from './hubs.tsx'
import { Connecting, Sentence } from './no-cluster.tsx'
import { NodeCard } from './node-card.tsx'
import { Numbers } from './numbers.tsx'
import { alarmOf } from './program-headline.ts'
import { Programs } from './programs.tsx'
import { QueueTable } from './queue-table.tsx'
import { serviceHeadlineOf } from './service-headline.ts'
import { Stopwatch, useStopwatch } from './stopwatch.tsx'
import { Store } from './store.tsx'
import { Timeline } from './timeline.tsx'
import { Troubles } from './troubles.tsx'

export interface OverviewProps {
  readonly state: LiveState
  /** The id of the node whose details are open, or an empty string. */
  readonly selected: string
}

/** The first view: what is wrong, what the queues and the nodes do, and what has happened. */
export function Overview({ state, selected }: OverviewProps): JSX.Element {
  const { connection, view, figures, history } = state
  const withoutLeaderMs = useStopwatch(view?.failover ?? null)
  if (view === undefined) return <Connecting />
  // Without the gateway, nobody knows whether a trouble lasts.
  const troubles = connection === 'live' ? (view.troubles ?? []) : []
  const absent = connection === 'live' && <AbsentWorkers view={view} />
  const hasService = serviceHeadlineOf(view) !== undefined
  const names = namesOf(view)
  const hasAlarm = alarmOf({ troubles }) !== undefined
  const headline = <Headline view={view} figures={figures} isLost={connection === 'lost'} />
  if (view.nodes.length === 0 && (hasService || hasAlarm)) {
    return (
      <>
        <div class="head">{headline}</div>
        <Troubles troubles={troubles} />
        {absent}
        <Programs view={view} />
        <QueueTable figures={figures} hasNodes={false} />
        <Elections view={view} />
        <Timeline view={view} />
        <Fleet view={view} />
        <Hubs view={view} />
      </>
    )
  }
  const electionsWithoutNodes = (view.elections?.length ?? 0) > 0 && (
    <>
      <Elections view={view} />
      <Timeline view={view} />
    </>
  )
  if (view.nodes.length === 0 && (figures?.queues?.count ?? 0) > 0) {
    return (
      <>
        <div class="head">
          <div>
            <h1>No worker runs</h1>
            <p class="more">
              The tasks wait until a process calls <code>queue.work</code>, or a node starts.
            </p>
          </div>
        </div>
        <Troubles troubles={troubles} />
        {absent}
        <QueueTable figures={figures} hasNodes={false} />
        {electionsWithoutNodes}
        <Fleet view={view} />
        <Hubs view={view} />
      </>
    )
  }
  if (view.nodes.length === 0) {
    return (
      <>
        <Troubles troubles={troubles} />
        {absent}
        <Fleet
          view={view}
          withoutService={
            <Sentence
              title="No nodes yet"
              more={
                <>
                  Start 4 nodes on this machine: <code class="box">npx conclave up</code>
                </>
              }
            />
          }
        />
        {electionsWithoutNodes}
        <Hubs view={view} />
      </>
    )
  }
  const leader = view.nodes.find(({ place }) => place === 1)
  const next = view.nodes.find(({ isSuccessor }) => isSuccessor === true)
  const close = (): void => {
    location.hash = 'overview'
    document.querySelector<SVGElement>(`[data-node="${CSS.escape(selected)}"]`)?.focus()
  }
  return (
    <>
      <div class="head">
        {headline}
        {connection === 'live' && <Controls view={view} />}
      </div>
      <Troubles troubles={troubles} />
      {absent}
      <Programs view={view} />
      <QueueTable figures={figures} hasNodes />
      <Elections view={view} />
      {hasService && (
        <div class="section-head">
          <h2>Queue workers</h2>
          <span class="note">their leader distributes the tasks of queues and jobs</span>
        </div>
      )}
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
      <WorkersByNode view={view} />
      <div class="below">
        <Timeline view={view} />
        <FailoverSteps view={view} />
      </div>
      <Fleet view={view} />
      <Hubs view={view} />
      <Store view={view} />
    </>
  )
}
