import type { OpenedSession } from '@conclave/client'
import type { LeftSessions } from '@conclave/supervisor'
import { endSession, type EndSessionContext } from '../../base/death/end-session.ts'
import { ownHostProcess, testify } from '../../base/death/local-witness.ts'
import { credentialsOf, type SharedSession } from '../../base/members/member-process.ts'

/** Closes the sessions of a replica that has exited. Resolves with whether it has closed any. Never rejects. */
export async function endSessions(
  { reported, ofChannel }: LeftSessions,
  agent: EndSessionContext,
): Promise<boolean> {
  const self = ownHostProcess()
  const opened = reported as readonly OpenedSession[]
  // A process may have escaped, for example into a container.
  const dead: (SharedSession & Pick<OpenedSession, 'servers'>)[] = opened.filter(
    ({ process }) => testify(self, process) === 'gone',
  )
  if (ofChannel !== undefined && !dead.some(({ sessionId }) => sessionId === ofChannel.sessionId))
    dead.push(ofChannel)
  const ends = dead.map(session => endSession(credentialsOf(session), contextFor(session.servers, agent)))
  return (await Promise.all(ends)).includes(true)
}

/** A replica may use other servers or credentials than its agent. */
function contextFor(servers: OpenedSession['servers'], agent: EndSessionContext): EndSessionContext {
  if (servers === undefined) return agent
  const { endpoint, connect = { resolve: () => Promise.resolve([endpoint]) }, options } = servers
  return { ...agent, connect, session: options, zk: { endpoint } }
}
