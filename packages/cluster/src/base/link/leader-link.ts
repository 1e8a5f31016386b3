import {
  codeOf,
  CONCLAVE_VERSION,
  formatEndpoint,
  oldReleaseError,
  refusalOfRelease,
  type Clock,
  type Endpoint,
  type Network,
} from '@conclave/core'
import type { LeaseOffer } from './lease-messages.ts'
import { LinkError, type LinkEnd, type LinkHandler } from './link.ts'
import type { OfferedLinks } from './offered-links.ts'
import type {
  Greeting,
  GreetingAnswer,
  LeaderMessage,
  WorkerIntroduction,
  WorkerMessage,
} from './messages.ts'
import { startLink } from './own-link.ts'

/** How the versions of OpenSSL report bytes that are no TLS record. */
const NOT_TLS_CODES = ['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG']

export interface LeaderLinkOptions {
  /** Connects only to processes that know the cluster's secret. */
  readonly network: Network
  readonly clock: Clock
  /** A node without a port has the port 0. Its link is among the `offers`. */
  readonly endpoint: Endpoint
  readonly offers?: Pick<OfferedLinks, 'claim' | 'ownLinkTo'> | undefined
  readonly leaderId: string
  /** The expected node. Another node may use that port by now. */
  readonly workerId: string
  readonly fencingToken: bigint
  readonly lease?: LeaseOffer | undefined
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
  readonly #link: LinkEnd

  constructor(options: LeaderLinkOptions, handler: LeaderLinkHandler) {
    this.#options = options
    this.#handler = handler
    const { network, clock, endpoint, leaderId, workerId, fencingToken, offers, lease } = options
    const hello: Greeting = {
      type: 'hello',
      leaderId,
      fencingToken: fencingToken.toString(),
      workerId,
      release: CONCLAVE_VERSION,
      knowsPools: true,
      answersPings: true,
      lease,
    }
    const events: LinkHandler = {
      onConnect: () => this.#link.send(hello),
      onMessage: (header, lines) => this.#onMessage(header as GreetingAnswer | WorkerMessage, lines),
      onClose: error => this.#onClose(error),
    }
    if (endpoint.port === 0 && offers !== undefined) {
      this.#link = offers.claim(workerId, events)
      return
    }
    this.#link = startLink(offers?.ownLinkTo(workerId) ?? network.connect(endpoint), clock, events)
  }

  send(message: LeaderMessage, lines: readonly string[] = []): void {
    this.#link.send(message, lines)
  }

  sendSoon(message: LeaderMessage, lines: readonly string[]): void {
    this.#link.sendSoon(message, lines)
  }

  sendLazily(message: LeaderMessage): void {
    this.#link.sendLazily(message)
  }

  close(): void {
    this.#link.destroy()
  }

  #onMessage(message: GreetingAnswer | WorkerMessage, lines: readonly string[]): void {
    switch (message.type) {
      case 'welcome': {
        const who = `node ${this.#options.workerId}`
        const refusal =
          'sentAt' in message
            ? refusalOfRelease(who, message.release)
            : oldReleaseError(who, '0.6.0 or older')
        if (refusal !== undefined) throw new LinkError(refusal.message, refusal)
        return this.#handler.onOpen(message)
      }
      case 'refused':
        throw new LinkError(`node ${this.#options.workerId} refused the link: ${message.reason}`)
      case 'results':
      case 'begun':
      case 'steps':
      case 'progress':
      case 'stepPing':
      case 'waits':
      case 'recalled':
      case 'leaving':
      case 'session':
      case 'clock':
      case 'poolOpened':
      case 'poolResized':
      case 'poolClosed':
        return this.#handler.onMessage(message, lines)
      // `OfferedLinks` takes the events. The other messages answer greetings that a leader never sends.
      case 'events':
      case 'relayed':
      case 'identity':
      case 'testimony':
      case 'ready':
      case 'report':
    }
  }

  #onClose(error?: Error): void {
    const code = codeOf(error) ?? ''
    if (!code.startsWith('ERR_SSL')) return this.#handler.onClose(error)
    const place = formatEndpoint(this.#options.endpoint)
    const problem = NOT_TLS_CODES.includes(code)
      ? 'answers without TLS'
      : "does not know the cluster's secret"
    this.#handler.onClose(new LinkError(`the process at ${place} ${problem}`, error))
  }
}
