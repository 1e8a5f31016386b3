import { Backoff, type Endpoint, type Network, type Platform, type Timer } from '@conclave/core'
import { Link } from '../../base/link/link.ts'
import type { Greeting, GreetingAnswer } from '../../base/link/messages.ts'
import type { NodeReport } from '../../base/members/node-report.ts'

const RECONNECT_BACKOFF = { baseMs: 50, maxMs: 2_000 }

export interface ReportHandler {
  onReport(report: NodeReport): void
  onLost(nodeId: string): void
}

/** Receives the reports of one node. A lost connection is made again until `close`. */
export class ReportLink {
  readonly #platform: Platform
  readonly #network: Network
  readonly #endpoint: Endpoint
  readonly #handler: ReportHandler
  readonly #backoff: Backoff
  #link: Link | undefined
  /** Set by the first report of a connection. */
  #nodeId: string | undefined
  #reconnect: Timer | undefined
  #isClosed = false

  constructor(platform: Platform, network: Network, endpoint: Endpoint, handler: ReportHandler) {
    this.#platform = platform
    this.#network = network
    this.#endpoint = endpoint
    this.#handler = handler
    this.#backoff = new Backoff(platform.random, RECONNECT_BACKOFF)
    this.#connect()
  }

  get isOpen(): boolean {
    return this.#nodeId !== undefined
  }

  close(): void {
    this.#isClosed = true
    this.#reconnect?.cancel()
    this.#link?.destroy()
  }

  #connect(): void {
    const link = new Link(this.#network.connect(this.#endpoint), this.#platform.clock, {
      onConnect: () => link.send({ type: 'observe' } satisfies Greeting),
      onMessage: message => this.#onMessage(message as GreetingAnswer),
      onClose: () => this.#onClose(),
    })
    this.#link = link
    link.start()
  }

  #onMessage(message: GreetingAnswer): void {
    if (message.type === 'relayed' && !this.#isClosed) return this.#handler.onReport(message.report)
    if (message.type !== 'report' || this.#isClosed) return
    this.#nodeId = message.report.nodeId
    this.#backoff.reset()
    this.#handler.onReport(message.report)
  }

  #onClose(): void {
    if (this.#isClosed) return
    const nodeId = this.#nodeId
    this.#nodeId = undefined
    this.#reconnect = this.#platform.clock.setTimer(this.#backoff.nextDelayMs(), () => this.#connect(), {
      unref: true,
    })
    if (nodeId !== undefined) this.#handler.onLost(nodeId)
  }
}
