import type { ServerSession, ServerSessions } from '@conclave/gateway'
import type { JSX } from 'preact'
import { count, duration, number } from '../frame/format.ts'
import { useParameter } from '../frame/use-parameters.ts'
import { orDash } from './figures.ts'

interface SessionTableProps extends ServerSessions {
  readonly hasManyServers: boolean
}

/** The sessions, and the znodes of the selected one. */
export function SessionTable({ total, sessions, refused, hasManyServers }: SessionTableProps): JSX.Element {
  const [selected, select] = useParameter('session')
  const session = sessions.find(({ id }) => id === selected)
  return (
    <div class="two sub wide-left">
      <section>
        <div class="section-head">
          <h2>{total === 0 && refused.length > 0 ? 'Sessions' : count(total, 'session')}</h2>
          <span class="note">
            {total > sessions.length
              ? `the first ${number(sessions.length)}`
              : 'When a session ends, its ephemeral znodes are deleted.'}
          </span>
        </div>
        {refused.map(({ server, words }) => (
          <p class="note search" key={server}>
            {server} does not answer {words.join(', ')}, so this list is incomplete. Allow this with
            4lw.commands.whitelist in zoo.cfg. A hub answers only to an operator's URL.
          </p>
        ))}
        {sessions.length > 0 && (
          <table>
            <thead>
              <tr>
                <th>Session</th>
                <th>Who</th>
                {hasManyServers && <th class="wide">Server</th>}
                <th class="right">Ephemerals</th>
                <th class="right">Watches</th>
                <th class="right wide">Timeout</th>
              </tr>
            </thead>
            <tbody>
              {sessions.map(each => (
                <tr key={each.id}>
                  <td>
                    <button
                      class="pick mono"
                      aria-pressed={each === session}
                      onClick={() => select(each === session ? undefined : each.id)}
                    >
                      {each.id}
                    </button>
                  </td>
                  <td class="name">{whoHas(each)}</td>
                  {hasManyServers && <td class="wide">{each.server ?? 'disconnected'}</td>}
                  <td class="right">{orDash(each.ephemerals, number)}</td>
                  <td class="right">{orDash(each.watches, number)}</td>
                  <td class="right wide">{orDash(each.timeoutMs, duration)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </section>
      <section>
        {session === undefined ? (
          sessions.length > 0 && <p class="note">Select a session to see its znodes and watches.</p>
        ) : (
          <>
            <Paths title="Ephemeral znodes" total={session.ephemerals} paths={session.ephemeralPaths} />
            <Paths title="Watches" total={session.watches} paths={session.watchedPaths} />
          </>
        )}
      </section>
    </div>
  )
}

/** An unnamed session is best identified by an ephemeral znode: other software registers its processes that way. */
function whoHas({ name, client, ephemeralPaths }: ServerSession): string {
  const [first] = ephemeralPaths
  return name ?? first ?? (client === null || client.endsWith(':0') ? 'a client on this machine' : client)
}

interface PathsProps {
  readonly title: string
  readonly total: number | null
  readonly paths: readonly string[]
}

function Paths({ title, total, paths }: PathsProps): JSX.Element {
  return (
    <div class="paths">
      <div class="section-head">
        <h3>{title}</h3>
        <span class="note">{total === null ? 'not told by the server' : number(total)}</span>
      </div>
      {paths.map(path => (
        <div class="mono" key={path}>
          {path}
        </div>
      ))}
      {total !== null && total > paths.length && <p class="note">{number(total - paths.length)} more</p>}
    </div>
  )
}
