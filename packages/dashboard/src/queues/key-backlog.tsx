import type { KeyBacklogDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { AbsenceText } from '../frame/absence.tsx'
import { addressOf } from '../frame/address.ts'
import { Failure } from '../frame/failure.tsx'
import { number, shortTime } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { useLeaderRead } from '../live/use-leader-read.ts'
import { showTaskList, type SectionProps } from './sections.ts'

const MAX_KEYS = 5
/** The leader visits the whole queue for these figures. */
const EVERY_MS = 5_000

/** The keys with the largest backlog. */
export function KeyBacklog({ queue, view }: Pick<SectionProps, 'queue' | 'view'>): JSX.Element | null {
  const path = url`/queues/${queue.name}/keys?limit=${MAX_KEYS}`
  const { result: keys = [], failure } = useLeaderRead<readonly KeyBacklogDetails[]>(path, view, EVERY_MS)
  if (keys.length === 0 && failure === undefined) return null
  const most = Math.max(1, ...keys.map(({ waiting, delayed }) => waiting + delayed))
  return (
    <section class="sub backlog" aria-labelledby="h-keys">
      <div class="section-head">
        <h2 id="h-keys">Keys with the largest backlog{keys[0]?.isEstimate && ' (estimated)'}</h2>
      </div>
      <Failure reason={failure} />
      <table>
        <thead>
          <tr>
            <th>Key</th>
            <td class="wide" />
            <th class="right">Waiting</th>
            <th class="right">Delayed</th>
            <th class="right">Running</th>
            <th class="right wide">Oldest added</th>
          </tr>
        </thead>
        <tbody>
          {keys.map(({ key, waiting, delayed, running, oldestAddedAtMs, absence }) => {
            const state = waiting > 0 ? 'waiting' : delayed > 0 ? 'delayed' : 'running'
            return (
              <tr key={key}>
                <td class="text">
                  <a
                    class="link"
                    href={addressOf('queues', queue.name, { state, key, matchOwnIds: 'false' })}
                    onClick={showTaskList}
                  >
                    {key}
                  </a>
                  {absence !== undefined && (
                    <div>
                      Worker <AbsenceText absence={absence} />
                    </div>
                  )}
                </td>
                <td class="wide">
                  <div class="bar">
                    <i style={{ width: `${(100 * (waiting + delayed)) / most}%` }} />
                  </div>
                </td>
                <td class="right">{number(waiting)}</td>
                <td class="right">{number(delayed)}</td>
                <td class="right">{number(running)}</td>
                <td class="right wide">{shortTime(oldestAddedAtMs)}</td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </section>
  )
}
