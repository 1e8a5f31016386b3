import { codeOf, formatEndpoint, type Clock, type Endpoint, type Network } from '@conclave/core'
import { Link, LinkError } from './link.ts'
import type {
  Greeting,
  GreetingAnswer,
  LeaderMessage,
  WorkerIntroduction,
  WorkerMessage,
} from './messages.ts'

export interface LeaderLinkOptions {
  /** Connects only to processes that know the cluster's secret. */
  readonly network: Network
  readonly clock: Clock
  readonly endpoint: Endpoint
  readonly leaderId: string
  /** The expected node. Another node may use that port by now. */
  readonly workerId: string
  readonly fencingToken: bigint
}

export interface LeaderLinkHandler {
  onOpen(introduction: WorkerIntroduction): void
  onMessage(message: WorkerMessage, lines: readonly string[]): void
  /** Called once, even if the link never opened. */
  onClose(error?: Error): void
}

/** The leader's side of a link. It connects and introduces itself. */
export class LeaderLink {
  readonly #options: LeaderLinkOptions
  readonly #handler: LeaderLinkHandler
  readonly #link: Link

  constructor(options: LeaderLinkOptions, handler: LeaderLinkHandler) {
    this.#options = options
    this.#handler = handler
    const { network, clock, endpoint, leaderId, workerId, fencingToken } = options
    const hello: Greeting = { type: 'hello', leaderId, fencingToken: fencingToken.toString(), workerId }
    this.#link = new Link(network.connect(endpoint), clock, {
      onConnect: () => this.#link.send(hello),
      onMessage: (header, lines) => this.#onMessage(header as GreetingAnswer | WorkerMessage, lines),
      onClose: error => this.#onClose(error),
    })
    this.#link.start()
  }

  send(message: LeaderMessage, lines: readonly string[] = []): void {
    this.#link.send(message, lines)
  }

  close(): void {
    this.#link.destroy()
  }

  #onMessage(message: GreetingAnswer | WorkerMessage, lines: readonly string[]): void {
    switch (message.type) {
      case 'welcome':
        return this.#handler.onOpen(message)
      case 'refused':
        throw new LinkError(`node ${this.#options.workerId} refused the link: ${message.reason}`)
      case 'results':
      case 'leaving':
      case 'session':
        return this.#handler.onMessage(message, lines)
      // These messages answer greetings that a leader never sends.
      case 'identity':
      case 'ready':
      case 'report':
    }
  }

  #onClose(error?: Error): void {
    const isStranger = codeOf(error)?.startsWith('ERR_SSL') === true
    const place = formatEndpoint(this.#options.endpoint)
    this.#handler.onClose(
      isStranger ? new LinkError(`the process at ${place} does not know the cluster's secret`, error) : error,
    )
  }
}
