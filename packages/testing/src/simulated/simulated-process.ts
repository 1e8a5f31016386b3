import {
  onNextTurn,
  type Clock,
  type Connection,
  type ConnectionHandler,
  type Endpoint,
  type Listener,
  type Platform,
  type Timer,
} from '@conclave/core'
import { DelayedQueue } from './delayed-queue.ts'

/** The direction of bytes from the point of view of the process. */
export type LinkDirection = 'in' | 'out'

const BOTH: readonly LinkDirection[] = ['in', 'out']

const ROUNDING_MS = 1e-6

/** The parts of the platform that surround a process. The disk is not one of them. */
export type SurroundingPlatform = Pick<Platform, 'clock' | 'network' | 'random'>

/** The faults of one direction. */
interface OneWay {
  isHeld: boolean
  delayMs: number
}

/**
 * A process that can be frozen or disconnected without affecting others. Everything that uses its `platform`,
 * such as a client, belongs to this process.
 */
export class SimulatedProcess {
  /** While the process is frozen, no timer fires, but the time continues. */
  readonly platform: SurroundingPlatform
  readonly #baseClock: Clock
  readonly #connections = new Set<ProcessConnection>()
  readonly #ways: Readonly<Record<LinkDirection, OneWay>> = {
    in: { isHeld: false, delayMs: 0 },
    out: { isHeld: false, delayMs: 0 },
  }
  #isFrozen = false
  /** The time that the monotonic clock has missed in earlier suspensions. */
  #missedMs = 0
  #suspendedAtMs: number | undefined
  /** Timers that became due while the process was frozen, in order. */
  readonly #overdue = new Set<() => void>()

  /** Each part of the surrounding platform may be real or simulated. */
  constructor({ clock, network, random }: SurroundingPlatform) {
    this.#baseClock = clock
    const wrap = (connection: Connection): Connection => this.#wrap(connection)
    const { lookupService } = network
    this.platform = {
      random,
      clock: {
        nowMs: () => (this.#suspendedAtMs ?? clock.nowMs()) - this.#missedMs,
        wallMs: () => clock.wallMs(),
        setTimer: (delayMs, callback, options) => this.#setTimer(delayMs, callback, options),
      },
      network: {
        connect: endpoint => wrap(network.connect(endpoint)),
        listen: (endpoint, onConnection): Promise<Listener> =>
          network.listen(endpoint, connection => onConnection(wrap(connection))),
        lookup: host => network.lookup(host),
        ...(lookupService === undefined ? {} : { lookupService: name => lookupService.call(network, name) }),
      },
    }
  }

  /**
   * Freezes the process, like SIGSTOP or a long garbage collection. Its connections stay open.
   */
  freeze(): void {
    this.#isFrozen = true
  }

  /** Freezes the process until `thaw`, and stops its monotonic clock and its timers, like a suspended Linux machine. */
  suspend(): void {
    this.freeze()
    this.#suspendedAtMs ??= this.#baseClock.nowMs()
  }

  /**
   * Continues the process. As in Node.js, the overdue timers run first, and then the bytes that have arrived
   * are processed.
   */
  thaw(): void {
    if (this.#suspendedAtMs !== undefined) this.#missedMs += this.#baseClock.nowMs() - this.#suspendedAtMs
    this.#suspendedAtMs = undefined
    const [timer] = this.#overdue
    if (timer === undefined) {
      this.#isFrozen = false
      return this.#update()
    }
    this.#overdue.delete(timer)
    timer()
    // The promises of each timer run before the next timer.
    onNextTurn(() => this.thaw())
  }

  /** Delays everything by this many milliseconds, including bytes that are in flight. */
  delay(delayMs: number, ...directions: readonly LinkDirection[]): void {
    for (const direction of directions.length === 0 ? BOTH : directions) {
      this.#ways[direction].delayMs = delayMs
    }
    this.#update()
  }

  /** Simulates a partition: nothing passes until `heal`, and nobody is notified. */
  hold(...directions: readonly LinkDirection[]): void {
    for (const direction of directions.length === 0 ? BOTH : directions) this.#ways[direction].isHeld = true
  }

  /** Ends all delays and partitions. Everything that was held is delivered. */
  heal(): void {
    for (const direction of BOTH) Object.assign(this.#ways[direction], { isHeld: false, delayMs: 0 })
    this.#update()
  }

  /** Resets all connections. New ones are accepted. */
  cut(): void {
    for (const connection of [...this.#connections]) connection.reset()
  }

  #update(): void {
    for (const connection of [...this.#connections]) connection.update()
  }

  #setTimer(delayMs: number, callback: () => void, options?: { readonly unref?: boolean }): Timer {
    const { nowMs } = this.platform.clock
    const dueMs = nowMs() + delayMs
    let missedMs = this.#missedMs
    const arm = (afterMs: number): Timer =>
      this.#baseClock.setTimer(
        // After a suspension the two clocks round differently. A tiny delay must still advance the time.
        this.#missedMs > 0 ? afterMs + ROUNDING_MS : afterMs,
        () => {
          if (this.#isFrozen) this.#overdue.add(fire)
          else fire()
        },
        options,
      )
    const fire = (): void => {
      if (missedMs === this.#missedMs) return callback()
      missedMs = this.#missedMs
      timer = arm(dueMs - nowMs())
    }
    let timer = arm(delayMs)
    return {
      cancel: () => {
        timer.cancel()
        this.#overdue.delete(fire)
      },
    }
  }

  #wrap(inner: Connection): Connection {
    const rules: LinkRules = {
      clock: this.#baseClock,
      delayMs: direction => this.#ways[direction].delayMs,
      // The system still sends what a frozen process has written.
      isHeld: direction => this.#ways[direction].isHeld || (direction === 'in' && this.#isFrozen),
      onGone: connection => this.#connections.delete(connection),
    }
    const connection = new ProcessConnection(inner, rules)
    this.#connections.add(connection)
    return connection
  }
}

interface LinkRules {
  readonly clock: Clock
  delayMs(direction: LinkDirection): number
  isHeld(direction: LinkDirection): boolean
  onGone(connection: ProcessConnection): void
}

/** The end of a connection that belongs to a simulated process. */
class ProcessConnection implements Connection {
  readonly remote: Endpoint
  readonly #inner: Connection
  readonly #rules: LinkRules
  /** Events that are in flight. Each is the function to run when it arrives. */
  readonly #queues: Readonly<Record<LinkDirection, DelayedQueue<() => void>>>
  #handler: ConnectionHandler | undefined
  #isPaused = false
  /** The process knows that the connection has ended. */
  #isClosed = false
  #isInnerClosed = false

  constructor(inner: Connection, rules: LinkRules) {
    this.remote = inner.remote
    this.#inner = inner
    this.#rules = rules
    const queueOf = (direction: LinkDirection): DelayedQueue<() => void> => {
      const isHeld = (): boolean => rules.isHeld(direction) || (direction === 'in' && this.#isPaused)
      return new DelayedQueue(
        { delayMs: () => rules.delayMs(direction), isHeld },
        pass => pass(),
        rules.clock,
      )
    }
    this.#queues = { in: queueOf('in'), out: queueOf('out') }
  }

  update(): void {
    for (const direction of BOTH) this.#queues[direction].update()
  }

  start(handler: ConnectionHandler): void {
    this.#handler = handler
    const arrive = (event: () => void): void => {
      if (!this.#isClosed) this.#queues.in.push(event)
    }
    this.#inner.start({
      onConnect: () => arrive(() => handler.onConnect?.()),
      onData: bytes => arrive(() => handler.onData(bytes)),
      onClose: error => {
        this.#isInnerClosed = true
        if (this.#isClosed) this.#rules.onGone(this)
        else arrive(() => this.#close(error))
      },
    })
  }

  write(bytes: Uint8Array): boolean {
    if (!this.#isClosed) this.#queues.out.push(() => void this.#inner.write(bytes))
    return true
  }

  pause(): void {
    this.#isPaused = true
    this.#inner.pause()
  }

  resume(): void {
    this.#isPaused = false
    this.#inner.resume()
    this.#queues.in.update()
  }

  end(): void {
    this.#queues.out.push(() => this.#inner.end())
  }

  /** The other side learns this as soon as bytes can pass. */
  destroy(): void {
    if (this.#isClosed) return
    this.#queues.out.push(() => this.#inner.destroy())
    onNextTurn(() => this.#close())
  }

  reset(): void {
    this.#queues.out.clear()
    this.#inner.destroy()
    this.#queues.in.push(() => this.#close(Object.assign(new Error('reset'), { code: 'ECONNRESET' })))
  }

  #close(error?: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#queues.in.clear()
    if (this.#isInnerClosed) this.#rules.onGone(this)
    this.#handler?.onClose(error)
  }
}
