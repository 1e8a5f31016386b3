import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { abortAfter, codeOf, nodePlatform } from '@conclave/core'
import { tcpCheck } from '@conclave/discovery'

const PROBE_TIMEOUT_MS = 1_000
const SOCKET_NAME_BYTES = 108

/**
 * The default ports lie above the ephemeral ports of Linux, 32768 to 60999. Another socket could take an
 * ephemeral port before the replica listens on it. Other systems have no room above their ephemeral ports.
 */
const DEFAULT_RANGE = process.platform === 'linux' ? ([61_000, 65_535] as const) : undefined

/** Gives each replica a port. Replicas are real processes, so this uses the real network. */
export class ReplicaPorts {
  readonly #range: readonly [first: number, last: number] | undefined
  /** All agents of a machine search the default range. They begin at a random port, and mark each port that they take. */
  readonly #isShared: boolean
  /** The system sees a port as free until its replica listens, and a worker may never listen. */
  readonly #taken = new Map<number, Server | undefined>()

  constructor(range: readonly [first: number, last: number] | undefined) {
    this.#range = range ?? DEFAULT_RANGE
    this.#isShared = range === undefined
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
    const offset = this.#isShared ? Math.floor(nodePlatform.random.float() * count) : 0
    for (let i = 0; i < count; i++) {
      const port = first + ((offset + i) % count)
      if (!this.#reserve(port)) continue
      try {
        if (this.#isShared) this.#taken.set(port, await mark(port))
        return await bindBriefly(port)
      } catch {
        this.free(port)
      }
    }
    throw new Error(`no port from ${first} to ${last} is free`)
  }

  free(port: number): void {
    this.#taken.get(port)?.close()
    this.#taken.delete(port)
  }

  #reserve(port: number): boolean {
    if (this.#taken.has(port)) return false
    this.#taken.set(port, undefined)
    return true
  }
}

/**
 * Rejects if another agent has marked the port. The mark is an abstract socket of Linux. Like a port, it belongs to the network
 * namespace, and ends with its process.
 */
async function mark(port: number): Promise<Server | undefined> {
  const server = createServer(socket => socket.destroy()).unref()
  // Node.js 20 pads a shorter name, and later versions do not.
  const path = `\0conclave-replica-port-${port}`.padEnd(SOCKET_NAME_BYTES, '.')
  try {
    await once(server.listen({ path, exclusive: true }), 'listening')
    return server.on('error', () => {})
  } catch (error) {
    if (codeOf(error) === 'EADDRINUSE') throw error
    // A sandbox may forbid such sockets.
    return undefined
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
