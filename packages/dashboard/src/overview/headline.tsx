import type { ClusterView, Figures } from '@conclave/gateway'
import type { JSX } from 'preact'
import { addressOf } from '../frame/address.ts'
import { count, duration, number } from '../frame/format.ts'
import { inOffice, outageOf } from '../live/cluster-state.ts'
import { namesOf } from '../live/names.ts'
import { alarmOf } from './program-headline.ts'
import { ownPrograms } from './programs.tsx'
import { readinessOf, serviceHeadlineOf } from './service-headline.ts'

export interface HeadlineProps {
  readonly view: ClusterView
  readonly figures: Figures | undefined
  readonly isLost: boolean
}

/** The state of the cluster in one sentence, and in the next line what it does. */
export function Headline({ view, figures, isLost }: HeadlineProps): JSX.Element {
  const { title, more } = isLost ? describeLast(view) : describe(view, figures)
  return (
    <div aria-live="polite">
      <h1>{title}</h1>
      <p class="more">{more}</p>
    </div>
  )
}

interface Sentences {
  readonly title: JSX.Element | string
  readonly more: JSX.Element | string
}

function describe(view: ClusterView, figures: Figures | undefined): Sentences {
  const { nodes, troubles = [] } = view
  const outage = outageOf(view)
  if (outage !== undefined) {
    const title =
      outage.kind === 'quorumLost'
        ? 'The cluster waits for its servers'
        : 'The state of the cluster is unknown'
    return { title, more: 'The figures below may be out of date.' }
  }
  const programs = ownPrograms(view)
  const alarm = alarmOf(view)
  if (alarm !== undefined) {
    const counted = programs.length > 0 ? programs : (view.programs ?? [])
    return { title: alarm, more: counted.length > 0 ? readinessOf(counted) : '' }
  }
  const service = serviceHeadlineOf(view)
  if (service !== undefined) {
    const { title, address, more } = service
    return {
      title:
        address === undefined ? (
          title
        ) : (
          <>
            {title} at <a href={address}>{address}</a>
          </>
        ),
      more: (
        <>
          {more}{' '}
          <span class="work">
            {workOf(view, figures)} <Jobs view={view} />
          </span>
        </>
      ),
    }
  }
  return {
    title: leaderOf(view) ?? 'The cluster waits for a leader',
    more:
      inOffice(nodes) === undefined ? (
        <Jobs view={view} />
      ) : (
        <>
          {queuesOf(view, figures)} <Jobs view={view} />{' '}
          {newsOf(view) ?? (troubles.length === 0 && 'All nodes are healthy.')}
        </>
      ),
  }
}

/** Describes the cluster's own leader. A leader that serves queues is one of the workers, as in `status`. */
export function leaderOf(view: ClusterView, duty: string = ''): string | undefined {
  const { nodes } = view
  const leader = inOffice(nodes)
  if (leader === undefined) return undefined
  const name = namesOf(view).full(leader.id)
  const works = (leader.queues?.length ?? 0) > 0
  const others = nodes.filter(
    ({ id, state, absence }) => id !== leader.id && state === 'up' && absence === undefined,
  ).length
  const hosts = new Set(nodes.filter(({ state }) => state !== 'dead').map(({ host }) => host)).size
  const verb = leader.isStandIn === true ? 'stands in, and leads' : 'leads'
  const workers = count(others + (works ? 1 : 0), 'worker')
  if (duty !== '') return `${name} ${verb} ${duty}, with ${workers}`
  return others === 0 && works
    ? `${name} leads and works alone`
    : `${name} ${verb} ${workers} on ${count(hosts, 'host')}`
}

/** What follows the sentences about a service. A service without tasks needs no word about them. */
function workOf(view: ClusterView, figures: Figures | undefined): string {
  const hasQueues = (figures?.queues?.count ?? 0) > 0
  if (view.nodes.length === 0) return hasQueues ? 'No worker runs, so tasks wait.' : ''
  if (inOffice(view.nodes) === undefined) return 'The queues wait for a leader.'
  return hasQueues ? (queuesOf(view, figures) ?? '') : ''
}

/** Events that are no trouble: nodes that leave, and a failover of the last minute. */
function newsOf({ atMs, nodes, failover }: ClusterView): string | undefined {
  const leaving = nodes.filter(({ state }) => state === 'leaving')
  if (leaving.length === 1) return `${leaving[0]!.id} finishes its tasks and leaves.`
  if (leaving.length > 1) return `${count(leaving.length, 'node')} finish their tasks and leave.`
  const takeover = failover?.steps.find(({ kind }) => kind === 'tookOver')
  if (failover === null || takeover === undefined || atMs - failover.atMs > 60_000) return undefined
  return `Failover took ${duration(takeover.afterMs)}. No tasks were lost.`
}

function queuesOf({ jobs }: ClusterView, figures: Figures | undefined): string | undefined {
  const queues = figures?.queues
  if (queues === undefined) return undefined
  if (queues.count === 0) return jobs.length === 0 ? 'There are no tasks.' : undefined
  return `${count(queues.running, 'task')} running and ${number(queues.waiting)} waiting in ${count(queues.count, 'queue')}.`
}

function Jobs({ view }: { readonly view: ClusterView }): JSX.Element | null {
  if (view.jobs.length === 0) return null
  const running = view.jobs.filter(({ phase }) => phase === 'running' || phase === 'waiting')
  if (running.length === 0) return <>No jobs are running.</>
  return (
    <>
      {running.slice(0, 3).map(({ id, task, taskCount, recorded, stalled }, i) => (
        <>
          {i > 0 && ', '}
          <a href={addressOf('jobs', id)}>{task}</a> {i === 0 && 'is '}
          {Math.floor((100 * recorded) / Math.max(1, taskCount))} %{i === 0 && ' done'}
          {stalled !== undefined && ' (no node can run it)'}
        </>
      ))}
      .
    </>
  )
}

function describeLast(view: ClusterView): Sentences {
  const { nodes, atMs } = view
  const leader = nodes.find(({ role }) => role === 'leader')
  const time = new Date(atMs).toLocaleTimeString('en-GB')
  return {
    title:
      leader === undefined
        ? 'There was no leader'
        : `${namesOf(view).full(leader.id)} led ${count(nodes.length - 1, 'worker')}`,
    more: `Last update: ${time}. The cluster keeps running without the dashboard.`,
  }
}
