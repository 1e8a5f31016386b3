import type { ClusterView, Figures } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { AbsenceText, DeclareDead } from '../frame/absence.tsx'
import { count, duration, number, ordinal } from '../frame/format.ts'
import { useConfirmation } from '../frame/use-confirmation.tsx'
import { namesOf } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { offers } from './controls.tsx'
import { beforeStoppingReplica } from './stop-questions.ts'

export interface NodeCardProps {
  readonly nodeId: string
  readonly view: ClusterView
  readonly figures: Figures | undefined
  readonly onClose: () => void
}

/** What people can do to a node of this machine. */
const ACTIONS = [
  { name: 'Kill', action: 'kill' },
  { name: 'Freeze', action: 'freeze' },
  { name: 'Isolate', action: 'isolate' },
  { name: 'Restart', action: 'restart' },
] as const

/** The details of one node. */
export function NodeCard({ nodeId, view, figures, onClose }: NodeCardProps): JSX.Element | null {
  const card = useRef<HTMLDivElement>(null)
  // The card takes the focus, and not its first button: pressing Enter twice must do no harm.
  useLayoutEffect(() => {
    card.current?.focus({ preventScroll: true })
    card.current?.scrollIntoView({ block: 'nearest' })
  }, [nodeId])
  const { isBusy, failure, act } = useAction()
  const { ask, dialog } = useConfirmation()
  const node = view.nodes.find(({ id }) => id === nodeId)
  if (node === undefined) return null
  const names = namesOf(view)
  const replica = names.find(nodeId)
  const own = figures?.nodes[nodeId]
  const isLeader = node.role === 'leader'
  const before = view.nodes.find(({ place }) => place !== null && place + 1 === node.place)
  const facts: [string, string][] = [
    isLeader
      ? ['Fencing token', hex(node.fencingToken)]
      : ['Watches', before === undefined ? 'nobody' : names.full(before.id)],
    ['Code', node.codeVersion ?? '–'],
    [
      'Slots',
      `${number(node.slots)}${node.threads === undefined ? '' : ` in ${count(node.threads, 'thread')}`}`,
    ],
    ...(node.queues ?? []).map(({ queue, slots, state }): [string, string] => [
      `Queue ${queue}`,
      `${count(slots, 'slot')}${state === 'working' ? '' : `, ${state}`}`,
    ]),
    ['Labels', node.labels.join(', ') || 'none'],
    ['Tasks ended', own === undefined ? '–' : number(own.endedTasks)],
    ['Failed attempts', own === undefined ? '–' : number(own.failedTasks)],
    ['Memory', own === undefined ? '–' : `${number(own.memoryBytes / 2 ** 20)} MB`],
    ['Processor', own === undefined ? '–' : `${Math.round(own.cpu * 100)} % of a core`],
    ['Uptime', node.startedAtMs === null ? '–' : duration(view.atMs - node.startedAtMs)],
    ['Process', String(node.pid)],
  ]
  if (replica !== undefined) facts.push(['ID', nodeId])
  const role = isLeader
    ? 'leads the queues'
    : node.absence !== undefined
      ? 'absent'
      : node.place === null
        ? node.state
        : `${ordinal(node.place)} in line`
  return (
    <div
      ref={card}
      class="card"
      role="dialog"
      aria-label={names.full(nodeId)}
      tabIndex={-1}
      onKeyDown={({ key }) => key === 'Escape' && dialog === null && onClose()}
    >
      <h2>{names.full(nodeId)}</h2>
      <p class="note">
        {role}
        {replica === undefined && `, on ${node.host}`}
      </p>
      <dl class="facts">
        {facts.map(([name, value]) => (
          <>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </>
        ))}
      </dl>
      {node.absence !== undefined && (
        <p class="failure">
          <AbsenceText absence={node.absence} />
        </p>
      )}
      {node.loadError !== undefined && <p class="failure">Fewer slots: {node.loadError}</p>}
      {node.healthProblem !== undefined && (
        <p class="failure">It gets no tasks, because a health check fails: {node.healthProblem}</p>
      )}
      {failure !== undefined && <p class="note">{failure}</p>}
      <div class="btns">
        {view.hasControls &&
          ACTIONS.filter(({ action }) => offers(view, action)).map(({ name, action }) => (
            <button
              key={action}
              class={action === 'kill' ? 'btn kill' : 'btn'}
              disabled={isBusy || node.state !== 'up'}
              onClick={() =>
                ask(beforeStoppingReplica(name, nodeId, view), () =>
                  act('POST', url`/nodes/${nodeId}/${action}`),
                )
              }
            >
              {name}
            </button>
          ))}
        <button
          class="btn writes"
          disabled={isBusy || node.state !== 'up'}
          title="Give it no more work"
          onClick={() =>
            ask(beforeStoppingReplica('Drain', nodeId, view), () => act('PUT', url`/fleet/drained/${nodeId}`))
          }
        >
          Drain
        </button>
        {node.absence !== undefined && <DeclareDead absence={node.absence} />}
        <button class="btn plain" onClick={onClose}>
          Close
        </button>
      </div>
      {dialog}
    </div>
  )
}

function hex(token: string | null): string {
  return token === null ? '–' : `0x${BigInt(token).toString(16)}`
}
