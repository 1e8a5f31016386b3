import { formatEndpoint, type Endpoint } from '@conclave/core'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'

/** The direction of bytes: from the client to the server, or back. */
export type Direction = 'toServer' | 'toClient'

const BOTH: readonly Direction[] = ['toServer', 'toClient']

/** The faults of one direction, for all connections. */
interface OneWay {
  isHeld: boolean
  delayMs: number
  /** An action to run after this many more bytes, if any. */
  plan: { bytesLeft: number; readonly action: () => void } | undefined
  /** Number of bytes that have passed, over all connections. */
  passedBytes: number
}

/**
 * A TCP proxy that simulates a bad network. It can break connections at any byte, make them hang or slow, and
 * close one direction. Give clients its `connectString` instead of the server's.
 */
export class FaultProxy implements AsyncDisposable {
  readonly #target: Endpoint
  readonly #links = new Set<Link>()
  readonly #ways: Record<Direction, OneWay> = { toServer: newLane(), toClient: newLane() }
  readonly #server: Server
  #endpoint: Endpoint = { host: '127.0.0.1', port: 0 }
  #isRefusing = false
  #accepted = 0

  private constructor(target: Endpoint) {
    this.#target = target
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, client => this.#accept(client))
  }

  /** Resolves when the proxy listens on a free port of the loopback address. */
  static async start(target: Endpoint): Promise<FaultProxy> {
    const proxy = new FaultProxy(target)
    await new Promise<void>((resolve, reject) => {
      proxy.#server.once('error', reject)
      proxy.#server.listen(0, '127.0.0.1', resolve)
    })
    proxy.#endpoint = { host: '127.0.0.1', port: (proxy.#server.address() as AddressInfo).port }
    return proxy
  }

  /** The address of the proxy. */
  get endpoint(): Endpoint {
    return this.#endpoint
  }

  /** The address in the form that clients accept. */
  get connectString(): string {
    return formatEndpoint(this.#endpoint)
  }

  /** Number of open connections. */
  get connections(): number {
    return this.#links.size
  }

  /** Number of connections since the start. */
  get accepted(): number {
    return this.#accepted
  }

  /** Number of bytes that have passed in this direction since the start, over all connections. */
  passedBytes(direction: Direction): number {
    return this.#ways[direction].passedBytes
  }

  /** Resets all connections. New ones are accepted. */
  cut(): void {
    for (const link of [...this.#links]) link.reset()
  }

  /**
   * Lets exactly this many more bytes pass in this direction, over all connections. Then it resets all
   * connections once.
   */
  cutAfter(direction: Direction, bytes: number): void {
    this.after(direction, bytes, () => this.cut())
  }

  /**
   * Lets exactly this many more bytes pass in this direction, over all connections. Then it runs `action`
   * once, before any other byte passes. Use this to cut, hold, delay or half-close at a chosen byte. A later
   * call replaces the action.
   */
  after(direction: Direction, bytes: number, action: () => void): void {
    this.#ways[direction].plan = { bytesLeft: bytes, action }
  }

  /** Resets new connections at once, until `heal`. Existing ones stay open. */
  refuse(): void {
    this.#isRefusing = true
  }

  /**
   * Simulates a partition until `heal`: nothing passes, not even the end of a connection. After `heal`,
   * everything that was held is delivered.
   */
  hold(...directions: readonly Direction[]): void {
    for (const direction of directions.length === 0 ? BOTH : directions) this.#ways[direction].isHeld = true
    this.#update()
  }

  /** Delays all later bytes by this many milliseconds. */
  delay(delayMs: number, ...directions: readonly Direction[]): void {
    for (const direction of directions.length === 0 ? BOTH : directions)
      this.#ways[direction].delayMs = delayMs
  }

  /** Closes this direction of every connection properly. The other direction stays open. */
  halfClose(direction: Direction): void {
    for (const link of this.#links) link.end(direction)
  }

  /** Ends all faults. */
  heal(): void {
    this.#isRefusing = false
    for (const direction of BOTH)
      Object.assign(this.#ways[direction], { ...newLane(), passedBytes: this.passedBytes(direction) })
    this.#update()
  }

  /** Resets all connections and stops listening. */
  async close(): Promise<void> {
    const closed = new Promise(resolve => this.#server.close(resolve))
    this.cut()
    await closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #update(): void {
    for (const link of [...this.#links]) link.update()
  }

  #accept(client: Socket): void {
    this.#accepted++
    if (this.#isRefusing) {
      client.on('error', () => {})
      client.resetAndDestroy()
      return
    }
    const server = connect({ ...this.#target, allowHalfOpen: true, noDelay: true })
    const link = new Link(client, server, this.#ways, () => this.#links.delete(link))
    this.#links.add(link)
    link.update()
  }
}

function newLane(): OneWay {
  return { isHeld: false, delayMs: 0, plan: undefined, passedBytes: 0 }
}

/** A client's connection together with the matching connection to the server. */
class Link {
  readonly #ways: Record<Direction, OneWay>
  readonly #pipes: Record<Direction, Pipe>
  readonly #sockets: readonly Socket[]
  readonly #onGone: () => void
  /** One side is gone. The other side learns this when nothing is held. */
  #isBroken = false

  constructor(client: Socket, server: Socket, ways: Record<Direction, OneWay>, onGone: () => void) {
    this.#ways = ways
    this.#sockets = [client, server]
    this.#onGone = onGone
    this.#pipes = {
      toServer: new Pipe(client, server, ways.toServer),
      toClient: new Pipe(server, client, ways.toClient),
    }
    for (const socket of this.#sockets) {
      // Pass an error on as a reset.
      socket.on('error', () => {
        this.#isBroken = true
        this.update()
      })
      socket.on('close', () => {
        if (this.#sockets.every(({ destroyed }) => destroyed)) this.#onGone()
      })
    }
  }

  update(): void {
    for (const direction of BOTH) this.#pipes[direction].update()
    if (this.#isBroken && BOTH.every(direction => !this.#ways[direction].isHeld)) this.reset()
  }

  end(direction: Direction): void {
    this.#pipes[direction].end()
  }

  reset(): void {
    for (const direction of BOTH) this.#pipes[direction].stop()
    for (const socket of this.#sockets) {
      // Node.js leaks the handle of a socket that is reset after `end`.
      if (socket.writableEnded) socket.destroy()
      else socket.resetAndDestroy()
    }
    this.#onGone()
  }
}

/** One direction of a connection. */
class Pipe {
  readonly #from: Socket
  readonly #to: Socket
  readonly #way: OneWay
  /** Bytes that are not delivered yet, in order. `end` is the end of the stream. */
  readonly #queue: { item: Buffer | 'end'; dueMs: number }[] = []
  #timer: NodeJS.Timeout | undefined
  #isEnded = false
  /** The action of a plan is running. Nothing else passes before it has finished. */
  #isPlanDue = false

  constructor(from: Socket, to: Socket, way: OneWay) {
    this.#from = from
    this.#to = to
    this.#way = way
    from.on('data', chunk => this.#add(chunk))
    from.on('end', () => this.#add('end'))
    to.on('drain', () => this.update())
  }

  /** Call this after every change of the direction. */
  update(): void {
    if (this.#way.isHeld || this.#to.writableNeedDrain) this.#from.pause()
    else this.#from.resume()
    this.#deliver()
  }

  end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#to.end()
  }

  stop(): void {
    this.#isEnded = true
    this.#queue.length = 0
    clearTimeout(this.#timer)
  }

  #add(item: Buffer | 'end'): void {
    this.#queue.push({ item, dueMs: performance.now() + this.#way.delayMs })
    this.#deliver()
  }

  #deliver(): void {
    clearTimeout(this.#timer)
    while (!this.#way.isHeld && !this.#isEnded && !this.#isPlanDue) {
      const next = this.#queue[0]
      if (next === undefined) return
      const waitMs = next.dueMs - performance.now()
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.#deliver(), waitMs)
        return
      }
      this.#queue.shift()
      if (next.item === 'end') this.end()
      else this.#pass(next.item)
    }
  }

  #pass(chunk: Buffer): void {
    const way = this.#way
    const { plan } = way
    if (plan === undefined || chunk.length < plan.bytesLeft) {
      if (plan !== undefined) plan.bytesLeft -= chunk.length
      way.passedBytes += chunk.length
      if (!this.#to.write(chunk)) this.#from.pause()
      return
    }
    way.plan = undefined
    way.passedBytes += plan.bytesLeft
    const item = chunk.subarray(plan.bytesLeft)
    // Wait until the last bytes are sent, because a reset would overtake them.
    this.#isPlanDue = true
    this.#to.write(chunk.subarray(0, plan.bytesLeft), () => {
      this.#isPlanDue = false
      plan.action()
      if (item.length > 0) this.#queue.unshift({ item, dueMs: performance.now() + way.delayMs })
      this.#deliver()
    })
  }
}
