import { HubDialer } from '@conclave/client'
import { nodeClock, nodePlatform } from '@conclave/core'
import { Seat } from '../../../hub/application/seat.ts'
import { LeaseLink } from '../../../base/link/lease-link.ts'
import { Link } from '../../../base/link/link.ts'
import type {
  BegunItem,
  Greeting,
  GreetingAnswer,
  HeldBacklogs,
  HeldItem,
  LeaderMessage,
  PoolIntroduction,
  WorkerMessage,
} from '../../../base/link/messages.ts'
import { welcomeOf } from '../../../base/link/messages.ts'
import { LeaseState } from '../../../run/permit/lease-state.ts'
import { processMs } from '../../../run/permit/thread-permit.ts'
import { ROW_CELLS, type SharedState } from './shared-state.ts'
import type { BegunBacklog, WatchdogData, WorkerNotes } from './watchdog-messages.ts'

/** Speaks for a worker whose thread is blocked: it keeps the seat and the lease, and shows the leader paused pools with their begun tasks. */
export class Deputy {
  readonly #data: WatchdogData
  readonly #state: SharedState
  readonly #notes: WorkerNotes
  readonly #dialer: HubDialer
  readonly #lease: LeaseState
  #seat: Seat | undefined
  #link: Link | undefined
  #renewals: LeaseLink | undefined
  /** How many pools had lost their tasks when the link opened. */
  #overduePools = 0

  constructor(data: WatchdogData, state: SharedState, notes: WorkerNotes) {
    this.#data = data
    this.#state = state
    this.#notes = notes
    this.#dialer = new HubDialer(data.url, data.grant)
    this.#dialer.hasLease = true
    this.#lease = new LeaseState(data.lease)
  }

  /** The watchdog has taken the gate. A link of an earlier block has named other tasks. */
  begin(): void {
    const { session } = this.#notes
    this.#end()
    const seat = new Seat({
      dialer: this.#dialer,
      cluster: this.#data.cluster,
      platform: nodePlatform,
      session,
    })
    this.#seat = seat
    seat.events.on('renewed', () => {
      // The session has expired, and the tasks with it.
      if (seat.seated!.session.sessionId !== session?.sessionId) this.#end()
      else this.#state.seatUntilMs = nodeClock.wallMs() + seat.leftMs
    })
    seat.events.on('taken', () => this.look())
  }

  /** After the block, the link stays until the worker's own link replaces it. */
  look(): void {
    if (!this.#state.isTaken) return this.#link === undefined ? this.#end() : undefined
    const { introduction } = this.#notes
    if (this.#seat?.isTaken !== true || introduction === undefined) return
    const overduePools = introduction.pools!.filter(pool => this.#isOverdue(pool)).length
    if (this.#link !== undefined && overduePools === this.#overduePools) return
    this.#overduePools = overduePools
    this.#endLink()
    const link: Link = new Link(this.#dialer.open('link'), nodeClock, {
      onConnect: () => link.send({ type: 'offer', workerId: this.#data.nodeId } satisfies Greeting),
      onMessage: header => this.#onMessage(link, header as Greeting | LeaderMessage),
      onClose: () => this.#link === link && this.#endLink(),
    })
    this.#link = link
    link.start()
  }

  #end(): void {
    void this.#seat?.close()
    this.#seat = undefined
    this.#endLink()
  }

  #endLink(): void {
    this.#renewals?.close()
    this.#link?.destroy()
    this.#link = this.#renewals = undefined
  }

  #isOverdue({ name }: PoolIntroduction): boolean {
    return this.#state.blockedMs >= (this.#notes.maxBlockedMs.get(name) ?? Infinity)
  }

  /** The worker learns of releases and aborts from its next link. */
  #onMessage(link: Link, message: Greeting | LeaderMessage): void {
    if (message.type === 'hello') this.#welcome(link, message)
    else if (message.type === 'dial') this.#putOffCaller(message.ticket)
    else if (message.type === 'recall' && message.isStrict === true)
      link.send({ pool: message.pool, type: 'recalled' } satisfies WorkerMessage)
  }

  /** Tells a caller that the worker is only blocked, so that its calls stay there. The caller closes the link. */
  #putOffCaller(ticket: number): void {
    const isBlocked = this.#notes.introduction!.pools!.some(pool => !this.#isOverdue(pool))
    const link: Link = new Link(this.#dialer.open('link'), nodeClock, {
      onConnect: () => link.send({ type: 'dialed', ticket } satisfies Greeting),
      onMessage: () =>
        link.send({
          type: 'refused',
          reason: 'its event loop is blocked',
          isBlocked,
        } satisfies GreetingAnswer),
      onClose: () => {},
    })
    link.start()
  }

  #welcome(link: Link, { lease, fencingToken }: Greeting & { readonly type: 'hello' }): void {
    const introduction = this.#notes.introduction!
    const pools = introduction.pools!.map(pool =>
      // Another incarnation tells the leader that the attempts are lost.
      this.#isOverdue(pool)
        ? { ...pool, incarnation: `${pool.incarnation}-blocked`, held: [], begun: [] }
        : { ...pool, ...begunIn(pool.name, this.#notes) },
    )
    // Only now, because a worker that has woken may have begun further tasks.
    if (!this.#state.isTaken || link !== this.#link) return link.destroy()
    if (lease !== undefined && introduction.holdsLease === true)
      this.#renewals = new LeaseLink(this.#dialer.open('link'), nodeClock, lease, {
        hasGrace: () => this.#lease.hasGrace,
        onAnswer: answer => this.#lease.onAnswer(answer, BigInt(fencingToken)),
        onClose: () => link.destroy(),
      })
    const paused = pools.map(({ begun: _begun, ...pool }) => ({ ...pool, isPaused: true }))
    link.send(welcomeOf({ ...introduction, pools: paused }))
    for (const { name, begun } of pools)
      if (begun.length > 0) link.send({ pool: name, type: 'begun', items: begun } satisfies WorkerMessage)
  }
}

function begunIn(pool: string, { rows, backlogs }: WorkerNotes): { held: HeldBacklogs; begun: BegunItem[] } {
  const items = new Map<BegunBacklog, HeldItem[]>()
  const begun: BegunItem[] = []
  for (let at = 0; at < rows.length; at += ROW_CELLS) {
    const backlog = backlogs.get(rows[at]!)
    if (backlog?.pool !== pool) continue
    if (!items.has(backlog)) items.set(backlog, [])
    items.get(backlog)!.push([rows[at + 1]!, rows[at + 2]!])
    begun.push([backlog.jobId, rows[at + 1]!, Math.floor(processMs() - rows[at + 3]!)])
  }
  return {
    held: [...items].map(([{ jobId, submittedAtMs }, own]) => ({ jobId, submittedAtMs, items: own })),
    begun,
  }
}
