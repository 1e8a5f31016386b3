import type { OpenedSession } from '@conclave/client'
import { endSession, type EndSessionContext } from '../../base/death/end-session.ts'
import { ownHostProcess, testify } from '../../base/death/local-witness.ts'
import { credentialsOf, type SharedSession } from '../../base/members/member-process.ts'

/** Short-lived children may exit without a word about their sessions. */
const MAX_ABANDONED = 100

/** The sessions of one replica. They end only with the whole replica, because any of its processes may act under their rights. */
export class ReplicaSessions {
  /** From the IPC channel, so it belongs to the replica's first process. */
  ofChannel: SharedSession | undefined
  /** By thread and session id. */
  readonly #open = new Map<object, Map<string, OpenedSession>>()
  #abandoned: readonly OpenedSession[] = []

  onOpened(thread: object, session: OpenedSession): void {
    const sessions = this.#open.get(thread) ?? new Map<string, OpenedSession>()
    this.#open.set(thread, sessions.set(session.sessionId, session))
  }

  onReleased(thread: object, sessionId: string): void {
    this.#open.get(thread)?.delete(sessionId)
  }

  onThreadEnded(thread: object): void {
    this.#abandoned = [...this.#abandoned.slice(-MAX_ABANDONED), ...(this.#open.get(thread)?.values() ?? [])]
    this.#open.delete(thread)
  }

  /** Call this after the replica's end. Resolves with whether it has closed a session. Never rejects. */
  async end(agent: EndSessionContext): Promise<boolean> {
    const self = ownHostProcess()
    // A process may have escaped, for example into a container.
    const dead: (SharedSession & Pick<OpenedSession, 'servers'>)[] = [...this.#open.values()]
      .flatMap(sessions => [...sessions.values()])
      .concat(this.#abandoned)
      .filter(({ process }) => testify(self, process) === 'gone')
    const { ofChannel } = this
    if (ofChannel !== undefined && !dead.some(({ sessionId }) => sessionId === ofChannel.sessionId))
      dead.push(ofChannel)
    const ends = dead.map(session => endSession(credentialsOf(session), contextFor(session.servers, agent)))
    return (await Promise.all(ends)).includes(true)
  }
}

/** A replica may use other servers or credentials than its agent. */
function contextFor(servers: OpenedSession['servers'], agent: EndSessionContext): EndSessionContext {
  if (servers === undefined) return agent
  const { endpoint, connect = { resolve: () => Promise.resolve([endpoint]) }, options } = servers
  return { ...agent, connect, session: options, zk: { endpoint } }
}
