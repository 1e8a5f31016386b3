import { isTransient, outsideRequests, shutdownOf, type ZooKeeper } from '@conclave/client'
import { Backoff, deferred, isRecord, messageOf, sleep, uuid, warnAloud } from '@conclave/core'
import { GroupMembership, PersistentNode, type Topic } from '@conclave/recipes'
import { PIECES_PER_RECEIPT, type Frame, type Receipt } from './frames.ts'
import { Inbox } from './inbox.ts'
import { Outbox } from './outbox.ts'
import { decodePacket, encodePacket } from './packet-codec.ts'
import { PieceWindow } from './piece-window.ts'

const WARNING_INTERVAL_MS = 10_000

interface ChannelEvents {
  readonly onPacket: (from: string, packet: unknown) => void
  /** This server may have missed packets. */
  readonly onGap: () => void
  readonly onLeft: (id: string) => void
}

/**
 * Connects one server with the others: a topic carries their packets, and a group lists them without heartbeat messages.
 * A server subscribes before it joins the group, so each listed server gets every later packet.
 */
export class Channel {
  readonly id: string
  /** Resolves when this server has subscribed and knows the others. */
  readonly joined: Promise<void>
  /** Resolves after the first attempt to join, whatever its outcome. */
  readonly attempted: Promise<void>
  readonly #zk: ZooKeeper
  readonly #topic: Topic
  readonly #events: ChannelEvents
  readonly #window: PieceWindow
  readonly #outbox: Outbox
  readonly #inbox: Inbox
  readonly #closing = new AbortController()
  readonly #warnedAtMs = new Map<string, number>()
  #group: GroupMembership | undefined
  #listing: PersistentNode | undefined
  #hasLeft = false

  constructor(zk: ZooKeeper, topic: Topic, events: ChannelEvents) {
    const [joined, attempted] = [deferred(), deferred()]
    this.id = uuid(zk.platform.random)
    this.joined = joined.promise
    this.attempted = attempted.promise
    this.#zk = zk
    this.#topic = topic
    this.#events = events
    this.#window = new PieceWindow(zk, () => [this.id, ...this.others])
    this.#inbox = new Inbox(zk.platform.clock, events.onGap)
    this.#outbox = new Outbox({
      id: this.id,
      window: this.#window,
      publish: frame => this.joined.then(() => this.#publish(frame)),
      onOverflow: () =>
        this.warn('too many events wait for the other replicas, whose clients must reconnect'),
    })
    void outsideRequests(() => this.#join(joined.resolve, attempted.resolve))
  }

  get others(): string[] {
    return [...(this.#group?.members.keys() ?? [])].filter(id => id !== this.id)
  }

  /** Set while packets are pending. */
  get flushed(): Promise<void> | undefined {
    return this.#outbox.flushed
  }

  /** Throws if the packet cannot be encoded, or is too large. */
  send(packet: unknown): void {
    this.#outbox.add(encodePacket(packet))
  }

  /** The others stop waiting for this server. It can still send and receive. */
  leave(): void {
    this.#hasLeft = true
    this.#listing?.close().catch(() => {})
  }

  /** Stops receiving. Pending and later packets are still sent. */
  close(): void {
    this.#closing.abort()
    this.#group?.close().catch(() => {})
  }

  warn(problem: string, error?: unknown): void {
    const { clock, logger } = shutdownOf(this.#zk).settings
    if (clock.nowMs() - (this.#warnedAtMs.get(problem) ?? -Infinity) < WARNING_INTERVAL_MS) return
    this.#warnedAtMs.set(problem, clock.nowMs())
    const reason = error === undefined ? undefined : messageOf(error)
    warnAloud(logger, `Socket.IO: ${problem}`, { topic: this.#topic.name, reason })
  }

  async #join(onJoined: () => void, onAttempted: () => void): Promise<void> {
    const [zk, path, { signal }] = [this.#zk, `/socket.io/${this.#topic.name}`, this.#closing]
    const wait = { signal, timeoutMs: Infinity }
    const steps = [
      async () => {
        await this.#topic.subscribe(message => this.#receive(message), {
          ...wait,
          onMissed: ({ reason }) => reason !== 'invalid' && this.#events.onGap(),
        })
        // Clients that have connected during an outage have missed the events so far.
        this.#events.onGap()
      },
      async () => {
        if (this.#hasLeft) return
        this.#listing = new PersistentNode(zk, `${path}/${this.id}`)
        await this.#listing.start(wait)
      },
      async () => {
        this.#group = new GroupMembership(zk, path)
        this.#group.on('left', ({ id }) => {
          this.#window.confirm(id, Infinity)
          this.#events.onLeft(id)
        })
        await this.#group.start(wait)
      },
    ]
    for (const step of steps)
      await this.#retry(step, error => {
        if (!this.#hasLeft) this.warn('this server cannot join the other replicas; retrying', error)
        onAttempted()
        return !signal.aborted
      })
    onJoined()
    onAttempted()
  }

  /** Repeats a frame even if its outcome is unknown, because receivers drop duplicates. */
  async #publish(frame: Frame): Promise<void> {
    const isSent = await this.#retry(
      () => this.#topic.publish(frame, { timeoutMs: Infinity }),
      error => {
        if (!isTransient(error)) this.warn('events cannot reach the other replicas; retrying', error)
        return true
      },
    )
    if (!isSent && this.others.length > 0)
      this.warn('events have not reached the other replicas, because the connection is closed')
  }

  /** Resolves with `false` when the connection ends, or when `onError` returns `false`. */
  async #retry(action: () => Promise<void>, onError: (error: unknown) => boolean): Promise<boolean> {
    const { clock, random } = this.#zk.platform
    const backoff = new Backoff(random)
    const isClosed = (): boolean => this.#zk.state === 'closed'
    while (!isClosed()) {
      try {
        await action()
        return true
      } catch (error) {
        if (isClosed() || !onError(error)) break
      }
      await sleep(clock, backoff.nextDelayMs())
    }
    return false
  }

  async #receive(json: unknown): Promise<void> {
    if (!isRecord(json) || typeof json.from !== 'string')
      throw new TypeError("the message does not come from Socket.IO's adapter")
    const message = json as unknown as Frame | Receipt
    const { from } = message
    if ('confirms' in message) {
      if (message.to === this.id) this.#window.confirm(from, message.confirms)
      return
    }
    // A receipt bypasses the outbox, which may itself wait for receipts. A lost receipt only delays the sender.
    if ('piece' in message && message.piece.serial % PIECES_PER_RECEIPT === 0)
      this.#topic.publish({ from: this.id, to: from, confirms: message.piece.serial }).catch(() => {})
    if (from === this.id) return
    for (const text of await this.#inbox.read(message)) {
      try {
        this.#events.onPacket(from, decodePacket(text))
      } catch (error) {
        this.warn('an event of another replica was not handled', error)
      }
    }
  }
}
