import { createServer as createHttpServer } from 'node:http'
import { createServer, type Socket } from 'node:net'
import { answerProbe, listenWith, type Clock, type Endpoint, type Listener, type Timer } from '@conclave/core'

/** The first byte of a TLS handshake. No HTTP method begins with it. */
const TLS_HANDSHAKE = 0x16
/** The length of ZooKeeper's handshake. Old clients omit its last byte. */
const ZOOKEEPER_HANDSHAKES = [44, 45]
/** A connection that has shown no secret ends after this time. So does a prober's. */
const STRANGER_MS = 10_000
/** Beyond this number the oldest stranger goes, so that idle connections lock nobody out. */
export const MAX_STRANGERS = 2_048

export interface PortOwner {
  readonly isReady: () => boolean
  /** Call `onAdmitted` when the client has shown a secret. */
  onTls(socket: Socket, onAdmitted: () => void): void
  /** Called only for the first client that speaks ZooKeeper's protocol without a tunnel. */
  onZooKeeperClient?(remote: Endpoint): void
}

/** Opens the one port of applications, which also answers HTTP probes. Rejects with `ListenError`. */
export async function openPort(endpoint: Endpoint, clock: Clock, owner: PortOwner): Promise<Listener> {
  const strangers = new Map<Socket, Timer>()
  let hasSeenZooKeeper = false
  const forget = (socket: Socket): Socket => {
    strangers.get(socket)?.cancel()
    strangers.delete(socket)
    return socket
  }
  const probes = createHttpServer((request, response) => {
    // Some platforms probe only the root.
    if (request.url === '/') request.url = '/readyz'
    response.setHeader('Connection', 'close')
    if (!answerProbe(owner, request, response)) response.writeHead(404).end()
  })
  const server = createServer({ noDelay: true }, socket => {
    const [oldest] = strangers.keys()
    if (strangers.size === MAX_STRANGERS) forget(oldest!).destroy()
    strangers.set(
      socket,
      clock.setTimer(STRANGER_MS, () => forget(socket).destroy()),
    )
    socket.on('error', () => {}).once('close', () => forget(socket))
    socket.once('data', (first: Buffer) => {
      if (first[0] === TLS_HANDSHAKE)
        return unlessAbandoned(socket, first, () => owner.onTls(socket, () => forget(socket)))
      if (!hasSeenZooKeeper && first.length >= 4 && ZOOKEEPER_HANDSHAKES.includes(first.readInt32BE())) {
        hasSeenZooKeeper = true
        owner.onZooKeeperClient?.({ host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 })
      }
      socket.pause().unshift(first)
      probes.emit('connection', socket)
      socket.resume()
    })
  })
  const listener = await listenWith(server, endpoint)
  return {
    endpoint: listener.endpoint,
    close() {
      for (const socket of strangers.keys()) forget(socket).destroy()
      return listener.close()
    },
  }
}

/**
 * Reads on for one turn of the event loop, to see whether the client has given up. After a restart, handshakes
 * with such clients would make all those behind them give up too.
 */
function unlessAbandoned(socket: Socket, first: Buffer, proceed: () => void): void {
  // More data shows a client that still sends.
  const decide = (more: Buffer = Buffer.alloc(0)): void => {
    clearImmediate(turn)
    socket.off('data', decide)
    if (!socket.readable) return
    socket.pause().unshift(Buffer.concat([first, more]))
    proceed()
  }
  let turn = setImmediate(() => void (turn = setImmediate(decide)))
  socket.on('data', decide)
}
