import type { ClusterView } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Facts } from '../frame/facts.tsx'

type HubsHealth = NonNullable<ClusterView['hubs']>

const STATES: Readonly<Record<HubsHealth['members'][number]['state'], string>> = {
  serving: 'serves',
  unknown: 'has not reported its health yet',
  starting: 'starts',
  away: 'sends its applications away',
  silent: 'does not answer',
}

/** The state of each hub, with all its problems. The list of troubles names only the first. */
export function Hubs({ view: { hubs } }: { readonly view: ClusterView }): JSX.Element | null {
  if (hubs === undefined) return null
  const facts = hubs.members.map(({ name, state, problems }): [string, JSX.Element] => [
    name,
    <>
      {STATES[state] ?? state}
      {problems.map(({ cause, remedy }) => (
        <p key={cause}>
          <b>The cause:</b> {cause}. <b>The remedy:</b> {remedy}.
        </p>
      ))}
    </>,
  ])
  return (
    <div class="below">
      <section aria-labelledby="h-hubs">
        <div class="section-head">
          <h2 id="h-hubs">Hubs</h2>
          <span class="note">{survivalOf(hubs)}</span>
        </div>
        <Facts facts={Object.fromEntries(facts)} />
      </section>
    </div>
  )
}

function survivalOf({ members, survivesLoss }: HubsHealth): string {
  if (survivesLoss === undefined) return 'they use an existing ensemble'
  if (members.length === 1) return 'the cluster stops while this machine is down'
  return `the cluster ${survivesLoss ? 'would' : 'may not'} survive the loss of one more machine`
}
