import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { HubDialer, Tunnel, type HubGrant } from '@conclave/client'
import type { Connection, Endpoint, Network } from '@conclave/core'
import { TunnelStream } from '../../../../client/src/hub/tunnel-stream.ts'

export const GRANT: HubGrant = { name: 'app', scope: 'work' }

/** Returns as much of a socket as a tunnel uses. The connection breaks in the place of a write for which `breaks` holds. */
export function socketOf(connection: Connection, breaks: () => boolean): Socket {
  const destroy = (): void => connection.destroy()
  const write = (bytes: Buffer): unknown => (breaks() ? destroy() : connection.write(bytes))
  // `cork` holds nothing back, because the tunnel's timer for `uncork` does not run in virtual time.
  const socket = Object.assign(new EventEmitter(), { write, destroy, cork() {}, uncork() {} })
  connection.start({
    onConnect: () => socket.emit('connect'),
    onData: bytes => socket.emit('data', bytes),
    onClose: () => socket.emit('close'),
  })
  return socket as unknown as Socket
}

/** Opens real tunnels on a simulated network, without TLS. The session for recipes goes straight to the server. */
export class SimulatedDialer extends HubDialer {
  override grant = GRANT
  readonly #network: Network
  readonly #dial: () => Socket
  #tunnel: Promise<Tunnel> | undefined

  constructor(network: Network, dial: () => Socket) {
    super(`conclave://app:secret@hub?key=${'k'.repeat(43)}`)
    this.#network = network
    this.#dial = dial
  }

  override readonly connect = (endpoint: Endpoint): Connection => this.#network.connect(endpoint)

  override readonly lookup: Network['lookup'] = host => this.#network.lookup(host)

  override open(service: string): Connection {
    let isGone = false
    const stream = new TunnelStream(this.endpoint, () => (isGone = true))
    const opening = (this.#tunnel ??= this.#greet())
    opening
      .then(tunnel => {
        if (this.#tunnel !== opening) throw new Error('the tunnel has ended')
        if (!isGone) tunnel.open(service, stream as never)
      })
      .catch((error: Error) => stream.abort(error))
    return stream
  }

  #greet(): Promise<Tunnel> {
    return new Promise((resolve, reject) => {
      const socket = this.#dial()
      const tunnel: Tunnel = new Tunnel(socket, {
        onGreeting: () => resolve(tunnel),
        onClose: error => {
          this.#tunnel = undefined
          reject(error)
        },
      })
      socket.on('connect', () => tunnel.greet({ versions: [1], name: GRANT.name, secret: '' }))
    })
  }
}
