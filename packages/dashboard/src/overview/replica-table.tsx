import type { ClusterView } from '@conclave/gateway'
import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import { addressOf } from '../frame/address.ts'
import { Failure } from '../frame/failure.tsx'
import { count, number } from '../frame/format.ts'
import { useConfirmation } from '../frame/use-confirmation.tsx'
import { electionName, namesOf } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { ServedQueues } from '../queues/workers.tsx'
import { workerProblemsOf, type Replica } from './replicas.ts'
import { beforeStoppingReplica, type ReplicaVerb } from './stop-questions.ts'

/** Further replicas appear on request, or if they lead or have a problem. */
const MAX_ROWS = 10

interface Column {
  readonly name: string
  readonly class: string
  /** Returns `false` for an empty cell. The table omits a column that has only empty cells. */
  readonly contentOf: (replica: Replica) => ComponentChildren
}

const COLUMNS: readonly Column[] = [
  { name: 'State', class: 'text', contentOf: replica => <State {...replica} /> },
  {
    name: 'Role',
    class: 'text',
    contentOf: ({ isLeading, leads = [] }) =>
      isLeading && <b class="leads">leads {leads.map(electionName).join(', ')}</b>,
  },
  {
    name: 'Shards',
    class: 'text wide',
    contentOf: ({ shards }) =>
      shards.length > 0 &&
      shards.map(each => number(each.count) + (shards.length > 1 ? ` of ${each.service}` : '')).join(', '),
  },
  {
    name: 'Queues',
    class: 'text wide',
    contentOf({ nodes }) {
      const workers = nodes.filter(({ queues = [] }) => queues.length > 0)
      return workers.length > 0 && workers.map(node => <ServedQueues key={node.id} node={node} />)
    },
  },
  { name: 'Release', class: 'text', contentOf: ({ release }) => release ?? false },
  { name: 'Port', class: 'right wide', contentOf: ({ port }) => port ?? false },
  {
    name: 'Restarts',
    class: 'right wide',
    contentOf: ({ restarts }) => restarts !== undefined && number(restarts),
  },
]

interface ReplicaTableProps {
  readonly replicas: readonly Replica[]
  readonly view: ClusterView
  readonly showsReleases: boolean
  readonly onWritten: () => void
}

/** The replicas of one program. */
export function ReplicaTable({ replicas, view, showsReleases, onWritten }: ReplicaTableProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const { ask, dialog } = useConfirmation()
  const [showsAll, setShowsAll] = useState(false)
  const { full } = namesOf(view)
  const rows = replicas.filter((replica, index) => showsAll || index < MAX_ROWS || isNotable(replica))
  const columns = COLUMNS.filter(
    ({ name, contentOf }) =>
      (showsReleases || name !== 'Release') && replicas.some(replica => contentOf(replica) !== false),
  )
  const button = (verb: ReplicaVerb, name: string, method: 'PUT' | 'POST', path: string): JSX.Element => (
    <button
      class="btn small"
      disabled={isBusy}
      aria-label={`${verb} ${full(name)}`}
      onClick={() =>
        ask(beforeStoppingReplica(verb, name, view), () => act(method, path, { onDone: onWritten }))
      }
    >
      {verb}
    </button>
  )
  const row = (replica: Replica, index: number): JSX.Element => {
    const { name, state, nodes } = replica
    return (
      <tr key={`${name} ${index}`}>
        <td class="text" title={name}>
          {nodes.length === 0 ? (
            <b>{full(name)}</b>
          ) : (
            <a class="link" href={addressOf('overview', nodes[0]!.id)}>
              <b>{full(name)}</b>
            </a>
          )}
        </td>
        {columns.map(column => (
          <td key={column.name} class={column.class} data-column={column.name}>
            {column.contentOf(replica)}
          </td>
        ))}
        <td class="right writes">
          {state === 'up' && button('Drain', name, 'PUT', url`/fleet/drained/${name}`)}{' '}
          {state === 'up' && view.hasControls && button('Kill', name, 'POST', url`/nodes/${name}/kill`)}
        </td>
      </tr>
    )
  }
  return (
    <>
      {replicas.length === 0 ? (
        <p class="note">No replica runs.</p>
      ) : (
        <table class="replicas">
          <thead>
            <tr>
              <th>Replica</th>
              {columns.map(column => (
                <th key={column.name} class={column.class}>
                  {column.name}
                </th>
              ))}
              <td class="writes" />
            </tr>
          </thead>
          <tbody>{rows.map(row)}</tbody>
        </table>
      )}
      {(showsAll || rows.length < replicas.length) && (
        <p class="note">
          <button class="btn small" onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show fewer replicas' : `Show all ${count(replicas.length, 'replica')}`}
          </button>
        </p>
      )}
      <Failure reason={failure} />
      {dialog}
    </>
  )
}

function isNotable(replica: Replica): boolean {
  return replica.isLeading || replica.condition !== 'up' || warningsOf(replica).length > 0
}

function warningsOf({ nodes, state, isDrained }: Replica): string[] {
  if (state !== 'up' || nodes.length === 0) return []
  return [...new Set(nodes.flatMap(workerProblemsOf)), ...(isDrained ? ['drained'] : [])]
}

function State(replica: Replica): JSX.Element {
  const { condition, problem } = replica
  return (
    <>
      <span class="condition" data-condition={condition}>
        {problem === undefined ? condition : `${condition}: ${problem}`}
      </span>
      {warningsOf(replica).map(warning => (
        <>
          {' '}
          <span class="chip sick">worker {warning}</span>
        </>
      ))}
    </>
  )
}
