import { TypedEmitter } from '@conclave/core'
import type { NodeReport } from '../members/node-report.ts'
import type { TaskEvent } from '../tasks/task-event.ts'
import type { ExtensionRequest } from './lease-messages.ts'
import { passingTo, type LinkEnd, type LinkHandler } from './link.ts'
import type { Greeting, GreetingAnswer, WorkerMessage } from './messages.ts'
import { OwnLink } from './own-link.ts'
import type { Forwarder, ServiceHandler } from './worker-link.ts'

/** Beyond this many nodes, the reports of the idle ones would keep the leader busy. */
const MAX_EAGER_REPORTERS = 50

/** Gets what other processes would ask the nodes without a port for. */
export interface Relay {
  onReport(report: NodeReport): void
  onEvents(ownerId: string, events: readonly TaskEvent[]): void
}

/** The worker of this node. Its leader needs no socket to reach it. */
export interface OwnWorker {
  readonly workerId: string
  accept(link: OwnLink): void
}

interface Offer {
  readonly link: LinkEnd
  /** The leader that uses the link. */
  user: LinkHandler | undefined
  /** The callers whose links go to this node. */
  readonly callers: Set<LinkEnd>
  idleReport?: NodeReport | undefined
}

/** The links that nodes without a port have opened to this node. Each waits until this node leads, and claims it. */
export class OfferedLinks implements Forwarder {
  /** Only a leader listens. The workers repeat their requests. */
  readonly events = new TypedEmitter<{ extension: { request: ExtensionRequest; link: LinkEnd } }>()
  readonly #relay: Relay
  readonly #own: OwnWorker | undefined
  readonly #offers = new Map<string, Offer>()
  /** The claims that wait for an offer, by the id of the worker. */
  readonly #claims = new Map<string, (offer: Offer) => void>()
  /** The callers and the leases that wait for a node to dial, by their tickets. */
  readonly #expected = new Map<number, (callee: LinkEnd) => ServiceHandler>()
  #lastTicket = 0
  #isObserved = false

  constructor(relay: Relay, own?: OwnWorker) {
    this.#relay = relay
    this.#own = own
  }

  /** Returns `undefined` unless the worker is that of this node. */
  ownLinkTo(workerId: string): OwnLink | undefined {
    if (workerId !== this.#own?.workerId) return undefined
    const link = new OwnLink()
    this.#own.accept(link.other)
    return link
  }

  accept(workerId: string, link: LinkEnd): ServiceHandler {
    const offer: Offer = { link, user: undefined, callers: new Set() }
    // Close the worker's earlier links. It has given them up, although this side may not have noticed.
    const earlier = this.#offers.get(workerId)
    for (const each of earlier === undefined ? [] : [earlier.link, ...earlier.callers]) each.destroy()
    this.#offers.set(workerId, offer)
    if (this.#isObserved) link.send(this.#observation())
    this.#claims.get(workerId)?.(offer)
    return {
      onMessage: (header, lines) => {
        const message = header as GreetingAnswer | WorkerMessage
        if (message.type === 'report') {
          offer.idleReport = message.report.nextReportMs === undefined ? undefined : message.report
          this.#relay.onReport(message.report)
        } else if (message.type === 'events') this.#relay.onEvents(message.ownerId, message.events)
        else offer.user?.onMessage(message, lines)
      },
      onClose: () => {
        if (this.#offers.get(workerId) === offer) this.#offers.delete(workerId)
        offer.user?.onClose()
      },
    }
  }

  /** Acts like a new connection to the worker: `onConnect` follows once the worker has offered a link. */
  claim(workerId: string, user: LinkHandler): LinkEnd {
    let link: LinkEnd | undefined
    const take = (offer: Offer): void => {
      this.#claims.delete(workerId)
      offer.user = user
      link = offer.link
      user.onConnect?.()
    }
    this.#claims.set(workerId, take)
    queueMicrotask(() => {
      const offer = this.#offers.get(workerId)
      if (offer !== undefined && offer.user === undefined && this.#claims.get(workerId) === take) take(offer)
    })
    return {
      send: (header, lines) => link?.send(header, lines),
      sendSoon: (header, lines) => link?.sendSoon(header, lines),
      sendLazily: header => link?.sendLazily(header),
      destroy: reason => {
        if (this.#claims.get(workerId) === take) this.#claims.delete(workerId)
        link?.destroy(reason)
      },
    }
  }

  /** A caller gets a link of its own, so that its large inputs delay no task. */
  forward(greeting: Greeting & { readonly type: 'use' }, caller: LinkEnd): ServiceHandler | undefined {
    const offer = this.#offers.get(greeting.nodeId)
    if (offer === undefined) return undefined
    let toCallee: ServiceHandler | undefined
    const { ticket, cancel } = this.expect(callee => {
      toCallee = passingTo(callee)
      callee.send(greeting)
      return passingTo(caller)
    })
    offer.callers.add(caller)
    offer.link.send({ type: 'dial', ticket } satisfies Greeting)
    return {
      onMessage: (header, lines) => toCallee?.onMessage(header, lines),
      onClose: () => (cancel(), offer.callers.delete(caller), toCallee?.onClose()),
    }
  }

  /** Returns a ticket with which a node can dial once. */
  expect(onLink: (link: LinkEnd) => ServiceHandler): {
    readonly ticket: number
    readonly cancel: () => void
  } {
    const ticket = ++this.#lastTicket
    this.#expected.set(ticket, onLink)
    return { ticket, cancel: () => void this.#expected.delete(ticket) }
  }

  join(ticket: number, callee: LinkEnd): ServiceHandler | undefined {
    const onLink = this.#expected.get(ticket)
    this.#expected.delete(ticket)
    return onLink?.(callee)
  }

  /** The workers send reports only while somebody observes this node. */
  setObserved(isObserved: boolean): void {
    if (isObserved === this.#isObserved) return
    this.#isObserved = isObserved
    for (const offer of this.#offers.values()) {
      offer.idleReport = undefined
      offer.link.send(this.#observation())
    }
  }

  /** The last reports of the nodes for which a new observer would wait long. */
  idleReports(): NodeReport[] {
    return [...this.#offers.values()].flatMap(({ idleReport }) => idleReport ?? [])
  }

  #observation(): Greeting {
    if (!this.#isObserved) return { type: 'unobserve' }
    return { type: 'observe', isSparse: this.#offers.size > MAX_EAGER_REPORTERS || undefined }
  }
}
