import type { ClusterView } from '@conclave/gateway'
import type { JSX } from 'preact'
import { DeclareDead, moveOf } from '../frame/absence.tsx'
import { shortTime } from '../frame/format.ts'
import { useNames } from '../live/names.ts'

/** The workers from which the leader does not hear. The picture lacks those that have never reported to this gateway. */
export function AbsentWorkers({
  view: { absentWorkers = [] },
}: {
  readonly view: ClusterView
}): JSX.Element | null {
  const names = useNames()
  if (absentWorkers.length === 0) return null
  return (
    <section class="absent-workers" aria-labelledby="h-absent">
      <div class="section-head">
        <h2 id="h-absent">Absent workers</h2>
      </div>
      <table>
        <thead>
          <tr>
            <th>Node</th>
            <th class="wide">Process</th>
            <th>Absent since</th>
            <th>Its work moves</th>
            <td />
          </tr>
        </thead>
        <tbody>
          {absentWorkers.map(absence => (
            <tr key={absence.workerId}>
              <td class="text mono">{names.full(absence.workerId)}</td>
              <td class="text wide">
                {absence.pid} on {absence.host}
              </td>
              <td>{shortTime(absence.sinceMs)}</td>
              <td class="text">{moveOf(absence)}</td>
              <td class="action">
                <DeclareDead absence={absence} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}
