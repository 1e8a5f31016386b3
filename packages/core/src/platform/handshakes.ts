import type { Socket } from 'node:net'
import type { Server } from 'node:tls'
import type { Listener } from '../network.ts'

/** The connections to TLS servers that have not completed their handshakes, the oldest first. */
export class Handshakes {
  /** Keyed by remote address, because a TLS socket and its underlying TCP socket are different objects. */
  readonly #sockets = new Map<string, Socket>()
  readonly #max: number

  /** With more than `max` at a time the server drops the oldest, so that idle connections cannot lock others out. */
  constructor(server: Server, max: number = Infinity) {
    this.#max = max
    this.follow(server)
  }

  /** Adds the connections of another server. */
  follow(server: Server): void {
    server.on('connection', socket => {
      const remote = remoteOf(socket)
      this.#sockets.set(remote, socket)
      socket.once('close', () => {
        if (this.#sockets.get(remote) === socket) this.#sockets.delete(remote)
      })
      if (this.#sockets.size > this.#max) this.#dropOldest()
    })
    server.on('secureConnection', socket => this.#sockets.delete(remoteOf(socket)))
    // Node.js leaves the socket of a failed or late handshake open.
    server.on('tlsClientError', (_error, socket) => socket.destroy())
  }

  endAll(): void {
    for (const socket of this.#sockets.values()) socket.destroy()
  }

  #dropOldest(): void {
    const [remote] = this.#sockets.keys()
    this.#sockets.get(remote!)!.destroy()
    this.#sockets.delete(remote!)
  }
}

function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`
}

/** Calls `end` before `close`, which would otherwise wait for connections that nobody owns yet. */
export function endingFirst(end: () => void, { endpoint, close }: Listener): Listener {
  return {
    endpoint,
    close() {
      end()
      return close()
    },
  }
}
