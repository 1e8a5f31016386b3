// Before Node.js 24, `server.close` waits for HTTP/2 sessions but does not end them, not even idle sessions. In all releases,
// it then waits until each client hangs up, which a sleeping or vanished client never does.

import { EventEmitter } from 'node:events'
import type { Http2Session, Http2Stream } from 'node:http2'
import type { Socket } from 'node:net'

/** How long the client of an idle session has to hang up after GOAWAY. */
const HANG_UP_TIMEOUT_MS = 1_000

interface Tracked {
  /** Unknown if the session is older than the registration. `session.socket` cannot be destroyed. */
  readonly socket: Socket | undefined
  streams: number
  /** Set at GOAWAY. It is infinite for a busy session, whose client may still be reading the end of a response. */
  cutAtMs?: number
}

const byServer = new WeakMap<object, Http2Sessions>()

/** The open sessions of one server. Other kinds of servers never have any. */
export class Http2Sessions {
  readonly #open = new Map<Http2Session, Tracked>()

  static of(server: object): Http2Sessions {
    const sessions = byServer.get(server) ?? new Http2Sessions(server)
    byServer.set(server, sessions)
    return sessions
  }

  private constructor(server: object) {
    if (!(server instanceof EventEmitter) || !('updateSettings' in server)) return
    // The server's own listener creates the session of a socket synchronously.
    let newest: Socket | undefined
    for (const event of ['connection', 'secureConnection'])
      server.prependListener(event, (socket: Socket) => (newest = socket))
    server.on('session', (session: Http2Session) => this.#track(session, newest))
    server.prependListener('stream', (stream: Http2Stream) => {
      // A stream that its client has already reset has no session.
      if (stream.session === undefined) return
      // A session that is older than the registration shows with its next request.
      const tracked = this.#track(stream.session, undefined)
      tracked.streams++
      stream.once('close', () => tracked.streams--)
    })
  }

  /** Sends GOAWAY, so that each session ends after its open streams. Call this periodically. */
  close(nowMs: number): void {
    for (const [session, tracked] of this.#open) {
      tracked.cutAtMs ??= tracked.streams === 0 ? nowMs + HANG_UP_TIMEOUT_MS : Infinity
      session.close()
      if (nowMs >= tracked.cutAtMs && tracked.streams === 0) tracked.socket?.destroy()
    }
  }

  destroy(): void {
    for (const [session, { socket }] of this.#open) {
      session.destroy()
      socket?.destroy()
    }
  }

  #track(session: Http2Session, socket: Socket | undefined): Tracked {
    let tracked = this.#open.get(session)
    if (tracked !== undefined) return tracked
    tracked = { socket, streams: 0 }
    this.#open.set(session, tracked)
    const owner: EventEmitter = socket ?? session
    owner.once('close', () => this.#open.delete(session))
    return tracked
  }
}
