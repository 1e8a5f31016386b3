import {
  CONCLAVE_VERSION,
  oldReleaseError,
  refusalOfRelease,
  type Clock,
  type Connection,
} from '@conclave/core'
import type { HostProcess, SharedSession, Testimony } from '../members/member-process.ts'
import type { NodeReport } from '../members/node-report.ts'
import type { ExtensionRequest, LeaseOffer } from './lease-messages.ts'
import { LinkError, type LinkEnd, type LinkHandler, type UnstartedLink } from './link.ts'
import {
  welcomeOf,
  type Greeting,
  type GreetingAnswer,
  type LeaderMessage,
  type NodeService,
  type WorkerIntroduction,
  type WorkerMessage,
} from './messages.ts'
import { startLink } from './own-link.ts'

export interface WorkerLinkOptions {
  readonly clock: Clock
  readonly connection: Connection | UnstartedLink
  readonly workerId: string
  /** Set if this side has opened the connection, because it has no port. */
  readonly greeting?: Greeting | undefined
  readonly onDial?: ((ticket: number) => void) | undefined
  readonly forwarder?: Forwarder | undefined
  readonly onExtension?: ((request: ExtensionRequest, link: LinkEnd) => void) | undefined
  /** Identifies this process. */
  readonly incarnation: string
  /** The node's present session. */
  readonly session: () => SharedSession
  /** What this process knows about another process. */
  readonly testify: (process: HostProcess) => Testimony
}

/** Joins callers to the nodes without a port. Both return `undefined` if the other side is not there. */
export interface Forwarder {
  forward(greeting: Greeting & { readonly type: 'use' }, caller: LinkEnd): ServiceHandler | undefined
  join(ticket: number, callee: LinkEnd): ServiceHandler | undefined
}

/** With `isFollowed`, the message waits for the next one, so that they share a write. */
export type ServiceSender = (message: object, lines?: readonly string[], isFollowed?: boolean) => void

/** Receives what a process sends to a service. */
export interface ServiceHandler {
  onMessage(message: unknown, lines: readonly string[]): void
  onClose(): void
}

export interface OfferedService extends ServiceHandler {
  /** The full names of the tasks that this node can run. */
  readonly tasks: readonly string[]
  readonly linkId?: string
}

/** How a leader introduces itself. */
export interface LeaderHello {
  readonly leaderId: string
  readonly fencingToken: bigint
  readonly lease: LeaseOffer | undefined
}

export interface WorkerLinkHandler {
  /** A leader wants to hand out work. Throw a `LinkError` to refuse it: the leader receives the message. */
  onLeader(leader: LeaderHello): WorkerIntroduction
  /** An observer subscribes to this node's reports. Returns a function that unsubscribes. */
  onObserver(send: (report: NodeReport, isRelayed?: boolean) => void, isSparse?: boolean): () => void
  /** A node without a port wants work from this node. */
  onOffer(workerId: string, link: LinkEnd): ServiceHandler
  /** A process wants to use a service of this node. Returns `undefined` if the node does not offer it. */
  onVisitor(service: NodeService, send: ServiceSender): OfferedService | undefined
  /** The link is open, so the worker may send messages. */
  onOpen(): void
  onMessage(message: LeaderMessage, lines: readonly string[]): void
  /** Called once, even if the link never opened. */
  onClose(error?: Error): void
}

/** The worker's side of a link. It accepts the connection, unless it has no port. */
export class WorkerLink {
  readonly #options: WorkerLinkOptions
  readonly #handler: WorkerLinkHandler
  readonly #link: LinkEnd
  #endReports: (() => void) | undefined
  #service: ServiceHandler | undefined

  constructor(options: WorkerLinkOptions, handler: WorkerLinkHandler) {
    this.#options = options
    this.#handler = handler
    const events: LinkHandler = {
      onConnect: () => options.greeting && this.#link.send(options.greeting),
      onMessage: (header, lines) => {
        if (this.#service === undefined) this.#onMessage(header as Greeting | LeaderMessage, lines)
        else this.#service.onMessage(header, lines)
      },
      onClose: error => {
        this.#endReports?.()
        this.#service?.onClose()
        handler.onClose(error)
      },
    }
    this.#link = startLink(options.connection, options.clock, events)
  }

  send(message: WorkerMessage, lines: readonly string[] = []): void {
    // Results often follow. In one write, they share the commit of the steps.
    if (message.type === 'steps' || message.type === 'begun') this.#link.sendSoon(message, lines)
    else this.#link.send(message, lines)
  }

  close(): void {
    this.#link.destroy()
  }

  #onMessage(message: Greeting | LeaderMessage, lines: readonly string[]): void {
    switch (message.type) {
      case 'identify':
        return this.#identify()
      case 'testify':
        return this.#answer({ type: 'testimony', testimony: this.#options.testify(message.process) })
      case 'observe':
        this.#endReports ??= this.#handler.onObserver(
          (report, isRelayed) =>
            isRelayed === true
              ? this.#link.sendLazily({ type: 'relayed', report } satisfies GreetingAnswer)
              : this.#answer({ type: 'report', report }),
          message.isSparse,
        )
        return
      case 'unobserve':
        this.#endReports?.()
        this.#endReports = undefined
        return
      case 'offer':
        this.#service = this.#handler.onOffer(message.workerId, this.#link)
        return
      case 'dial':
        return this.#options.onDial?.(message.ticket)
      case 'dialed':
        this.#service = this.#options.forwarder?.join(message.ticket, this.#link) ?? this.#ended()
        return
      case 'extend':
        return this.#options.onExtension?.(message, this.#link)
      case 'hello':
        return this.#onHello(message)
      case 'use':
        return this.#onVisitor(message)
      default:
        return this.#handler.onMessage(message, lines)
    }
  }

  /** Messages that have arrived already must not count as greetings. */
  #ended(): ServiceHandler {
    this.close()
    return { onMessage: () => {}, onClose: () => {} }
  }

  #identify(): void {
    const { workerId: nodeId, incarnation, session } = this.#options
    this.#answer({ type: 'identity', nodeId, incarnation, credentials: session() })
  }

  /** The leader closes a link that was refused. */
  #onHello({
    leaderId,
    fencingToken,
    workerId,
    release,
    answersPings,
    lease,
  }: Greeting & { readonly type: 'hello' }): void {
    try {
      if (workerId !== this.#options.workerId) throw new LinkError(`it is node ${this.#options.workerId}`)
      const who = `the leader ${leaderId}`
      const refusal =
        answersPings === true ? refusalOfRelease(who, release) : oldReleaseError(who, '0.4.0 or older')
      if (refusal !== undefined) throw new LinkError(refusal.message, refusal)
      const introduction = this.#handler.onLeader({
        leaderId,
        fencingToken: BigInt(fencingToken),
        lease,
      })
      this.#answer(welcomeOf(introduction))
    } catch (error) {
      if (!(error instanceof LinkError)) throw error
      return this.#answer({ type: 'refused', reason: error.message })
    }
    this.#handler.onOpen()
  }

  #onVisitor(greeting: Greeting & { readonly type: 'use' }): void {
    const { service, nodeId, release } = greeting
    const refusal = refusalOfRelease('the application', release)
    if (refusal !== undefined) return this.#answer({ type: 'refused', reason: refusal.message })
    if (nodeId !== this.#options.workerId) {
      this.#service = this.#options.forwarder?.forward(greeting, this.#link)
      if (this.#service !== undefined) return
      return this.#answer({ type: 'refused', reason: `it is node ${this.#options.workerId}` })
    }
    const offered = this.#handler.onVisitor(service, (message, lines = [], isFollowed) =>
      isFollowed === true ? this.#link.sendSoon(message, lines) : this.#link.send(message, lines),
    )
    if (offered === undefined)
      return this.#answer({ type: 'refused', reason: `it does not serve ${service}` })
    const { tasks, linkId, ...handler } = offered
    this.#service = handler
    this.#answer({ type: 'ready', tasks, linkId, release: CONCLAVE_VERSION })
  }

  #answer(message: GreetingAnswer): void {
    this.#link.send(message)
  }
}
