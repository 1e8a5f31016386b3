import { UsageError, type Endpoint } from '@conclave/core'
import { EmbeddedServer, type ServerOptions } from '@conclave/server'
import { SimulatedDisk } from './simulated/simulated-disk.ts'
import { SlowNetwork, type DelayOptions } from './simulated/slow-network.ts'
import { VirtualClock } from './simulated/virtual-clock.ts'

/** How much the log grows at a time. This is enough for most tests and needs almost no time. */
const PRE_ALLOC_BYTES = 64 << 10

/**
 * The options of `EmbeddedServer.start` that are not simulated. By default the port is any free one, and all
 * four-letter words are answered.
 */
export interface InMemoryServerOptions extends Omit<ServerOptions, 'dataDir' | 'platform'> {
  /** A disk with existing data. Default: an empty one. */
  readonly disk?: SimulatedDisk
}

/**
 * Conclave's server in this process and in memory, for tests of programs that need a server. It can simulate
 * what such programs must survive: expired sessions, broken connections, late replies, and a clock that stops
 * or jumps.
 */
export class InMemoryServer implements AsyncDisposable {
  /** The server itself. */
  readonly server: EmbeddedServer
  readonly #clock: VirtualClock
  readonly #network: SlowNetwork

  private constructor(server: EmbeddedServer, clock: VirtualClock, network: SlowNetwork) {
    this.server = server
    this.#clock = clock
    this.#network = network
  }

  /** Resolves when clients are served, which takes milliseconds. */
  static async start(options: InMemoryServerOptions = {}): Promise<InMemoryServer> {
    const { disk = new SimulatedDisk(), ...rest } = options
    const clock = new VirtualClock(Date.now())
    const network = new SlowNetwork()
    clock.run()
    const server = await EmbeddedServer.start({
      port: 0,
      preAllocBytes: PRE_ALLOC_BYTES,
      expiryStepMs: 1,
      fourLetterWords: ['*'],
      ...rest,
      dataDir: 'memory',
      platform: { clock, network, disk },
    })
    return new InMemoryServer(server, clock, network)
  }

  /** The address of the server. */
  get endpoint(): Endpoint {
    return this.server.endpoint
  }

  /** The address for `ZooKeeper.connect`: `host:port`. */
  get connectString(): string {
    return this.server.connectString
  }

  /** Expires a session now. Returns `false` if it does not exist. */
  expireSession(sessionId: bigint): boolean {
    return this.server.expireSession(sessionId)
  }

  /** Closes all connections but keeps their sessions. Returns the number of connections. */
  dropConnections(): number {
    return this.server.dropConnections()
  }

  /**
   * Delays everything by this many milliseconds of real time, including bytes that are in flight. 0 ends the delay. A
   * delay for one session takes precedence over the global delay, until the global delay is set again. Connections with
   * TLS are not delayed.
   */
  delay(delayMs: number, options: DelayOptions = {}): void {
    if (!(delayMs >= 0)) throw new UsageError(`a delay must be 0 or more, not ${delayMs}`)
    this.#network.delay(delayMs, options)
  }

  /**
   * Stops the server's clock until `startClock`. The server still replies, but it expires no sessions and
   * removes no container or TTL znodes. Clients have their own clocks.
   */
  stopClock(): void {
    this.#clock.stop()
  }

  /** Starts the server's clock again from its current time. */
  startClock(): void {
    this.#clock.run()
  }

  /**
   * Advances the stopped clock, and runs everything that becomes due in order. The server receives nothing from clients
   * meanwhile. So every session whose timeout is not longer than `ms` expires, even if its client is alive. Rejects
   * with `UsageError` while the clock is running.
   */
  async advance(ms: number): Promise<void> {
    if (!(ms >= 0)) throw new UsageError(`time can be advanced by 0 or more, not ${ms}`)
    this.#network.isDeaf = true
    try {
      await this.#clock.advance(ms)
    } finally {
      this.#network.isDeaf = false
    }
  }

  /** Closes all connections and the server. Its disk keeps the data. */
  close(): Promise<void> {
    return this.server.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** A short form of `InMemoryServer.start`. */
export function inMemoryServer(options: InMemoryServerOptions = {}): Promise<InMemoryServer> {
  return InMemoryServer.start(options)
}
