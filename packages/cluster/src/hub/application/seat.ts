import type { HubDialer } from '@conclave/client'
import {
  Backoff,
  codeOf,
  deferred,
  formatEndpoint,
  TypedEmitter,
  type Deferred,
  type Platform,
  type Timer,
} from '@conclave/core'
import { Link } from '../../base/link/link.ts'
import { sessionIdOf, type SharedSession } from '../../base/members/member-process.ts'
import type { SeatAnswer, Seated, SeatRequest } from '../protocol/seat-messages.ts'

const RECONNECT_BACKOFF = { baseMs: 20, maxMs: 1_000 }
/** The pause after a refusal. It is long, because only a deployment can correct the hub's settings. */
const REFUSED_PAUSE_MS = 5_000
const RENEWALS_PER_TIMEOUT = 18
/** Without an answer in this time, the session ends by its timeout. */
const LEAVE_MS = 1_000

export interface SeatOptions {
  readonly dialer: HubDialer
  readonly cluster: string
  readonly platform: Pick<Platform, 'clock' | 'random'>
  /** The session of another thread, which this seat shares. */
  readonly session?: SharedSession | undefined
}

interface SeatEvents {
  /** The hub knows this connection, for the first time or again. It follows `expired` and `replaced`. */
  taken: undefined
  renewed: undefined
  /** The earlier session has ended, with its znodes. */
  expired: undefined
  /** The cluster has lost its data, or was restored. */
  replaced: undefined
  /** Why the hub takes no writes, or refuses a connection that has worked. */
  trouble: string
  /** The hub refuses this connection for good. */
  refused: Error
}

/** Whether the hub has answered, and will give the same answer again. */
export function isRefusal(error: unknown): error is Error {
  return ['AUTH_FAILED', 'HUB_VERSION', 'OLD_RELEASE', 'NO_CLUSTER', 'FORBIDDEN', 'HUB_BUSY'].includes(
    codeOf(error) ?? '',
  )
}

/** An application's side of its seat. It connects again until it is closed. */
export class Seat {
  readonly events = new TypedEmitter<SeatEvents>()
  /** The last answer of the hub. */
  seated: Seated | undefined
  /** The id of the session in `seated`. Each frame of adds reads it, so it is parsed once. */
  sessionId = 0n
  isTaken = false
  /** Why the hub cannot be reached, or takes no writes. */
  trouble: string | undefined
  readonly #options: SeatOptions
  readonly #backoff: Backoff
  #link: Link | undefined
  #timer: Timer | undefined
  /** By both clocks, because the monotonic one stands still while the machine is suspended. */
  #asked = { nowMs: -Infinity, wallMs: -Infinity }
  #confirmed = this.#asked
  #closed: Deferred<void> | undefined

  constructor(options: SeatOptions) {
    this.#options = options
    this.#backoff = new Backoff(options.platform.random, RECONNECT_BACKOFF)
    this.#connect()
  }

  /** For how long the session cannot expire. */
  get leftMs(): number {
    const { clock } = this.#options.platform
    const ageMs = Math.max(clock.nowMs() - this.#confirmed.nowMs, clock.wallMs() - this.#confirmed.wallMs)
    return (this.seated?.timeoutMs ?? 0) - ageMs
  }

  /** Ends the session too, unless it is that of another thread. */
  close(): Promise<void> {
    if (this.#closed !== undefined) return this.#closed.promise
    const { dialer, platform, session } = this.#options
    this.#closed = deferred()
    this.#timer?.cancel()
    this.#timer = platform.clock.setTimer(LEAVE_MS, () => this.#link?.destroy())
    if (session === undefined && this.isTaken) this.#link!.send({ type: 'leave' } satisfies SeatRequest)
    else if (session === undefined && dialer.hasLease) this.#leaveOnNewStream()
    else if (this.#link !== undefined) this.#link.destroy()
    else this.#onClose(undefined)
    return this.#closed.promise
  }

  /** The hub may be back although the seat has not noticed. It would hold a worker's keys until the seat expires. */
  #leaveOnNewStream(): void {
    // If the hub is already serving this stream, it refuses the new stream.
    this.#link?.send({ type: 'leave' } satisfies SeatRequest)
    this.#link?.destroy()
    this.#options.dialer.skipPause()
    this.#connect()
  }

  #connect(): void {
    const { dialer, cluster, platform, session = this.seated?.session } = this.#options
    const link: Link = new Link(dialer.open('seat'), platform.clock, {
      onConnect: () => {
        this.#ask({ type: 'sit', cluster, session })
        if (this.#closed !== undefined) link.send({ type: 'leave' } satisfies SeatRequest)
      },
      onMessage: header => this.#onAnswer(header as SeatAnswer),
      onClose: error => this.#link === link && this.#onClose(error),
    })
    this.#link = link
    link.start()
  }

  #ask(request: SeatRequest): void {
    const { clock } = this.#options.platform
    this.#asked = { nowMs: clock.nowMs(), wallMs: clock.wallMs() }
    this.#link!.send(request)
  }

  #onAnswer(answer: SeatAnswer): void {
    if (answer.type === 'trouble' && answer.reason !== this.trouble) {
      this.trouble = answer.reason
      if (answer.reason !== undefined) this.events.emit('trouble', answer.reason)
    }
    if (answer.type !== 'seated' || this.#closed !== undefined) return
    const before = this.seated ?? answer
    this.seated = answer
    this.sessionId = sessionIdOf(answer.session)
    this.#confirmed = this.#asked
    const renew = (): void => this.#ask({ type: 'renew' })
    this.#timer = this.#options.platform.clock.setTimer(answer.timeoutMs / RENEWALS_PER_TIMEOUT, renew)
    if (before.session.sessionId !== answer.session.sessionId) this.events.emit('expired', undefined)
    if (before.epoch !== answer.epoch) this.events.emit('replaced', undefined)
    this.events.emit('renewed', undefined)
    if (this.isTaken) return
    this.isTaken = true
    this.trouble = undefined
    this.#backoff.reset()
    this.events.emit('taken', undefined)
  }

  #onClose(error: Error | undefined): void {
    const { dialer, platform, session = this.seated?.session } = this.#options
    this.#link = undefined
    this.#timer?.cancel()
    this.isTaken = false
    const before = this.trouble
    const hub = `the hub at ${formatEndpoint(dialer.endpoint)}`
    this.trouble =
      codeOf(error) === 'ECANCELED'
        ? `${error!.message}, and connects to ${hub} again`
        : `${hub} is away (${error?.message ?? 'it has ended the stream'})`
    if (this.#closed !== undefined) return this.#closed.resolve()
    const isRefused = isRefusal(error)
    // After a first tunnel, the dialer reports `AUTH_FAILED` only for a revoked secret.
    if (isRefused && (session === undefined || codeOf(error) === 'AUTH_FAILED'))
      return this.events.emit('refused', error)
    const delayMs = isRefused ? REFUSED_PAUSE_MS : this.#backoff.nextDelayMs()
    this.#timer = platform.clock.setTimer(delayMs, () => this.#connect())
    if (isRefused && this.trouble !== before) this.events.emit('trouble', this.trouble)
  }
}
