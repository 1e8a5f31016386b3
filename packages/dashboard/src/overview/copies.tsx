import type { ClusterView, Fleet } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Failure } from '../frame/failure.tsx'
import { number } from '../frame/format.ts'
import { useConfirmation } from '../frame/use-confirmation.tsx'
import { namesOf } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { beforeStoppingReplica, type ReplicaVerb } from './stop-questions.ts'

interface CopiesProps {
  readonly fleet: Fleet
  readonly view: ClusterView
  readonly onWritten: () => void
}

/** The copies of a user's own program. */
export function Copies({ fleet, view, onWritten }: CopiesProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const { ask, dialog } = useConfirmation()
  const names = namesOf(view)
  const rows = fleet.agents.flatMap(({ host, runsService, copies = [] }) =>
    runsService === true ? copies.map(copy => ({ ...copy, host })) : [],
  )
  const button = (verb: ReplicaVerb, name: string, action: () => void): JSX.Element => (
    <button
      class="btn small"
      disabled={isBusy}
      aria-label={`${verb} ${names.full(name)}`}
      onClick={() => ask(beforeStoppingReplica(verb, name, view), action)}
    >
      {verb}
    </button>
  )
  return (
    <section aria-labelledby="h-copies">
      <div class="section-head">
        <h2 id="h-copies">Replicas</h2>
        <span class="note">
          {number(rows.filter(({ condition }) => condition === 'up').length)} of {number(rows.length)} are
          ready
        </span>
      </div>
      <table>
        <thead>
          <tr>
            <th>Replica</th>
            <th>State</th>
            <th class="right">Port</th>
            <th class="right">Restarts</th>
            <td class="writes" />
          </tr>
        </thead>
        <tbody>
          {rows.map(({ name, host, state, condition = state, problem, pid, port, restarts }) => (
            <tr key={`${name} ${pid}`}>
              <td title={name}>{names.find(name)?.name ?? `${name} on ${host}`}</td>
              <td>{problem === undefined ? condition : `${condition}: ${problem}`}</td>
              <td class="right mono">{port}</td>
              <td class="right">{number(restarts)}</td>
              <td class="right writes">
                {state === 'up' &&
                  button('Drain', name, () =>
                    act('PUT', url`/fleet/drained/${name}`, { onDone: onWritten }),
                  )}{' '}
                {state === 'up' &&
                  view.hasControls &&
                  button('Kill', name, () => act('POST', url`/nodes/${name}/kill`, { onDone: onWritten }))}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      <Failure reason={failure} />
      {dialog}
    </section>
  )
}
