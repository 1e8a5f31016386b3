import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, messageOf } from '@conclave/core'
import type { Topic } from '@conclave/recipes'
import { Channel } from './channel.ts'
import { obey, type Command } from './commands.ts'
import type { Adapter } from './framework.ts'
import { Requests, type Answer, type RequestOptions } from './requests.ts'

/** A new server delays its first clients until it has joined, but at most this long. */
const MAX_JOIN_WAIT_MS = 5_000
/** A closed server receives answers for this long, because the handlers of its last disconnections may still ask. */
const LINGER_MS = 5_000
/** A closing connection waits this long for answers. */
const LAST_ANSWERS_TIMEOUT_MS = 1_000

type Packet =
  | { readonly namespace: string; readonly command: Command; readonly id?: number }
  | { readonly to: string; readonly id: number; readonly answer: Answer }

/** What all namespaces of one Socket.IO server share. */
export class ServerLink {
  readonly #zk: ZooKeeper
  readonly #channel: Channel
  readonly #requests: Requests
  readonly #adapters = new Map<string, Adapter>()
  readonly #admitting = deferred()
  readonly #forgetShutdown: () => void

  constructor(zk: ZooKeeper, topic: Topic) {
    const { clock } = zk.platform
    this.#zk = zk
    this.#requests = new Requests(clock)
    this.#channel = new Channel(zk, topic, {
      onPacket: (from, packet) => this.#receive(from, packet as Packet),
      onGap: () => this.#closeTransports(),
      onLeft: id => this.#requests.onLeft(id),
    })
    const timer = clock.setTimer(MAX_JOIN_WAIT_MS, this.#admitting.resolve, { unref: true })
    void this.#channel.attempted.then(() => {
      timer.cancel()
      this.#admitting.resolve()
    })
    this.#forgetShutdown = shutdownOf(zk).add('end', () => this.#drain())
  }

  /** Resolves when a new client will get all later events, or when the hub is too slow for that. */
  get admitting(): Promise<void> {
    return this.#zk.state === 'connected' ? this.#admitting.promise : Promise.resolve()
  }

  get requests(): { readonly size: number } {
    return this.#requests
  }

  get isClosed(): boolean {
    return this.#adapters.size === 0
  }

  attach(adapter: Adapter): void {
    this.#adapters.set(adapter.nsp.name, adapter)
  }

  /** The server is closed with its last namespace, because the main namespace lasts as long as the server. */
  detach(adapter: Adapter): void {
    if (this.#adapters.get(adapter.nsp.name) !== adapter) return
    this.#adapters.delete(adapter.nsp.name)
    if (!this.isClosed) return
    this.#channel.leave()
    const close = async (): Promise<void> => {
      await this.#requests.ended
      this.#channel.close()
      await this.#channel.flushed
      this.#forgetShutdown()
    }
    this.#zk.platform.clock.setTimer(LINGER_MS, () => void close(), { unref: true })
  }

  others(): Promise<string[]> {
    return this.#channel.joined.then(() => this.#channel.others)
  }

  /** Sends a command that needs no answer. A volatile command does not wait for the end of an outage. */
  tell(namespace: string, command: Command, isVolatile = false): void {
    if (isVolatile && this.#zk.state !== 'connected') return
    try {
      this.#channel.send({ namespace, command })
    } catch (error) {
      this.warn('an event cannot be sent to the other replicas', error)
    }
  }

  /** Resolves when each other server has answered or left. */
  ask(namespace: string, command: Command, options: RequestOptions): Promise<void> {
    return this.#requests.run(id => {
      this.#channel.send({ namespace, command, id })
      return this.others()
    }, options)
  }

  warn(problem: string, error?: unknown): void {
    this.#channel.warn(problem, error)
  }

  #receive(from: string, packet: Packet): void {
    if ('answer' in packet) {
      if (packet.to === this.#channel.id) this.#requests.onAnswer(from, packet.id, packet.answer)
      return
    }
    const { namespace, command, id } = packet
    const reply = id === undefined ? undefined : (answer: Answer): void => this.#reply(from, id, answer)
    const adapter = this.#adapters.get(namespace)
    // A dynamic namespace exists only on the servers that have had one of its clients.
    if (adapter === undefined) reply?.({})
    else obey(adapter, command, reply)
  }

  #reply(to: string, id: number, answer: Answer): void {
    try {
      this.#channel.send({ to, id, answer })
    } catch (error) {
      this.#channel.send({ to, id, answer: { error: messageOf(error).split('\n')[0] } })
    }
  }

  /** Each client then reconnects, and so knows that it has missed events. */
  #closeTransports(): void {
    const sockets = [...this.#adapters.values()].flatMap(({ nsp }) => [...nsp.sockets.values()])
    if (sockets.length > 0) this.warn('this server has missed events, so its clients must reconnect')
    for (const { conn } of sockets) conn.close()
  }

  /** Waits only while there is a server. */
  async #drain(): Promise<void> {
    const [zk, shutdown, disconnected] = [this.#zk, shutdownOf(this.#zk), deferred()]
    if (zk.state !== 'connected') disconnected.resolve()
    const off = zk.on('state', () => disconnected.resolve())
    const wait = (what: string, work: () => unknown, limitMs?: number): Promise<void> =>
      shutdown.within(what, () => Promise.race([work(), disconnected.promise]), limitMs)
    await wait('the answers to Socket.IO', () => this.#requests.ended, LAST_ANSWERS_TIMEOUT_MS)
    await wait('the events of Socket.IO', () => this.#channel.flushed)
    off()
  }
}
