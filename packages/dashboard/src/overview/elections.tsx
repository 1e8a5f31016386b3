import type { ClusterView, Election } from '@conclave/gateway'
import type { JSX } from 'preact'
import { duration, number, shortTime } from '../frame/format.ts'
import { candidateName, electionName, useNames } from '../live/names.ts'

/** The elections among the user's programs. */
export function Elections({ view: { elections = [] } }: { readonly view: ClusterView }): JSX.Element | null {
  if (elections.length === 0) return null
  return (
    <section class="election-table" aria-labelledby="h-elections">
      <div class="section-head">
        <h2 id="h-elections">Elections</h2>
        <span class="note">among your programs</span>
      </div>
      <table>
        <thead>
          <tr>
            <th>Election</th>
            <th>Leader</th>
            <th>Since</th>
            <th class="wide">Next</th>
            <th class="wide right">Candidates</th>
            <th class="wide right">Last failover</th>
          </tr>
        </thead>
        <tbody>
          {elections.map(election => (
            <Row key={election.path} {...election} />
          ))}
        </tbody>
      </table>
    </section>
  )
}

function Row({ path, leader, sinceMs, next, candidates, terms }: Election): JSX.Element {
  const names = useNames()
  const tookOverInMs = terms.at(-1)?.tookOverInMs ?? null
  return (
    <tr>
      <td class="text mono">{electionName(path)}</td>
      <td class="text">{leader === null ? <b>no leader</b> : candidateName(leader, names)}</td>
      <td>{sinceMs === null ? '–' : shortTime(sinceMs)}</td>
      <td class="text wide">{next === null ? '–' : candidateName(next, names)}</td>
      <td class="wide right">{number(candidates)}</td>
      <td class="wide right">{tookOverInMs === null ? '–' : duration(tookOverInMs)}</td>
    </tr>
  )
}
