import {
  Backoff,
  codeOf,
  formatEndpoint,
  type Endpoint,
  type Logger,
  type Network,
  type Platform,
  type Timer,
} from '@conclave/core'
import type { DeathWatch } from '../../base/death/death-watch.ts'
import type { MemberProcess } from '../../base/members/member-process.ts'
import { LeaderLink } from '../../base/link/leader-link.ts'
import { EXTENSION_INTERVAL_MS } from '../../base/link/lease-messages.ts'
import { nodeIdOf, type WorkerIntroduction, type WorkerMessage } from '../../base/link/messages.ts'
import type { Moment } from '../../base/link/moment.ts'
import type { OfferedLinks } from '../../base/link/offered-links.ts'
import { CUT_OFF_TIMEOUTS, type Presence } from '../../base/members/presence.ts'
import type { UnreachableWorker } from '../../base/members/unreachable-workers.ts'
import type { Leases } from '../leases/leases.ts'
import { WorkerChannel } from './worker-channel.ts'

/** A worker that is registered but has no link for this long counts as unreachable. */
export const LINK_GRACE_MS = 1_000
/** A lease extension shows that the worker's link is on its way, so the worker has until its next extension. */
const EXTENDED_GRACE_MS = EXTENSION_INTERVAL_MS + LINK_GRACE_MS
/** A worker notices a silent link at most this much later than the leader. */
const NOTICE_MS = 20_000
/** For nodes that publish no `Presence`. */
const DEFAULT_SESSION_TIMEOUT_MS = 10_000

const RECONNECT_BACKOFF = { baseMs: 20, maxMs: 1_000 }

/** The messages that concern the worker's tasks. */
export type WorkMessage = Exclude<WorkerMessage, { readonly type: 'session' | 'clock' | 'events' }>

export interface WorkerLinksOptions {
  readonly platform: Platform
  readonly logger: Logger
  /** Connects only to processes that know the cluster's secret. */
  readonly network: Network
  readonly leaderId: string
  readonly fencingToken: bigint
  readonly deathWatch: DeathWatch
  readonly offers?: OfferedLinks | undefined
  readonly leases?: Pick<Leases, 'offer' | 'withdraw' | 'holders'> | undefined
}

export interface WorkerLinksHandler {
  /** An attempt to connect has failed. The leader will try again. */
  onConnectFailed(workerId: string): void
  onLinked(workerId: string, introduction: WorkerIntroduction): void
  onUnlinked(workerId: string): void
  /** The worker is unreachable, but may still run its tasks. `isSuspected`: its port refuses connections. */
  onAbsent(workerId: string, isSuspected: boolean): void
  /** The worker is dead, has left the registry, or has been cut off for so long that it has given up its tasks. */
  onGone(workerId: string): void
  onMessage(workerId: string, message: WorkMessage, lines: readonly string[]): void
  /** The list of unreachable workers has changed. */
  onUnreachable(): void
}

interface WorkerPeer {
  endpoint: Endpoint
  readonly backoff: Backoff
  readonly sessionTimeoutMs: number
  /** When its last link has ended, or when the leader has found it. */
  unlinkedAtMs: number
  /** By worker id. Empty without a link. */
  readonly channels: Map<string, WorkerChannel>
  /** The process at the other end of the last link, or else the process in the registry. */
  process: MemberProcess | undefined
  /** The last reading of the worker's clocks, and when it arrived. */
  reading?: { readonly sentAt: Moment; readonly heardAtMs: number } | undefined
  link?: LeaderLink
  /** `down` lasts for `LINK_GRACE_MS`, or while the worker extends its lease. */
  state: 'open' | 'down' | 'unreachable'
  hasLinked?: true
  /** Whether the worker has been reported as gone since its last link. */
  isGone: boolean
  /** Resolves when the `DeathWatch` has examined the current outage. */
  examined?: Promise<void> | undefined
  reconnect?: Timer
  /**
   * Runs while the worker has no link. It fires when the worker counts as unreachable, and again when it
   * counts as gone.
   */
  grace?: Timer
  /** Why the last attempt to connect failed. */
  failure?: string | undefined
  /** The last attempt has failed because the worker's release is too old. */
  isRefused?: boolean
}

/**
 * The leader's links, one to each node in the registry. The pools of a node share its link. A broken link is connected again while the worker is
 * registered.
 */
export class WorkerLinks {
  readonly #options: WorkerLinksOptions
  readonly #handler: WorkerLinksHandler
  readonly #peers = new Map<string, WorkerPeer>()
  #closed = false

  constructor(options: WorkerLinksOptions, handler: WorkerLinksHandler) {
    this.#options = options
    this.#handler = handler
  }

  /** Adds a worker from the registry. The address of a known worker may have changed. */
  add(workerId: string, endpoint: Endpoint, presence?: Presence): void {
    const known = this.#peers.get(workerId)
    if (known !== undefined && formatEndpoint(known.endpoint) === formatEndpoint(endpoint)) return
    // A worker without a port may reconnect from anywhere. Only its incarnation shows a new process.
    if (known?.endpoint.port === 0 && endpoint.port === 0) return void (known.endpoint = endpoint)
    this.remove(workerId)
    const peer: WorkerPeer = {
      endpoint,
      backoff: new Backoff(this.#options.platform.random, RECONNECT_BACKOFF),
      sessionTimeoutMs: presence?.sessionTimeoutMs ?? DEFAULT_SESSION_TIMEOUT_MS,
      unlinkedAtMs: 0,
      channels: new Map(),
      process: presence && { nodeId: workerId, endpoint, ...presence },
      state: 'down',
      isGone: false,
    }
    this.#peers.set(workerId, peer)
    this.#startGrace(workerId, peer)
    this.#connect(workerId, peer)
  }

  /** The worker has left the registry. */
  remove(workerId: string): void {
    const peer = this.#peers.get(workerId)
    if (peer === undefined) return
    const wasListed = this.#isListed(workerId, peer)
    this.#peers.delete(workerId)
    this.#end(workerId, peer)
    this.#forget(workerId, peer)
    if (wasListed) this.#handler.onUnreachable()
  }

  /** The worker's node must have a link. */
  openChannel(workerId: string): WorkerChannel {
    const { channels, link } = this.#peers.get(nodeIdOf(workerId))!
    channels.get(workerId)?.close()
    channels.set(workerId, new WorkerChannel(workerId, link!, this.#options.platform.clock))
    return channels.get(workerId)!
  }

  closeChannel(workerId: string): void {
    this.channelTo(workerId)?.close()
    this.#peers.get(nodeIdOf(workerId))?.channels.delete(workerId)
  }

  channelTo(workerId: string): WorkerChannel | undefined {
    return this.#peers.get(nodeIdOf(workerId))?.channels.get(workerId)
  }

  channelsOf(nodeId: string): WorkerChannel[] {
    return [...(this.#peers.get(nodeId)?.channels.values() ?? [])]
  }

  /** What the worker's clocks show now, at least. The error is the time that their last reading took to arrive. */
  momentOn(workerId: string): Moment | undefined {
    const reading = this.#peers.get(nodeIdOf(workerId))?.reading
    if (reading === undefined) return undefined
    const ageMs = this.#options.platform.clock.nowMs() - reading.heardAtMs
    return [reading.sentAt[0] + ageMs, reading.sentAt[1] + ageMs]
  }

  /** Returns `undefined` unless the worker is unreachable or silent, or has not linked yet. */
  outageOf(workerId: string): { readonly sinceMs: number; readonly sessionTimeoutMs: number } | undefined {
    const peer = this.#peers.get(workerId)
    if (peer === undefined || (peer.hasLinked && !this.#isListed(workerId, peer))) return undefined
    return { sinceMs: peer.unlinkedAtMs, sessionTimeoutMs: peer.sessionTimeoutMs }
  }

  /** The workers that are unreachable or silent. */
  unreachable(): UnreachableWorker[] {
    return [...this.#peers]
      .filter(([workerId, peer]) => this.#isListed(workerId, peer))
      .map(([workerId, peer]) => ({
        workerId,
        endpoint: peer.endpoint,
        reason: this.#reasonOf(workerId, peer),
      }))
  }

  isGone(workerId: string): boolean {
    return this.#peers.get(workerId)?.isGone !== false
  }

  /**
   * Closes the link of a worker whose lease has ended. Later messages on that link are void, so the worker must link
   * again.
   */
  cut(workerId: string): void {
    const peer = this.#peers.get(workerId)
    if (peer?.state !== 'open') return
    this.#unlink(workerId, peer)
    peer.link!.close()
  }

  close(): void {
    this.#closed = true
    for (const [workerId, peer] of this.#peers) this.#end(workerId, peer)
  }

  #end(workerId: string, peer: WorkerPeer): void {
    this.#options.leases?.withdraw(workerId)
    for (const channel of peer.channels.values()) channel.close()
    peer.reconnect?.cancel()
    peer.grace?.cancel()
    peer.link?.close()
  }

  #connect(workerId: string, peer: WorkerPeer): void {
    const { platform, network, offers, leases, leaderId, fencingToken } = this.#options
    const { endpoint } = peer
    const lease = endpoint.port === 0 ? leases?.offer(workerId) : undefined
    peer.link = new LeaderLink(
      { clock: platform.clock, network, offers, endpoint, leaderId, workerId, fencingToken, lease },
      {
        onOpen: introduction => this.#onOpen(workerId, peer, introduction),
        onMessage: (message, lines) => this.#onMessage(workerId, peer, message, lines),
        onClose: error => this.#onClose(workerId, peer, error),
      },
    )
  }

  #isPresent(workerId: string, peer: WorkerPeer): boolean {
    return !this.#closed && this.#peers.get(workerId) === peer
  }

  #onMessage(workerId: string, peer: WorkerPeer, message: WorkerMessage, lines: readonly string[]): void {
    if (!this.#isPresent(workerId, peer) || peer.state !== 'open') return
    if (message.type === 'session') peer.process = { ...peer.process!, session: message.credentials }
    else if (message.type === 'clock') this.#noteClock(peer, message.sentAt)
    else if (message.type !== 'events') this.#handler.onMessage(workerId, message, lines)
  }

  #noteClock(peer: WorkerPeer, sentAt: Moment): void {
    peer.reading = { sentAt, heardAtMs: this.#options.platform.clock.nowMs() }
  }

  #onOpen(workerId: string, peer: WorkerPeer, introduction: WorkerIntroduction): void {
    if (!this.#isPresent(workerId, peer)) return
    peer.grace?.cancel()
    const wasUnreachable = peer.state === 'unreachable'
    peer.state = 'open'
    peer.hasLinked = true
    peer.isGone = false
    peer.examined = undefined
    const { incarnation, hostProcess, credentials: session } = introduction
    peer.process = { nodeId: workerId, incarnation, endpoint: peer.endpoint, hostProcess, session }
    peer.backoff.reset()
    this.#noteClock(peer, introduction.sentAt)
    this.#handler.onLinked(workerId, introduction)
    if (wasUnreachable) this.#handler.onUnreachable()
  }

  #onClose(workerId: string, peer: WorkerPeer, error: Error | undefined): void {
    if (!this.#isPresent(workerId, peer)) return
    const { platform, logger } = this.#options
    const isRefused = codeOf(error?.cause) === 'OLD_RELEASE'
    if (!isRefused) logger.log('info', 'no link to a worker', { workerId, reason: error?.message })
    else if (peer.isRefused !== true)
      logger.log('warn', 'a worker is refused', { workerId, reason: error!.message })
    peer.failure = error?.message
    peer.isRefused = isRefused
    this.#unlink(workerId, peer)
    // Report the failure of a worker with a port only after the verdict. A new leader then reserves no task
    // for a dead worker.
    if (peer.endpoint.port === 0) this.#handler.onConnectFailed(workerId)
    else
      void (peer.examined ??= this.#examine(workerId, peer)).then(() => {
        if (this.#isPresent(workerId, peer)) this.#handler.onConnectFailed(workerId)
      })
    peer.reconnect = platform.clock.setTimer(peer.backoff.nextDelayMs(), () => this.#connect(workerId, peer))
  }

  #unlink(workerId: string, peer: WorkerPeer): void {
    this.#options.leases?.withdraw(workerId)
    if (peer.state !== 'open') return
    peer.state = 'down'
    for (const id of peer.channels.keys()) this.closeChannel(id)
    this.#handler.onUnlinked(workerId)
    this.#startGrace(workerId, peer)
  }

  async #examine(workerId: string, peer: WorkerPeer): Promise<void> {
    const { deathWatch } = this.#options
    const { process, endpoint } = peer
    if (process === undefined) return
    const verdict = await (endpoint.port === 0
      ? deathWatch.examineByWitnesses(process)
      : deathWatch.examine(process))
    if (!this.#isPresent(workerId, peer) || peer.process !== process) return
    if (verdict === 'dead') this.#forget(workerId, peer)
    else if (verdict === 'suspected') this.#handler.onAbsent(workerId, true)
  }

  #startGrace(workerId: string, peer: WorkerPeer): void {
    const { clock } = this.#options.platform
    peer.unlinkedAtMs = clock.nowMs()
    peer.grace = clock.setTimer(LINK_GRACE_MS, () => this.#endGrace(workerId, peer))
  }

  #endGrace(workerId: string, peer: WorkerPeer): void {
    const { clock } = this.#options.platform
    const heardAtMs = this.#options.leases?.holders.heardAtMsOf(workerId) ?? -Infinity
    const leftMs = heardAtMs + EXTENDED_GRACE_MS - clock.nowMs()
    if (peer.hasLinked && heardAtMs > peer.unlinkedAtMs && leftMs > 0)
      return void (peer.grace = clock.setTimer(Math.ceil(leftMs), () => this.#endGrace(workerId, peer)))
    peer.state = 'unreachable'
    // By then, the worker's `WorkerPermit` has ended.
    const patienceMs = (CUT_OFF_TIMEOUTS + 1) * peer.sessionTimeoutMs + NOTICE_MS
    peer.grace = clock.setTimer(patienceMs - LINK_GRACE_MS, () => this.#forget(workerId, peer))
    peer.examined ??= this.#examine(workerId, peer)
    // Give a worker of a hub more time for its first link. After a restart of the hub they return one by
    // one, and the first must not take the recorded tasks of the others.
    const isExpected = peer.endpoint.port === 0 && !peer.hasLinked
    if (!peer.isGone && !isExpected) this.#handler.onAbsent(workerId, false)
    this.#handler.onUnreachable()
  }

  /** Gives the worker's tasks to others. */
  #forget(workerId: string, peer: WorkerPeer): void {
    if (!peer.isGone) this.#handler.onGone(workerId)
    peer.isGone = true
  }

  #isListed(workerId: string, peer: WorkerPeer): boolean {
    return peer.state === 'unreachable' || this.#options.leases?.holders.isSilent(workerId) === true
  }

  #reasonOf(
    workerId: string,
    { failure, isRefused, endpoint, state, hasLinked, unlinkedAtMs }: WorkerPeer,
  ): string {
    if (state === 'open') return 'it has gone silent'
    if (endpoint.port !== 0 || isRefused === true) return failure ?? 'it does not answer'
    const heardAtMs = this.#options.leases?.holders.heardAtMsOf(workerId) ?? -Infinity
    if (heardAtMs > unlinkedAtMs) return 'it has started to reconnect, and has renewed its lease'
    return hasLinked ? 'its connection has ended' : 'it has not connected to this leader'
  }
}
