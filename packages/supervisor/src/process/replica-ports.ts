import { abortAfter, nodePlatform } from '@conclave/core'
import { tcpCheck } from '@conclave/discovery'

const PROBE_TIMEOUT_MS = 1_000

/**
 * The default ports lie above the ephemeral ports of Linux, 32768 to 60999. Another socket could take an
 * ephemeral port before the replica listens on it. Other systems have no room above their ephemeral ports.
 */
const DEFAULT_RANGE = process.platform === 'linux' ? ([61_000, 65_535] as const) : undefined

/** Gives each replica a port. Replicas are real processes, so this uses the real network. */
export class ReplicaPorts {
  readonly #range: readonly [first: number, last: number] | undefined
  /**
   * Whether the search begins at a random port. All agents of a machine search the default range, and must
   * not choose the same port.
   */
  readonly #startsAtRandom: boolean
  /** The system sees a port as free until its replica listens. */
  readonly #taken = new Set<number>()

  constructor(range: readonly [first: number, last: number] | undefined) {
    this.#range = range ?? DEFAULT_RANGE
    this.#startsAtRandom = range === undefined
  }

  /** The size of the range. */
  get count(): number {
    return this.#range === undefined ? Infinity : this.#range[1] - this.#range[0] + 1
  }

  /** Rejects if no port is free. */
  async take(): Promise<number> {
    while (this.#range === undefined) {
      const port = await bindBriefly(0)
      if (this.#reserve(port)) return port
    }
    const [first, last] = this.#range
    const count = last - first + 1
    const offset = this.#startsAtRandom ? Math.floor(nodePlatform.random.float() * count) : 0
    for (let i = 0; i < count; i++) {
      const port = first + ((offset + i) % count)
      if (!this.#reserve(port)) continue
      try {
        return await bindBriefly(port)
      } catch {
        this.free(port)
      }
    }
    throw new Error(`no port from ${first} to ${last} is free`)
  }

  free(port: number): void {
    this.#taken.delete(port)
  }

  #reserve(port: number): boolean {
    if (this.#taken.has(port)) return false
    this.#taken.add(port)
    return true
  }
}

async function bindBriefly(port: number): Promise<number> {
  const listener = await nodePlatform.network.listen({ host: '127.0.0.1', port }, connection =>
    connection.destroy(),
  )
  await listener.close()
  return listener.endpoint.port
}

/** Returns the address on which the port accepts connections: a loopback address, or this host's `address`. */
export async function findListener(port: number, address = '127.0.0.1'): Promise<string | undefined> {
  for (const host of new Set(['127.0.0.1', '::1', address])) {
    try {
      await tcpCheck(host, port)(abortAfter(nodePlatform.clock, PROBE_TIMEOUT_MS), nodePlatform)
      return host
    } catch {
      // A program may listen on only one of them.
    }
  }
  return undefined
}
