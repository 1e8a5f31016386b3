import type { ClusterView } from '@conclave/gateway'
import type { JSX } from 'preact'
import type { LiveState } from '../live/live-cluster.ts'
import { AbsentWorkers } from './absent-workers.tsx'
import { Controls } from './controls.tsx'
import { Elections } from './elections.tsx'
import { FailoverSteps } from './failover-steps.tsx'
import { Fleet, useFleet } from './fleet.tsx'
import { Headline } from './headline.tsx'
import { Hubs } from './hubs.tsx'
import { Connecting, Sentence } from './no-cluster.tsx'
import { alarmOf } from './program-headline.ts'
import { Programs } from './programs.tsx'
import { QueueTable } from './queue-table.tsx'
import { QueueWorkers, WorkersFold } from './queue-workers.tsx'
import { serviceHeadlineOf } from './service-headline.ts'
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
  const { view } = state
  return view === undefined ? <Connecting /> : <Cluster state={state} selected={selected} view={view} />
}

function Cluster({ state, selected, view }: OverviewProps & { readonly view: ClusterView }): JSX.Element {
  const { connection, figures, history } = state
  const fleet = useFleet(view)
  // Without the gateway, nobody knows whether a trouble lasts.
  const troubles = connection === 'live' ? (view.troubles ?? []) : []
  const absent = connection === 'live' && <AbsentWorkers view={view} />
  const hasService = serviceHeadlineOf(view) !== undefined
  const hasNodes = view.nodes.length > 0
  const isEmpty = !hasNodes && !hasService && alarmOf({ troubles }) === undefined
  const electionsWithoutNodes = (view.elections?.length ?? 0) > 0 && (
    <>
      <Elections view={view} />
      <Timeline view={view} />
    </>
  )
  if (isEmpty && (figures?.queues?.count ?? 0) > 0) {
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
        <Fleet view={view} {...fleet} />
        <Hubs view={view} />
      </>
    )
  }
  if (isEmpty) {
    return (
      <>
        <Troubles troubles={troubles} />
        {absent}
        <Sentence
          title="No nodes yet"
          more={
            <>
              Start 4 nodes on this machine: <code class="box">npx conclave up</code>
            </>
          }
        />
        {electionsWithoutNodes}
        <Hubs view={view} />
      </>
    )
  }
  const controls = (target: 'service' | 'nodes'): JSX.Element | false =>
    connection === 'live' && <Controls view={view} target={target} />
  const workers = (
    <QueueWorkers
      view={view}
      figures={figures}
      history={history}
      selected={selected}
      hasService={hasService}
    />
  )
  return (
    <>
      <div class="head">
        <Headline view={view} figures={figures} isLost={connection === 'lost'} />
        {hasService ? controls('service') : hasNodes && controls('nodes')}
      </div>
      <Troubles troubles={troubles} />
      {absent}
      <Programs view={view} {...fleet} />
      <QueueTable figures={figures} hasNodes={hasNodes} />
      <Elections view={view} />
      {hasNodes && !hasService && workers}
      {hasNodes && hasService && (
        <WorkersFold view={view} selected={selected}>
          {controls('nodes')}
          {workers}
          <Store view={view} />
        </WorkersFold>
      )}
      <div class="below">
        <Timeline view={view} />
        {hasNodes && <FailoverSteps view={view} />}
      </div>
      <Fleet view={view} {...fleet} />
      <Hubs view={view} />
      {hasNodes && !hasService && <Store view={view} />}
    </>
  )
}
