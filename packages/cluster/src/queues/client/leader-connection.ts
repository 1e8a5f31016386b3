import { NoNodeError, type ZooKeeper } from '@conclave/client'
import {
  Backoff,
  deferred,
  type Deferred,
  type Logger,
  type Network,
  type Platform,
  type Timer,
} from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import { ServiceLink } from '../../link/service-link.ts'
import type { ClusterNetwork } from '../../secret/cluster-network.ts'
import type { ClusterLayout } from '../../znodes/layout.ts'
import { onDataLost } from '../../znodes/lost-data.ts'
import type { StoredValues } from '../../values/stored-values.ts'
import type { ValueStore } from '../../values/value-store.ts'
import { decodeLeaderAddress, type LeaderAddress } from '../model/leader-address.ts'
import type { QueueLeaderMessage, ProducerMessage } from '../model/messages.ts'

const RECONNECT_BACKOFF = { baseMs: 20, maxMs: 2_000 }
/** How long adds wait for a leader that may be about to begin, before they go to the inbox. */
const PATIENCE_MS = 2_000

/** What a process needs to use the queues of a cluster. */
export interface QueueSource {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
  readonly platform: Platform
  readonly logger: Logger
  readonly network: ClusterNetwork
  readonly valueStore?: ValueStore | undefined
  readonly storedValues?: StoredValues | undefined
}

export interface LeaderConnectionHandler {
  /** A new link is open. The leader knows nothing of earlier links. */
  onOpen(): void
  onMessage(message: QueueLeaderMessage, lines: readonly string[]): void
  onClose(): void
  /** The servers have lost the queues. Without `isGone`, new or restored queues have replaced them. */
  onLost(isGone: boolean): void
}

/** A link to the node that serves the queues, whichever node that is. */
export class LeaderConnection {
  /** The last address that could not be reached. It is cleared when a link opens. */
  failure: (LeaderAddress & { readonly reason: string }) | undefined
  readonly #source: QueueSource
  readonly #handler: LeaderConnectionHandler
  readonly #address: NodeCache
  readonly #backoff: Backoff
  #network: Network | undefined
  #link: ServiceLink | undefined
  #isOpen = false
  #queueFormat = 1
  #opened: Deferred<void> = deferred()
  #downAtMs: number
  #reconnect: Timer | undefined
  #isClosed = false

  constructor(source: QueueSource, handler: LeaderConnectionHandler) {
    this.#source = source
    this.#handler = handler
    this.#address = new NodeCache(source.zk, source.layout.queues.keeper)
    this.#backoff = new Backoff(source.platform.random, RECONNECT_BACKOFF)
    this.#downAtMs = source.platform.clock.nowMs()
    onDataLost(this.#address, () => {
      this.#disconnect()
      handler.onLost(this.#address.current === undefined)
    })
    for (const name of ['added', 'changed'] as const) this.#address.on(name, () => this.#connect())
    // A restore empties the address, and deletes the znodes of all producers.
    this.#address.on('changed', ({ data }) => data === null && handler.onLost(false))
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Whether the link leads to a node of 0.3.0, which would ignore own ids. */
  get isOutdated(): boolean {
    return this.#isOpen && this.#queueFormat < 2
  }

  async start(): Promise<void> {
    const [network] = await Promise.all([this.#source.network.open(), this.#address.start()])
    this.#network = network
    this.#connect()
  }

  /** Drops the message if there is no link. */
  send(message: ProducerMessage, lines?: readonly string[]): void {
    if (this.#isOpen) this.#link!.send(message, lines)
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
    await this.#address.close()
  }

  #connect(): void {
    const { platform, logger } = this.#source
    const address = decodeLeaderAddress(this.#address.current)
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
    this.#queueFormat = address.queueFormat ?? 1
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
