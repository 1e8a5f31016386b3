import type { ReplicaReport, SessionReport } from '@conclave/core'

/** The sessions of a replica that has exited. @internal */
export interface LeftSessions {
  readonly reported: readonly SessionReport[]
  /** From the IPC channel, so it belongs to the replica's first process. */
  readonly ofChannel: Extract<ReplicaReport, { type: 'session' }> | undefined
}

/** Short-lived children may exit without a word about their sessions. */
const MAX_ABANDONED = 100

/** The sessions of one replica. They end only with the whole replica, because any of its processes may act under their rights. */
export class ReplicaSessions {
  ofChannel: LeftSessions['ofChannel']
  /** By thread and session id. */
  readonly #open = new Map<object, Map<string, SessionReport>>()
  #abandoned: readonly SessionReport[] = []

  onOpened(thread: object, session: SessionReport): void {
    const sessions = this.#open.get(thread) ?? new Map<string, SessionReport>()
    this.#open.set(thread, sessions.set(session.sessionId, session))
  }

  onReleased(thread: object, sessionId: string): void {
    this.#open.get(thread)?.delete(sessionId)
  }

  onThreadEnded(thread: object): void {
    this.#abandoned = [...this.#abandoned.slice(-MAX_ABANDONED), ...(this.#open.get(thread)?.values() ?? [])]
    this.#open.delete(thread)
  }

  /** The sessions that the replica has not closed itself. */
  get left(): LeftSessions {
    const open = [...this.#open.values()].flatMap(sessions => [...sessions.values()])
    return { reported: [...open, ...this.#abandoned], ofChannel: this.ofChannel }
  }
}
