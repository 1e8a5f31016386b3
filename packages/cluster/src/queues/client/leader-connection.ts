import { NoNodeError } from '@conclave/client'
import { Backoff, deferred, type Deferred, type Network, type Timer } from '@conclave/core'
import { ServiceLink } from '../../base/link/service-link.ts'
import type { LinkSource } from '../../base/secret/cluster-network.ts'
import type { ValueSource } from '../../storage/values/value-client.ts'
import type { LeaderAddress } from '../model/leader-address.ts'
import type { QueueLeaderMessage, ProducerMessage } from '../model/messages.ts'
import type { LeaderFinder, LeaderListener, QueueRoute } from './queue-route.ts'

/** How long adds wait for a leader that may be about to begin, before they go to the inbox. */
const PATIENCE_MS = 2_000

/** What a process needs to use the queues of a cluster. */
export type QueueSource = LinkSource & ValueSource

export interface RoutedSource extends QueueSource {
  readonly route: QueueRoute
}

export interface LeaderConnectionHandler extends Pick<LeaderListener, 'onLost'> {
  /** A new link is open. The leader knows nothing of earlier links. */
  onOpen(): void
  onMessage(message: QueueLeaderMessage, lines: readonly string[]): void
  onClose(): void
}

/** A link to the node that serves the queues, whichever node that is. */
export class LeaderConnection {
  /** The last address that could not be reached. It is cleared when a link opens. */
  failure: (LeaderAddress & { readonly reason: string }) | undefined
  readonly #source: QueueSource
  readonly #handler: LeaderConnectionHandler
  readonly #finder: LeaderFinder
  readonly #backoff: Backoff
  #network: Pick<Network, 'connect'> | undefined
  #link: ServiceLink | undefined
  #isOpen = false
  #opened: Deferred<void> = deferred()
  #downAtMs: number
  #reconnect: Timer | undefined
  #isClosed = false

  constructor(source: RoutedSource, handler: LeaderConnectionHandler) {
    this.#source = source
    this.#handler = handler
    this.#backoff = new Backoff(source.platform.random, source.route.backoff)
    this.#downAtMs = source.platform.clock.nowMs()
    this.#finder = source.route.findLeader({
      onAddress: () => this.#connect(),
      onLost: isGone => {
        this.#disconnect()
        handler.onLost(isGone)
      },
    })
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  async start(): Promise<void> {
    this.#network = await this.#finder.start()
    this.#connect()
  }

  /** Drops the message if there is no link. */
  send(message: ProducerMessage, lines?: readonly string[]): void {
    if (this.#isOpen) this.#link!.send(message, lines)
  }

  /** Resolves when the link is open, or this object is closed. */
  get opened(): Promise<void> {
    return this.#opened.promise
  }

  /** Resolves when the link is open, or when waiting for it is no longer worth the time. */
  async awaitBriefly(): Promise<void> {
    const {
      zk,
      layout,
      platform: { clock },
    } = this.#source
    const waited = deferred<void>()
    const timer = clock.setTimer(Math.max(0, this.#downAtMs + PATIENCE_MS - clock.nowMs()), () =>
      waited.resolve(),
    )
    const withoutNodes = (): void => {
      this.#downAtMs = clock.nowMs()
      waited.resolve()
    }
    zk.getChildren(layout.election).then(
      ({ children }) => children.length === 0 && withoutNodes(),
      (error: unknown) => error instanceof NoNodeError && withoutNodes(),
    )
    await Promise.race([waited.promise, this.#opened.promise])
    timer.cancel()
  }

  /** Gives up the link, and opens another one. */
  reset(): void {
    this.#disconnect()
    if (!this.#isClosed)
      this.#reconnect = this.#source.platform.clock.setTimer(this.#backoff.nextDelayMs(), () =>
        this.#connect(),
      )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#disconnect()
    this.#opened.resolve()
    await this.#finder.close()
  }

  #connect(): void {
    const { platform, logger } = this.#source
    const address = this.#finder.address
    if (this.#network === undefined || this.#isClosed || address === undefined) return
    this.#disconnect()
    if (this.failure?.nodeId !== address.nodeId) this.failure = { ...address, reason: 'it does not answer' }
    const link: ServiceLink = new ServiceLink(
      { network: this.#network, clock: platform.clock, ...address, service: 'queues' },
      {
        onOpen: () => {
          if (this.#link !== link) return
          this.#isOpen = true
          this.failure = undefined
          this.#backoff.reset()
          this.#opened.resolve()
          this.#handler.onOpen()
        },
        onMessage: (message, lines) => {
          if (this.#link !== link) return
          if ((message as QueueLeaderMessage).type === 'deposed') this.reset()
          else this.#handler.onMessage(message as QueueLeaderMessage, lines)
        },
        onClose: error => {
          if (this.#link !== link) return
          if (!this.#isOpen && error !== undefined) this.failure = { ...address, reason: error.message }
          logger.log(this.#isOpen ? 'info' : 'debug', 'no link for queues', {
            nodeId: address.nodeId,
            reason: error?.message,
          })
          this.reset()
        },
      },
    )
    this.#link = link
  }

  #disconnect(): void {
    const link = this.#link
    this.#link = undefined
    this.#reconnect?.cancel()
    link?.close()
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#opened = deferred()
    this.#downAtMs = this.#source.platform.clock.nowMs()
    this.#handler.onClose()
  }
}
