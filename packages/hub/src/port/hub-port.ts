import { createServer as createHttpServer } from 'node:http'
import { createServer, type Socket } from 'node:net'
import { answerProbe, listenWith, type Clock, type Endpoint, type Listener, type Timer } from '@conclave/core'
import type { Intake } from './intake.ts'

/** The first byte of a TLS handshake. No HTTP method begins with it. */
const TLS_HANDSHAKE = 0x16
/** A `ClientHello` with post-quantum keys has about 2 KiB. */
export const MAX_CLIENT_HELLO_BYTES = 16 * 1024
/** The length of ZooKeeper's handshake. Old clients omit its last byte. */
const ZOOKEEPER_HANDSHAKES = [44, 45]
/** A connection that has shown no secret ends after this time. So does a prober's. */
const STRANGER_MS = 10_000
/** Beyond this number the oldest stranger goes, so that idle connections lock nobody out. */
export const MAX_STRANGERS = 2_048

/** The owner of the port reports how far a TLS client has come. */
export interface ClientProgress {
  /** The client has shown a secret. */
  onAdmitted(): void
  onRequest(): void
}

export interface PortOwner {
  readonly intake: Intake
  readonly isReady: () => boolean
  readonly lacksQuorum?: () => boolean
  onTls(socket: Socket, progress: ClientProgress): void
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
    // A hub without a quorum admits nobody, so commands can learn the reason only here.
    if (owner.lacksQuorum?.() === true) response.setHeader('Conclave-Quorum', 'missing')
    if (!answerProbe(owner, request, response)) response.writeHead(404).end()
  })
  const server = createServer({ noDelay: true }, socket => {
    owner.intake.onAccepted()
    const [oldest] = strangers.keys()
    if (strangers.size === MAX_STRANGERS) forget(oldest!).destroy()
    strangers.set(
      socket,
      clock.setTimer(STRANGER_MS, () => forget(socket).destroy()),
    )
    socket.on('error', () => {}).once('close', () => forget(socket))
    socket.once('data', (first: Buffer) => {
      if (first[0] === TLS_HANDSHAKE)
        return awaitTurn(socket, first, owner.intake, onRequest =>
          owner.onTls(socket, { onAdmitted: () => forget(socket), onRequest }),
        )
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
 * Keeps reading while the handshake waits, and for at least one turn of the event loop, to see whether the client
 * gives up. After a restart, handshakes with such clients would make all those behind them give up too.
 */
function awaitTurn(
  socket: Socket,
  first: Buffer,
  intake: Intake,
  proceed: (onRequest: () => void) => void,
): void {
  let received = Buffer.alloc(0)
  const collect = (more: Buffer): void => {
    received = Buffer.concat([received, more])
    if (received.length > MAX_CLIENT_HELLO_BYTES) socket.destroy()
  }
  const enqueue = (): void => {
    const leaveIntake = intake.addHandshake(() => {
      if (!socket.readable) return
      socket.off('data', collect).pause().unshift(received)
      proceed(leaveIntake)
    })
    socket.once('close', leaveIntake)
  }
  collect(first)
  socket.on('data', collect)
  setImmediate(() => socket.readable && enqueue())
}
