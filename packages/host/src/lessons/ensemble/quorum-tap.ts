import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { nodeClock, sleep } from '@conclave/core'
import type { EnsembleServer } from '@conclave/launcher'
import { QuorumPackets, type QuorumPacket } from './quorum-packets.ts'

/** A follower may connect before its leader listens. It would try again for as long, but it sees only the tap. */
const MAX_CONNECTS = 50
const RECONNECT_MS = 100

export type PacketListener = (packet: QuorumPacket, from: number, to: number) => void

/** Relays the connection from one server to another, if that one leads, and reads the packets on the way. */
export class QuorumTap {
  readonly #followerId: number
  readonly #leader: EnsembleServer
  readonly #onPacket: PacketListener
  readonly #server: Server = createServer({ noDelay: true }, socket => void this.#relay(socket))
  readonly #sockets = new Set<Socket>()

  constructor(followerId: number, leader: EnsembleServer, onPacket: PacketListener) {
    this.#followerId = followerId
    this.#leader = leader
    this.#onPacket = onPacket
  }

  /** Returns the leader as the follower's configuration must name it. */
  async listen(): Promise<EnsembleServer> {
    await once(this.#server.listen(0, this.#leader.host), 'listening')
    return { ...this.#leader, quorumPort: (this.#server.address() as AddressInfo).port }
  }

  close(): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  async #relay(follower: Socket): Promise<void> {
    this.#keep(follower)
    const leader = await this.#connectFor(follower)
    if (leader === undefined || follower.destroyed) {
      follower.destroy()
      return void leader?.destroy()
    }
    this.#pass(follower, leader, this.#followerId, this.#leader.id)
    this.#pass(leader, follower, this.#leader.id, this.#followerId)
  }

  async #connectFor(follower: Socket): Promise<Socket | undefined> {
    const { host, quorumPort: port } = this.#leader
    for (let attempt = 0; attempt < MAX_CONNECTS && !follower.destroyed; attempt++) {
      const leader = this.#keep(connect({ host, port, noDelay: true }))
      try {
        await once(leader, 'connect')
        return leader
      } catch {
        await sleep(nodeClock, RECONNECT_MS)
      }
    }
    return undefined
  }

  #pass(source: Socket, target: Socket, from: number, to: number): void {
    const packets = new QuorumPackets()
    source.on('data', (bytes: Buffer) => {
      for (const packet of packets.take(bytes)) this.#onPacket(packet, from, to)
    })
    source.once('close', () => target.destroy())
    source.pipe(target)
  }

  #keep(socket: Socket): Socket {
    this.#sockets.add(socket)
    // A killed server resets its connections. `close` follows each error.
    return socket.on('error', () => {}).once('close', () => this.#sockets.delete(socket))
  }
}
