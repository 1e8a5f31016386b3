import type { AddressInfo, Server } from 'node:net'
import { isUnixSocket, ListenError, type Endpoint, type Listener } from '../network.ts'
import { removeSocket, withShortPath } from './unix-socket.ts'

const BACKLOG = 4096

/**
 * Resolves when a Node.js server accepts connections. Rejects with `ListenError` if this is impossible. Unless `exclusive` is
 * set, the processes of `node:cluster` share one port, even if each asks for any free port.
 *
 * @internal
 */
export function startListening(
  server: Server,
  endpoint: Endpoint,
  { exclusive = endpoint.port === 0 } = {},
): Promise<Listener> {
  return new Promise((resolve, reject) => {
    const refuse = (error: unknown): void => reject(new ListenError(endpoint, error))
    server.once('error', refuse)
    server.once('listening', () => {
      server.off('error', refuse)
      // Ignore errors of single connections, such as too many open files.
      server.on('error', () => {})
      resolve(isUnixSocket(endpoint) ? socketListener(server, endpoint) : portListener(server))
    })
    try {
      if (isUnixSocket(endpoint)) listenOnSocket(server, endpoint.host)
      else server.listen({ host: endpoint.host, port: endpoint.port, backlog: BACKLOG, exclusive })
    } catch (error) {
      refuse(error)
    }
  })
}

function portListener(server: Server): Listener {
  const { address, port } = server.address() as AddressInfo
  return { endpoint: { host: address, port }, close: () => closed(server) }
}

function listenOnSocket(server: Server, path: string): void {
  removeSocket(path)
  // Without `exclusive`, a worker of `node:cluster` binds later, when the short path no longer exists.
  withShortPath(path, short => server.listen({ path: short, backlog: BACKLOG, exclusive: true }))
}

function socketListener(server: Server, { host }: Endpoint): Listener {
  return {
    endpoint: { host, port: 0 },
    close() {
      const ended = closed(server)
      // Node.js only removes the path that it was given, which may have been the short one.
      removeSocket(host)
      return ended
    },
  }
}

function closed(server: Server): Promise<void> {
  return new Promise(resolve => server.close(() => resolve()))
}
