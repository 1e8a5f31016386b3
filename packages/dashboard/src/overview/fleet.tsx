import type { ClusterView, Fleet as FleetState, Partition } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Failure } from '../frame/failure.tsx'
import { count, number } from '../frame/format.ts'
import { useConfirmation } from '../frame/use-confirmation.tsx'
import { namesOf, useNames } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { useRead } from '../live/use-read.ts'
import { RotateSecret } from './rotate-secret.tsx'
import { beforeDrainingHost } from './stop-questions.ts'
import { Target } from './target.tsx'

export interface FleetReading {
  readonly fleet: FleetState | undefined
  readonly partitions: readonly Partition[]
  /** Reads both again. */
  readonly onWritten: () => void
}

export function useFleet(view: ClusterView): FleetReading {
  const [revision, setRevision] = useState(0)
  // Read again after each change of a replica, so that the tables never contradict the headline.
  const replicas = view.programs?.flatMap(({ copies }) =>
    copies.map(({ name, condition }) => [name, condition]),
  )
  const live = {
    everyMs: view.nodes.length === 0 ? 1_000 : 5_000,
    revision: JSON.stringify([revision, replicas]),
  }
  const { result: fleet } = useRead<FleetState>('/fleet', live)
  const { result: partitions = [] } = useRead<readonly Partition[]>('/partitions', live)
  return { fleet, partitions, onWritten: () => setRevision(last => last + 1) }
}

/** How many nodes the agents keep alive, on which hosts, and who owns the partitions. */
export function Fleet({
  view,
  fleet,
  partitions,
  onWritten,
}: FleetReading & { readonly view: ClusterView }): JSX.Element | null {
  if (fleet === undefined) return null
  const { agents, drained } = fleet
  const hasService = agents.some(({ runsService }) => runsService)
  return (
    <div class="below">
      <section aria-labelledby="h-agents">
        <div class="section-head">
          <h2 id="h-agents">Agents</h2>
          <span class="note">they replace {hasService ? 'replicas' : 'nodes'} that die</span>
        </div>
        {agents.length === 0 ? (
          <p class="note">
            No agent runs. <code>conclave up</code> starts nodes with an agent.
          </p>
        ) : (
          <Agents fleet={fleet} onWritten={onWritten} />
        )}
        {drained.map(each => (
          <Drained key={each.name} {...each} agents={agents} onWritten={onWritten} />
        ))}
        <RotateSecret />
      </section>
      {partitions.length > 0 && <Partitions partitions={partitions} view={view} />}
    </div>
  )
}

interface FleetProps {
  readonly fleet: FleetState
  readonly onWritten: () => void
}

function Agents({ fleet, onWritten }: FleetProps): JSX.Element {
  const { agents, drained } = fleet
  const unnamed = agents.filter(({ program }) => program === undefined)
  const { ask, dialog } = useConfirmation()
  return (
    <>
      {dialog}
      <table>
        <thead>
          <tr>
            <th>Host</th>
            <th class="wide">Process</th>
            <th class="right wide">Processors</th>
            <th class="right">{agents.some(({ runsService }) => runsService) ? 'Replicas' : 'Nodes'}</th>
            <td class="writes" />
          </tr>
        </thead>
        <tbody>
          {agents.map(agent => (
            <tr key={agent.agentId}>
              <td class="text">
                {agent.host}
                {agent.program !== undefined && ` (${agent.program})`}
              </td>
              <td class="mono wide">{agent.pid}</td>
              <td class="right wide">{number(agent.capacity)}</td>
              <td class="right">{number(agent.nodes.length)}</td>
              <td class="right writes">
                {!drained.some(({ name }) => name === agent.host) && (
                  <DrainHost
                    host={agent.host}
                    confirm={drain => ask(beforeDrainingHost(agent.host, fleet), drain)}
                    onWritten={onWritten}
                  />
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {(unnamed.length > 0 || fleet.target !== null) && (
        <Target
          key={JSON.stringify(fleet.target)}
          path="/fleet/target"
          noun={unnamed.some(({ runsService }) => runsService) ? 'replicas' : 'nodes'}
          program={null}
          target={fleet.target}
          present={unnamed.reduce((sum, { nodes }) => sum + nodes.length, 0)}
          onWritten={onWritten}
        />
      )}
    </>
  )
}

interface DrainHostProps {
  readonly host: string
  readonly confirm: (drain: () => void) => void
  readonly onWritten: () => void
}

function DrainHost({ host, confirm, onWritten }: DrainHostProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  return (
    <>
      <button
        class="btn small"
        disabled={isBusy}
        aria-label={`Drain host ${host}`}
        title="Stop all programs on this host"
        onClick={() => confirm(() => act('PUT', url`/fleet/drained/${host}`, { onDone: onWritten }))}
      >
        Drain host
      </button>
      <Failure reason={failure} />
    </>
  )
}

interface DrainedProps {
  readonly name: string
  readonly isEmpty: boolean
  readonly agents: FleetState['agents']
  readonly onWritten: () => void
}

function Drained({ name, isEmpty, agents, onWritten }: DrainedProps): JSX.Element {
  const { full } = useNames()
  // An exited replica keeps its ID here, because its replacement has the same name and is not drained.
  const label = agents.some(({ copies }) => copies?.some(copy => copy.name === name)) ? full(name) : name
  const { isBusy, failure, act } = useAction()
  return (
    <p class="drained">
      <b>{label}</b> gets no work{isEmpty ? '.' : ', and finishes its tasks.'}{' '}
      <button
        class="btn small writes"
        disabled={isBusy}
        aria-label={`Let ${label} work again`}
        onClick={() => act('DELETE', url`/fleet/drained/${name}`, { onDone: onWritten })}
      >
        Let it work again
      </button>
      <Failure reason={failure} />
    </p>
  )
}

interface PartitionsProps {
  readonly partitions: readonly Partition[]
  readonly view: ClusterView
}

/** How many partitions each node owns. */
function Partitions({ partitions, view }: PartitionsProps): JSX.Element {
  const owners = [...Map.groupBy(partitions, ({ nodeId }) => nodeId)]
  return (
    <section aria-labelledby="h-partitions">
      <div class="section-head">
        <h2 id="h-partitions">Partitions</h2>
        <span class="note">{count(partitions.length, 'partition')}, each on one node</span>
      </div>
      <table>
        <thead>
          <tr>
            <th>Node</th>
            <th>Partitions</th>
          </tr>
        </thead>
        <tbody>
          {owners.map(([nodeId, owned]) => (
            <tr key={nodeId}>
              <td class="mono">
                {namesOf(view).full(nodeId)}
                {!view.nodes.some(({ id }) => id === nodeId) && ' (gone)'}
              </td>
              <td>{owned.map(({ partition }) => partition).join(', ')}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}
