import type { Connection, ConnectionHandler, Endpoint, Listener, Network, Platform } from '@conclave/core'

/**
 * The network of a process, which can be cut for a while. As with a pulled cable, connections stay open and new ones can begin,
 * but nothing passes. People use it to see how a cluster treats an isolated node.
 */
export class Cable {
  readonly #lines = new Set<Line>()
  #isCut = false

  /** Returns the platform with its network behind this cable. */
  through(platform: Platform): Platform {
    return {
      ...platform,
      network: this.#over(platform.network),
      keyedNetwork: keys => this.#over(platform.keyedNetwork(keys)),
    }
  }

  cut(): void {
    this.#isCut = true
    for (const line of this.#lines) line.cut()
  }

  /** Reconnects the cable, and delivers everything that was held back. */
  mend(): void {
    this.#isCut = false
    for (const line of this.#lines) line.mend()
  }

  #over(network: Network): Network {
    return {
      ...network,
      connect: (endpoint: Endpoint): Connection => this.#add(network.connect(endpoint)),
      listen: (endpoint: Endpoint, onConnection: (connection: Connection) => void): Promise<Listener> =>
        network.listen(endpoint, connection => onConnection(this.#add(connection))),
    }
  }

  #add(connection: Connection): Line {
    const line = new Line(connection, () => this.#lines.delete(line))
    this.#lines.add(line)
    if (this.#isCut) line.cut()
    return line
  }
}

/** One connection behind the cable. */
class Line implements Connection {
  readonly #connection: Connection
  readonly #onClosed: () => void
  #handler: ConnectionHandler | undefined
  /** What was written since the cut. */
  #held: Uint8Array[] | undefined
  #isPaused = false
  /** Whether this side has closed the connection while the other side could not learn of it. */
  #isAbandoned = false

  constructor(connection: Connection, onClosed: () => void) {
    this.#connection = connection
    this.#onClosed = onClosed
  }

  get remote(): Endpoint {
    return this.#connection.remote
  }

  get localAddress(): string | undefined {
    return this.#connection.localAddress
  }

  get peer(): Connection['peer'] {
    return this.#connection.peer
  }

  get isSecure(): boolean {
    return this.#connection.isSecure === true
  }

  /** `undefined` while the cable is cut, so that the caller does not reuse a buffer that is still queued. */
  get heldBytes(): number | undefined {
    return this.#held === undefined ? this.#connection.heldBytes : undefined
  }

  start(handler: ConnectionHandler): void {
    this.#handler = handler
    this.#connection.start({
      onConnect: () => handler.onConnect?.(),
      onData: bytes => handler.onData(bytes),
      onDrain: () => this.#held === undefined && handler.onDrain?.(),
      onClose: error => {
        this.#onClosed()
        if (!this.#isAbandoned) handler.onClose(error)
      },
    })
    // A stream of Node.js begins to flow when it gets its first listener.
    if (this.#held !== undefined) this.#connection.pause()
  }

  write(bytes: Uint8Array): boolean {
    if (this.#held === undefined) return this.#connection.write(bytes)
    this.#held.push(bytes)
    return false
  }

  cut(): void {
    this.#held ??= []
    this.#connection.pause()
  }

  mend(): void {
    const held = this.#held ?? []
    this.#held = undefined
    if (this.#isAbandoned) return this.#connection.destroy()
    const isFlushed = held.map(bytes => this.#connection.write(bytes)).every(Boolean)
    if (isFlushed && held.length > 0) this.#handler?.onDrain?.()
    if (!this.#isPaused) this.#connection.resume()
  }

  pause(): void {
    this.#isPaused = true
    this.#connection.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (this.#held === undefined) this.#connection.resume()
  }

  end(): void {
    if (this.#held === undefined) this.#connection.end()
    else this.destroy()
  }

  destroy(): void {
    if (this.#held === undefined) return this.#connection.destroy()
    if (this.#isAbandoned) return
    this.#isAbandoned = true
    queueMicrotask(() => this.#handler?.onClose())
  }
}
