// All links of a node end here. The first message of a link says who wants what, and `NodeLinks` then connects it
// with one part of the node. A leader gets the worker, a producer gets the queues, and an observer gets the reports.

import {
  codeOf,
  withFields,
  type Clock,
  type Connection,
  type Endpoint,
  type Listener,
  type Logger,
  type Network,
} from '@conclave/core'
import { testify } from '../../base/death/local-witness.ts'
import type { UnstartedLink } from '../../base/link/link.ts'
import type { Greeting, NodeService } from '../../base/link/messages.ts'
import { OfferedLinks } from '../../base/link/offered-links.ts'
import {
  WorkerLink,
  type ServiceSender,
  type OfferedService,
  type WorkerLinkHandler,
} from '../../base/link/worker-link.ts'
import type { HostProcess, SharedSession, Testimony } from '../../base/members/member-process.ts'
import type { QueueService } from '../../queues/leader/queue-service.ts'
import type { NodeValues } from '../../storage/values/node-values.ts'
import type { Worker } from '../worker/worker.ts'
import { openLinkPort } from './link-port.ts'

export interface NodeLinksOptions {
  readonly clock: Clock
  readonly logger: Logger
  readonly nodeId: string
  /** The address to listen on. Port 0: any free port. Absent: the node opens its links itself. */
  readonly listen: Endpoint | undefined
  /** Accepts only processes that know the cluster's secret. */
  readonly network: Pick<Network, 'connect' | 'listen'>
  readonly session: () => SharedSession
  readonly worker: Worker
  /** Absent for the worker of a hub. */
  readonly values: Pick<NodeValues, 'accept'> | undefined
  /** Present while this node serves the queues. */
  readonly queues: () => Pick<QueueService, 'accept'> | undefined
}

/** A link that the node has opened itself. */
interface Dialed {
  readonly endpoint: Endpoint
  readonly greeting: Greeting
  readonly onClose?: (error?: Error) => void
}

/** A node's port, the links that it has accepted or opened, and the links that other nodes have offered to it. */
export class NodeLinks {
  readonly offers: OfferedLinks
  readonly #options: NodeLinksOptions
  readonly #logger: Logger
  readonly #links = new Set<WorkerLink>()
  #listener: Listener | undefined
  #isClosed = false

  constructor(options: NodeLinksOptions) {
    const { nodeId: workerId, worker } = options
    this.#options = options
    this.#logger = withFields(options.logger, { workerId })
    this.offers = new OfferedLinks(
      {
        onReport: report => worker.reporter.relay(report),
        onEvents: (ownerId, events) => worker.recentLogs.add(ownerId, events),
      },
      { workerId, accept: link => this.accept(link) },
    )
  }

  /** What this process knows about another process. */
  readonly testify = (process: HostProcess): Testimony => testify(this.#options.worker.hostProcess, process)

  /** Absent for a node without a port. */
  get endpoint(): Endpoint | undefined {
    return this.#listener?.endpoint
  }

  /** Opens the port. Throws `ListenError`. */
  async start(): Promise<void> {
    const { network, listen } = this.#options
    if (listen === undefined) return
    this.#listener = await openLinkPort(
      endpoint => network.listen(endpoint, connection => this.#link(connection)),
      listen,
      this.#logger,
    )
  }

  /** Serves a link that has not come through the node's port. */
  accept(link: UnstartedLink): void {
    if (this.#isClosed) link.destroy()
    else this.#link(link)
  }

  /** Opens a link to a node that leads, or soon may. `onClose` is called once. Returns a function that closes the link. */
  offer(
    endpoint: Endpoint,
    onClose: (error?: Error) => void,
    wrap?: (connection: Connection) => UnstartedLink,
  ): () => void {
    const connection = this.#options.network.connect(endpoint)
    const greeting = { type: 'offer', workerId: this.#options.nodeId } as const
    const link = this.#link(wrap?.(connection) ?? connection, { endpoint, greeting, onClose })
    return () => link.close()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const link of this.#links) link.close()
    await this.#listener?.close()
  }

  #link(connection: Connection | UnstartedLink, dialed?: Dialed): WorkerLink {
    const { clock, nodeId, session, worker } = this.#options
    const link: WorkerLink = new WorkerLink(
      {
        clock,
        connection,
        workerId: nodeId,
        greeting: dialed?.greeting,
        forwarder: this.offers,
        onExtension: (request, from) => this.offers.events.emit('extension', { request, link: from }),
        onDial: dialed && (ticket => this.#dial(dialed.endpoint, ticket)),
        incarnation: worker.incarnation,
        session,
        testify: this.testify,
      },
      {
        onObserver: this.#observe,
        onOffer: (id, offered) => this.offers.accept(id, offered),
        onVisitor: (service, send) => this.#serve(service, send),
        onLeader: leader => worker.onLeader(link, leader),
        onOpen: () => worker.onLinked(),
        onMessage: (message, lines) => worker.onMessage(link, message, lines),
        onClose: error => {
          this.#links.delete(link)
          // Do not log the errors of links that this node has opened, because a dead leader refuses each
          // attempt to connect. The owner of the offer decides when to warn.
          if (error !== undefined && dialed === undefined) this.#logEnd(error)
          worker.onUnlinked(link)
          dialed?.onClose?.(error)
        },
      },
    )
    this.#links.add(link)
    return link
  }

  #dial(endpoint: Endpoint, ticket: number): void {
    this.#link(this.#options.network.connect(endpoint), { endpoint, greeting: { type: 'dialed', ticket } })
  }

  /** An observer also gets the reports of the nodes that have offered their links to this node. */
  readonly #observe: WorkerLinkHandler['onObserver'] = (send, isSparse) => {
    const { reporter } = this.#options.worker
    const end = reporter.observe(send, isSparse)
    for (const report of this.offers.idleReports()) send(report, true)
    this.offers.setObserved(true)
    return () => {
      end()
      this.offers.setObserved(reporter.isObserved)
    }
  }

  #serve(service: NodeService, send: ServiceSender): OfferedService | undefined {
    const { worker, values, queues } = this.#options
    const servers = { calls: worker.calls, events: worker.recentLogs, values, queues: queues() }
    const handler = servers[service]?.accept(send)
    return handler && { tasks: worker.tasks, ...handler }
  }

  #logEnd(error: Error): void {
    // A reset is normal: observers and callers exit without reading their last messages.
    const level = codeOf(error) === 'ECONNRESET' || codeOf(error) === 'EPIPE' ? 'info' : 'warn'
    this.#logger.log(level, 'a link has ended', { reason: error.message })
  }
}
