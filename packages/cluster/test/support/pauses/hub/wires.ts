import {
  formatEndpoint,
  onNextTurn,
  type Clock,
  type Connection,
  type ConnectionHandler,
  type Endpoint,
  type Listener,
} from '@conclave/core'

/** A process, as the network sees it. */
interface Host {
  readonly name: string
  readonly state: 'running' | 'frozen' | 'dead'
  readonly isAwake: boolean
  readonly isCutOff: boolean
  readonly blocked: 'in' | 'out' | undefined
  readonly partedFrom: ReadonlySet<string>
  readonly latencyMs: number
  run(code: () => void): void
}

interface Packet {
  readonly content: Buffer | 'open' | 'close' | 'reset' | 'refuse'
  readonly dueMs: number
  /** Its sender was frozen, so the packet is still in that process. */
  isUnsent: boolean
}

/** Delayed packets arrive one by one, this share of their delay apart. Other events can then come between two answers. */
const SPREAD = 1 / 40

const failure = (code: string): Error => Object.assign(new Error(code), { code })

/** The network between hosts. Each direction of a connection delivers in order. */
export class Wires {
  readonly clock: Clock
  readonly ends = new Set<WireEnd>()
  /** The further delay of what this end receives. */
  delayMsTo: (end: WireEnd) => number = () => 0
  readonly #listeners = new Map<string, { host: Host; accept: (connection: Connection) => void }>()
  /** The latest process of each name. */
  readonly #hosts = new Map<string, Host>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  listen(host: Host, endpoint: Endpoint, accept: (connection: Connection) => void): Promise<Listener> {
    const [address, listener] = [formatEndpoint(endpoint), { host, accept }]
    if (host.state !== 'dead') {
      this.#listeners.set(address, listener)
      this.#hosts.set(endpoint.host, host)
    }
    const close = async () =>
      void (this.#listeners.get(address) === listener && this.#listeners.delete(address))
    return Promise.resolve({ endpoint, close })
  }

  connect(host: Host, endpoint: Endpoint): WireEnd {
    const own = new WireEnd(this, host, endpoint)
    const target = host.state === 'dead' ? undefined : this.#hosts.get(endpoint.host)
    if (target === undefined) {
      own.pair(own, undefined)
      own.receive('refuse')
      return own
    }
    const other = new WireEnd(this, target, { host: host.name, port: 0 })
    own.pair(other, undefined)
    other.pair(own, () => {
      const listener = this.#listeners.get(formatEndpoint(endpoint))
      return listener?.host === target ? listener.accept : undefined
    })
    other.receive('open')
    return own
  }

  /** Call this after each fault has ended. */
  update(): void {
    for (const end of this.ends) end.update()
  }

  /** The kernel closes the ports and the connections of a dead process. */
  abandon(host: Host): void {
    for (const [address, listener] of this.#listeners)
      if (listener.host === host) this.#listeners.delete(address)
    for (const end of this.ends) if (end.host === host) end.abandon()
    this.update()
  }
}

export class WireEnd implements Connection {
  readonly host: Host
  readonly remote: Endpoint
  readonly localAddress: string
  /** `write` copies its bytes. */
  readonly heldBytes = 0
  other!: WireEnd
  /** While this is set, what this end writes stays in its process. */
  isHeld = false
  readonly #wires: Wires
  #packets: Packet[] = []
  /** Present at a server's end until the connection is accepted. */
  #findListener: (() => ((connection: Connection) => void) | undefined) | undefined
  #handler: ConnectionHandler | undefined
  #wakesAtMs = 0
  #isPlanned = false
  #isPaused = false
  #isClosed = false

  constructor(wires: Wires, host: Host, remote: Endpoint) {
    this.#wires = wires
    this.host = host
    this.remote = remote
    this.localAddress = host.name
    wires.ends.add(this)
  }

  pair(
    other: WireEnd,
    findListener: (() => ((connection: Connection) => void) | undefined) | undefined,
  ): void {
    this.other = other
    this.#findListener = findListener
  }

  start(handler: ConnectionHandler): void {
    this.#handler = handler
    this.update()
  }

  write(bytes: Uint8Array): boolean {
    if (!this.#isClosed) this.other.receive(Buffer.from(bytes))
    return true
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.update()
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.#isClosed) return
    this.other.receive('close')
    this.#closeWith('close')
  }

  /** Both ends learn of it at once, and lose what is in flight. */
  reset(): void {
    for (const end of [this, this.other]) if (!end.#isClosed) end.#closeWith('reset')
  }

  /** Its process has died. */
  abandon(): void {
    if (this.#findListener !== undefined) return
    const { other } = this
    other.#packets = other.#packets.filter(({ isUnsent }) => !isUnsent)
    if (!other.#isClosed) other.#packets.push({ content: 'close', dueMs: other.#dueMs, isUnsent: false })
    this.#closeWith('close')
  }

  receive(content: Packet['content']): void {
    if (this.#isClosed) return
    this.#packets.push({ content, dueMs: this.#dueMs, isUnsent: this.other !== this && this.other.#isStuck })
    this.update()
  }

  update(): void {
    if (this.#isPlanned || this.#packets.length === 0) return
    this.#isPlanned = true
    onNextTurn(() => {
      this.#isPlanned = false
      this.host.run(() => this.#deliver())
    })
  }

  get #isStuck(): boolean {
    return this.isHeld || this.host.state === 'frozen'
  }

  get #isLocal(): boolean {
    return this.host === this.other.host
  }

  get #dueMs(): number {
    const latencyMs = this.#isLocal ? 0 : Math.max(this.host.latencyMs, this.other.host.latencyMs)
    const delayMs = this.#wires.delayMsTo(this)
    const dueMs = this.#wires.clock.nowMs() + latencyMs + delayMs
    return Math.max(dueMs, (this.#packets.at(-1)?.dueMs ?? -Infinity) + delayMs * SPREAD)
  }

  #closeWith(content: 'close' | 'reset'): void {
    this.#isClosed = true
    this.#packets = [{ content, dueMs: 0, isUnsent: false }]
    this.update()
  }

  /** Bytes that are due together arrive together, as on a real socket. */
  #deliver(): void {
    if (!this.other.#isStuck) for (const packet of this.#packets) packet.isUnsent = false
    const first = this.#packets[0]
    if (first === undefined || !this.#mayArrive(first)) return
    const { content } = this.#packets.shift()!
    this.update()
    if (this.#findListener !== undefined) return this.#accept(content)
    if (content === 'open') return this.#handler!.onConnect?.()
    if (typeof content === 'string') return this.#close(content)
    const chunks = [content]
    while (Buffer.isBuffer(this.#packets[0]?.content) && this.#mayArrive(this.#packets[0]))
      chunks.push(this.#packets.shift()!.content as Buffer)
    this.#handler!.onData(Buffer.concat(chunks))
  }

  #mayArrive({ dueMs, isUnsent }: Packet): boolean {
    const { clock } = this.#wires
    // The kernel of a dead process still refuses connections.
    const isReady =
      this.#findListener === undefined
        ? this.host.isAwake && this.#handler !== undefined && (!this.#isPaused || this.#isClosed)
        : this.host.state !== 'frozen'
    const isCut = (from: WireEnd): boolean =>
      from.host.isCutOff || from.host.partedFrom.has(from.other.host.name)
    const isBlocked = this.host.blocked === 'in' || this.other.host.blocked === 'out'
    const isParted = !this.#isClosed && !this.#isLocal && (isBlocked || isCut(this) || isCut(this.other))
    if (!isReady || isParted || isUnsent) return false
    if (dueMs <= clock.nowMs()) return true
    if (this.#wakesAtMs !== dueMs) clock.setTimer(dueMs - clock.nowMs(), () => this.update())
    this.#wakesAtMs = dueMs
    return false
  }

  #accept(content: Packet['content']): void {
    const accept = content === 'open' ? this.#findListener!() : undefined
    this.#findListener = undefined
    this.other.receive(accept === undefined ? 'refuse' : 'open')
    if (accept === undefined) this.#close('close')
    else accept(this)
  }

  #close(reason: 'close' | 'reset' | 'refuse'): void {
    this.#isClosed = true
    this.#packets = []
    this.#wires.ends.delete(this)
    const code = { close: undefined, reset: 'ECONNRESET', refuse: 'ECONNREFUSED' }[reason]
    this.#handler?.onClose(code === undefined ? undefined : failure(code))
  }
}
