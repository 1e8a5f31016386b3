// Before Node.js 24, `server.close` waits for HTTP/2 sessions but does not end them, not even idle sessions.

import { EventEmitter } from 'node:events'
import type { Http2Session, Http2Stream } from 'node:http2'

const byServer = new WeakMap<object, Http2Sessions>()

/** The open sessions of one server. Other kinds of servers never have any. */
export class Http2Sessions {
  readonly #open = new Set<Http2Session>()

  static of(server: object): Http2Sessions {
    const sessions = byServer.get(server) ?? new Http2Sessions(server)
    byServer.set(server, sessions)
    return sessions
  }

  private constructor(server: object) {
    if (!(server instanceof EventEmitter) || !('updateSettings' in server)) return
    server.on('session', (session: Http2Session) => this.#add(session))
    // A session that is older than the registration shows with its next request.
    server.prependListener('stream', ({ session }: Http2Stream) => session && this.#add(session))
  }

  /** Sends GOAWAY. Each session ends after its open streams. */
  close(): void {
    for (const session of this.#open) session.close()
  }

  destroy(): void {
    for (const session of this.#open) session.destroy()
  }

  #add(session: Http2Session): void {
    if (this.#open.has(session)) return
    this.#open.add(session)
    session.once('close', () => this.#open.delete(session))
  }
}
