import {
  CONCLAVE_VERSION,
  formatEndpoint,
  refusalOfRelease,
  type Clock,
  type Endpoint,
  type Network,
  type Timer,
} from '@conclave/core'
import { Link, LinkError, type LinkEnd, type LinkHandler } from './link.ts'
import type { Greeting, GreetingAnswer, NodeService } from './messages.ts'
import { OwnLink, type LocalNode } from './own-link.ts'

/** A live node on the same network answers much sooner. */
const OPEN_TIMEOUT_MS = 2_000

export interface ServiceLinkOptions {
  /** Connects only to processes that know the cluster's secret. */
  readonly network: Pick<Network, 'connect'>
  readonly clock: Clock
  readonly endpoint: Endpoint
  /** The expected node. Another node may use that port by now. */
  readonly nodeId: string
  readonly service: NodeService
  /** The node that listens at `endpoint`, if it is in this thread. */
  readonly local?: LocalNode | undefined
}

export interface ServiceLinkHandler {
  /** `tasks` are the full names of the tasks that the node can run. */
  onOpen(tasks: readonly string[], linkId: string | undefined): void
  onMessage(message: unknown, lines: readonly string[]): void
  /** Called once, even if the link never opened. */
  onClose(error?: Error): void
}

/** The advice for a process that reaches the servers, but not the port of a node. */
export function cannotReach(who: string, endpoint: Endpoint, reason: string): string {
  return `this process cannot reach ${who} at ${formatEndpoint(endpoint)} (${reason}); open that port, or give the node an --advertised-host`
}

/** A link to a service that each node offers to processes of the cluster. */
export class ServiceLink {
  /** The node has refused the link only because its thread is blocked. */
  isNodeBlocked = false
  hasConnected = false
  readonly #link: LinkEnd
  readonly #opening: Timer

  constructor(
    { network, clock, endpoint, nodeId, service, local }: ServiceLinkOptions,
    handler: ServiceLinkHandler,
  ) {
    let isOpen = false
    const onAnswer = (answer: GreetingAnswer): void => {
      this.isNodeBlocked = answer.type === 'refused' && answer.isBlocked === true
      if (answer.type === 'refused') throw new LinkError(`node ${nodeId} refused the link: ${answer.reason}`)
      if (answer.type !== 'ready') throw new LinkError(`node ${nodeId} answered '${answer.type}'`)
      const refusal = refusalOfRelease(`node ${nodeId}`, answer.release ?? '0.5.0 or older')
      if (refusal !== undefined) throw new LinkError(refusal.message, refusal)
      isOpen = true
      this.#opening.cancel()
      handler.onOpen(answer.tasks, answer.linkId)
    }
    const events: LinkHandler = {
      onConnect: () => {
        this.hasConnected = true
        this.#link.send({ type: 'use', service, nodeId, release: CONCLAVE_VERSION } satisfies Greeting)
      },
      onMessage: (message, lines) => {
        if (isOpen) handler.onMessage(message, lines)
        else onAnswer(message as GreetingAnswer)
      },
      onClose: error => {
        this.#opening.cancel()
        handler.onClose(error)
      },
    }
    const link = local === undefined ? new Link(network.connect(endpoint), clock, events) : new OwnLink()
    this.#link = link
    this.#opening = clock.setTimer(OPEN_TIMEOUT_MS, () => {
      this.#link.destroy(new LinkError(`node ${nodeId} does not answer`))
    })
    link.start(events)
    if (link instanceof OwnLink) local!.accept(link.other)
  }

  send(message: object, lines: readonly string[] = []): void {
    this.#link.send(message, lines)
  }

  /** See `Link.sendSoon`. */
  sendSoon(message: object, lines: readonly string[] = []): void {
    this.#link.sendSoon(message, lines)
  }

  close(): void {
    this.#link.destroy()
  }

  /** Closes the link once the messages of `sendSoon` have left. */
  closeSoon(): void {
    void Promise.resolve().then(() => this.close())
  }
}
