import type { ClusterView, Fleet as FleetState, Partition } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Failure } from '../frame/failure.tsx'
import { count, number } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { useRead } from '../live/use-read.ts'
import { Copies } from './copies.tsx'
import { RotateSecret } from './rotate-secret.tsx'

interface FleetSectionProps {
  readonly view: ClusterView
  /** Shown instead, unless an agent runs a service. */
  readonly withoutService?: JSX.Element
}

/** How many nodes the agents keep alive, on which hosts, and who owns the partitions. */
export function Fleet({ view, withoutService }: FleetSectionProps): JSX.Element | null {
  const [revision, setRevision] = useState(0)
  const live = { everyMs: view.nodes.length === 0 ? 1_000 : 5_000, revision: String(revision) }
  const { result: fleet } = useRead<FleetState>('/fleet', live)
  const { result: partitions = [] } = useRead<readonly Partition[]>('/partitions', live)
  const hasService = fleet?.agents.some(({ runsService }) => runsService) === true
  if (withoutService !== undefined && !hasService) return withoutService
  if (fleet === undefined) return null
  const { agents, drained } = fleet
  const onWritten = (): void => setRevision(last => last + 1)
  return (
    <div class="below">
      {hasService && <Copies fleet={fleet} hasControls={view.hasControls} onWritten={onWritten} />}
      <section aria-labelledby="h-agents">
        <div class="section-head">
          <h2 id="h-agents">Agents</h2>
          <span class="note">they replace nodes that die</span>
        </div>
        {agents.length === 0 ? (
          <p class="note">
            No agent runs. <code>conclave up</code> starts nodes with an agent.
          </p>
        ) : (
          <Agents fleet={fleet} onWritten={onWritten} />
        )}
        {drained.map(each => (
          <Drained key={each.name} {...each} onWritten={onWritten} />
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
  return (
    <>
      {' '}
      <table>
        <thead>
          <tr>
            <th>Host</th>
            <th>Process</th>
            <th class="right">Processors</th>
            <th class="right">Nodes</th>
            <td class="writes" />
          </tr>
        </thead>
        <tbody>
          {agents.map(agent => (
            <tr key={agent.agentId}>
              <td>{agent.host}</td>
              <td class="mono">{agent.pid}</td>
              <td class="right">{number(agent.capacity)}</td>
              <td class="right">{number(agent.nodes.length)}</td>
              <td class="right writes">
                {!drained.some(({ name }) => name === agent.host) && (
                  <DrainHost host={agent.host} onWritten={onWritten} />
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <Target key={JSON.stringify(fleet.target)} fleet={fleet} onWritten={onWritten} />
    </>
  )
}

function DrainHost({
  host,
  onWritten,
}: {
  readonly host: string
  readonly onWritten: () => void
}): JSX.Element {
  const { isBusy, failure, act } = useAction()
  return (
    <>
      <button
        class="btn small"
        disabled={isBusy}
        aria-label={`Drain host ${host}`}
        title="Give the nodes of this host no more work"
        onClick={() => act('PUT', url`/fleet/drained/${host}`, { onDone: onWritten })}
      >
        Drain host
      </button>
      <Failure reason={failure} />
    </>
  )
}

/** Sets how many nodes all agents together keep alive. */
function Target({ fleet: { target, agents }, onWritten }: FleetProps): JSX.Element {
  const present = agents.reduce((sum, { nodes }) => sum + nodes.length, 0)
  const [min, setMin] = useState(target?.min ?? present)
  const [max, setMax] = useState(target?.max ?? present)
  const { isBusy, failure, act } = useAction()
  const field = (name: string, value: number, set: (value: number) => void): JSX.Element => (
    <input
      class="field"
      type="number"
      min={0}
      max={10_000}
      aria-label={name}
      value={value}
      onInput={({ currentTarget }) => set(currentTarget.valueAsNumber)}
    />
  )
  return (
    <form
      class="writes target"
      onSubmit={event => {
        event.preventDefault()
        act('PUT', '/fleet/target', { body: { min, max }, onDone: onWritten })
      }}
    >
      Keep {field('Fewest nodes', min, setMin)} to {field('Most nodes', max, setMax)} nodes{' '}
      <button class="btn small" disabled={isBusy}>
        Scale
      </button>
      {target !== null && (
        <button
          type="button"
          class="btn small"
          disabled={isBusy}
          onClick={() => act('DELETE', '/fleet/target', { onDone: onWritten })}
        >
          Let each agent decide
        </button>
      )}
      <Failure reason={failure} />
    </form>
  )
}

interface DrainedProps {
  readonly name: string
  readonly isEmpty: boolean
  readonly onWritten: () => void
}

function Drained({ name, isEmpty, onWritten }: DrainedProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  return (
    <p class="drained">
      <b>{name}</b> gets no work{isEmpty ? '.' : ', and finishes its tasks.'}{' '}
      <button
        class="btn small writes"
        disabled={isBusy}
        aria-label={`Let ${name} work again`}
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
              <td class="mono">{view.nodes.some(({ id }) => id === nodeId) ? nodeId : `${nodeId} (gone)`}</td>
              <td>{owned.map(({ partition }) => partition).join(', ')}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}
