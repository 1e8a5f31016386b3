import { SessionExpiredError, ZooKeeper, type HubGrant, type TunnelStream } from '@conclave/client'
import { codeOf, ConclaveError, messageOf } from '@conclave/core'
import type { Registration } from '@conclave/discovery'
import type { ResolvedConnection } from '../../connect/options.ts'
import { Link, LinkError } from '../../base/link/link.ts'
import { credentialsOf, shareSession, type SharedSession } from '../../base/members/member-process.ts'
import { QUEUE_FORMAT } from '../../queues/model/stored-lines.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import type { SeatAnswer, SeatRequest } from '../protocol/seat-messages.ts'

/** Then the application gets the reason, and tries again. */
const ESTABLISH_MS = 10_000

/** The session that a hub keeps for one connection of an application. */
export interface HeldSeat {
  readonly zk: ZooKeeper
  /** Whether the session is older than this object. */
  readonly isResumed?: boolean
  /** The streams of the application and of its watchdog. */
  readonly streams: Set<TunnelStream>
  /** By the id of the node. */
  readonly workers: Map<string, Promise<Registration>>
}

/** One tunnel, as the cluster sees it. @internal */
export interface HubVisitor {
  readonly grant: HubGrant
  /** Returns why the hub takes no new work now. The present work goes on, and makes room. */
  readonly whyFull?: () => string | undefined
  hasSeatStream?: boolean
  /** The stream on which a worker extends its lease, which needs no seat. */
  leaseStream?: TunnelStream
  seat?: HeldSeat | undefined
}

/**
 * The hub keeps a seat's session alive only while the application is connected. Then it lets go, so the servers alone decide
 * when the session ends, and a restarted hub needs no state.
 */
export class Seats {
  readonly #connection: ResolvedConnection
  readonly #timeoutMs: number
  /** By the credentials of their sessions. */
  readonly #held = new Map<string, HeldSeat>()
  readonly #workerIds = new Set<string>()
  readonly #links = new Set<Link>()
  #epoch = ''
  #trouble: string | undefined

  constructor(connection: ResolvedConnection, timeoutMs: number) {
    this.#connection = connection
    this.#timeoutMs = timeoutMs
  }

  /** The applications learn of a new epoch when they sit down again. */
  set epoch(epoch: string) {
    if (epoch !== this.#epoch) for (const link of this.#links) link.destroy()
    this.#epoch = epoch
  }

  set trouble(reason: string | undefined) {
    if (reason === this.#trouble) return
    this.#trouble = reason
    for (const link of this.#links) link.send({ type: 'trouble', reason } satisfies SeatAnswer)
  }

  /** Whether a connected seat has registered this node. */
  hasWorker(nodeId: string): boolean {
    return this.#workerIds.has(nodeId)
  }

  addWorker(seat: HeldSeat, nodeId: string, registering: Promise<Registration>): void {
    seat.workers.set(nodeId, registering)
    this.#workerIds.add(nodeId)
    registering.catch(() => this.removeWorker(seat, nodeId))
  }

  removeWorker(seat: HeldSeat, nodeId: string): void {
    if (seat.workers.delete(nodeId)) this.#workerIds.delete(nodeId)
  }

  accept(stream: TunnelStream, visitor: HubVisitor): void {
    if (visitor.hasSeatStream === true) return stream.destroy()
    visitor.hasSeatStream = true
    let answering: Promise<void> = Promise.resolve()
    let unanswered = 0
    const link = new Link(stream, this.#connection.platform.clock, {
      onMessage: header => {
        if (++unanswered > 2) throw new LinkError('a seat asks without waiting for its answers')
        answering = answering
          .then(() => this.#answer(header as SeatRequest, { stream, link, visitor }))
          .then(
            () => void unanswered--,
            (error: unknown) =>
              stream.destroy({
                code: codeOf(error) ?? 'HUB_FAILED',
                message: this.#trouble ?? messageOf(error),
              }),
          )
      },
      onClose: () => {
        this.#links.delete(link)
        void answering.then(() => this.#stand(stream, visitor))
      },
    })
    this.#links.add(link)
    link.start()
  }

  async close(): Promise<void> {
    for (const link of this.#links) link.destroy()
    await Promise.all([...this.#held.values()].map(({ zk }) => zk.detach()))
  }

  async #answer(
    request: SeatRequest,
    { stream, link, visitor }: { stream: TunnelStream; link: Link; visitor: HubVisitor },
  ): Promise<void> {
    if (request.type === 'sit' && visitor.seat === undefined) {
      checkServedCluster(this.#connection.layout, request.cluster)
      visitor.seat = await this.#attach(request.session)
      visitor.seat.streams.add(stream)
    }
    const { zk } = visitor.seat!
    if (request.type === 'leave') return zk.close()
    // Any request restarts the timeout of the session.
    await zk.sync('/')
    const seated = {
      session: shareSession(zk.session),
      timeoutMs: zk.session.negotiatedTimeoutMs,
      epoch: this.#epoch,
      queueFormat: QUEUE_FORMAT,
    }
    link.send({ type: 'seated', ...seated } satisfies SeatAnswer)
    if (this.#trouble !== undefined)
      link.send({ type: 'trouble', reason: this.#trouble } satisfies SeatAnswer)
  }

  #stand(stream: TunnelStream, visitor: HubVisitor): void {
    const { seat } = visitor
    visitor.hasSeatStream = false
    visitor.seat = undefined
    if (seat?.streams.delete(stream) === true && seat.streams.size === 0) void seat.zk.detach()
  }

  async #attach(session: SharedSession | undefined): Promise<HeldSeat> {
    const known = session && this.#held.get(keyOf(session))
    if (known !== undefined) return known
    const zk = await this.#connect(session).catch((error: unknown) => {
      if (!(error instanceof SessionExpiredError)) throw error
      return this.#connect(undefined)
    })
    const key = keyOf(shareSession(zk.session))
    const isResumed = session?.sessionId === shareSession(zk.session).sessionId
    const seat: HeldSeat = { zk, isResumed, streams: new Set(), workers: new Map() }
    // Two clients would take the session from each other for ever.
    void this.#held.get(key)?.zk.detach()
    this.#forget(key)
    this.#held.set(key, seat)
    zk.on('state', ({ state }) => {
      if (state !== 'closed') return
      if (this.#held.get(key) === seat) this.#forget(key)
      for (const stream of seat.streams) stream.destroy()
    })
    return seat
  }

  #forget(key: string): void {
    const seat = this.#held.get(key)
    this.#held.delete(key)
    for (const nodeId of seat?.workers.keys() ?? []) this.removeWorker(seat!, nodeId)
  }

  #connect(session: SharedSession | undefined): Promise<ZooKeeper> {
    return ZooKeeper.connect(this.#connection.connect, {
      ...this.#connection.session,
      logger: undefined,
      signal: undefined,
      sessionTimeoutMs: this.#timeoutMs,
      establishTimeoutMs: ESTABLISH_MS,
      renewSession: false,
      session: session && credentialsOf(session),
    })
  }
}

export function checkServedCluster({ cluster }: ClusterLayout, wanted: string): void {
  if (wanted !== cluster)
    throw new ConclaveError(
      `there is no cluster '${wanted}': this hub serves the cluster '${cluster}'; to tell programs apart, use --name`,
      {
        code: 'NO_CLUSTER',
      },
    )
}

function keyOf({ sessionId, sessionPassword }: SharedSession): string {
  return `${sessionId} ${sessionPassword}`
}
