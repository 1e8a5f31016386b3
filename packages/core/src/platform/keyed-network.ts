import { constants } from 'node:crypto'
import { createServer as createTcpServer, type Socket } from 'node:net'
import {
  connect as connectTls,
  createSecureContext,
  createServer,
  type SecureContextOptions,
  type Server,
} from 'node:tls'
import type { KeyRing, NamedKey } from '../key-ring.ts'
import type { Network } from '../network.ts'
import { orFailed } from './failed-connection.ts'
import { endingFirst, Handshakes } from './handshakes.ts'
import { startListening } from './node-listener.ts'
import { lookupOptionOf } from './node-names.ts'
import { nodeNetwork } from './node-network.ts'
import { SocketConnection } from './socket-connection.ts'
import { preferredGroups } from './tls-groups.ts'

/** Pre-shared keys need TLS 1.2: Node.js offers none for 1.3. The cipher (RFC 7905) is forward secret. */
const PROTOCOL: SecureContextOptions = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
  // A ticket would open connections without a key, even after the key was removed.
  secureOptions: constants.SSL_OP_NO_TICKET,
}

/** A handshake takes a few milliseconds, and longer only while one side's event loop is blocked. */
const HANDSHAKE_TIMEOUT_MS = 2_000
const MAX_HANDSHAKES = 256

/** TCP with TLS that proves, in both directions, knowledge of one of the keys. It needs no certificates. */
export function keyedNetwork(keys: KeyRing): Network {
  /** The id of the key of each connection. */
  const used = new Map<Socket, string>()
  // Share one context, because creating a context takes longer than the rest of the connection setup.
  const secureContext = createSecureContext({ ...PROTOCOL, ...preferredGroups() })
  const use = (socket: Socket, key: NamedKey): NamedKey => {
    used.set(socket, key.id)
    socket.once('close', () => used.delete(socket))
    return key
  }
  keys.onReplaced(() => {
    for (const [socket, id] of used) if (keys.find(id) === undefined) socket.destroy()
  })
  return {
    connect(endpoint) {
      return orFailed(endpoint, () => {
        const { host, port } = endpoint
        const socket = connectTls({
          secureContext,
          host,
          port,
          ...lookupOptionOf(host),
          pskCallback: serverKeyId => {
            const { id, psk } = use(socket, keys.choose(serverKeyId))
            return { psk, identity: id }
          },
          // The key identifies the server. It has no certificate that could contain a name.
          checkServerIdentity: () => undefined,
        })
        socket.setNoDelay(true)
        return new SocketConnection(socket, endpoint, 'secureConnect')
      })
    },

    async listen(endpoint, onConnection) {
      const secure = (): Server =>
        createServer(
          {
            ...PROTOCOL,
            ...preferredGroups(),
            pskIdentityHint: keys.newest.id,
            pskCallback: (socket, id) => {
              const key = keys.find(id)
              return key === undefined ? null : use(socket, key).psk
            },
            handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
          },
          socket => onConnection(new SocketConnection(socket)),
        )
      let secured = secure()
      const handshakes = new Handshakes(secured, MAX_HANDSHAKES)
      // A Node.js TLS server cannot change its PSK identity hint, so new keys need a new server.
      const forget = keys.onReplaced(() => {
        secured = secure()
        handshakes.follow(secured)
      })
      const server = createTcpServer({ noDelay: true }, socket => secured.emit('connection', socket))
      const end = (): void => {
        forget()
        handshakes.endAll()
      }
      return endingFirst(end, await startListening(server, endpoint, { exclusive: true }))
    },

    lookup: host => nodeNetwork.lookup(host),
  }
}
