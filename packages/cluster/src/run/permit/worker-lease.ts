import type { Connection, Timer } from '@conclave/core'
import { LeaseExtender, type ExtenderPorts } from '../../base/link/lease-extender.ts'
import { LeaseLink } from '../../base/link/lease-link.ts'
import type { LeaseOffer } from '../../base/link/lease-messages.ts'
import { momentOf, type Moment } from '../../base/link/moment.ts'
import { LeaseState } from './lease-state.ts'
import type { LeaseLeft } from './stop-terms.ts'

/**
 * The longest time between two looks at the lease. A longer timer could miss a suspension, during which the
 * monotonic clock stands still.
 */
const MAX_LOOK_MS = 1_000
/** How often a worker without a lease looks for longer leases that have ended too. */
const LAPSED_LOOK_MS = 100

export interface WorkerLeasePorts extends ExtenderPorts {
  /** Opens a further link to the leader. */
  readonly connect: () => Connection
  /** Resolves when the registry shows `isOffered`. */
  readonly publish: () => Promise<void>
}

/** A worker's link to its leader. */
interface Linked {
  readonly link: { close(): void }
  readonly renewals: LeaseLink | undefined
}

/**
 * The lease of a hub's worker. The worker aborts its exclusive attempts before the lease ends, and `Leases` moves them after that.
 * If the leader's `hello` offers no lease, the worker follows only its seat.
 */
export class WorkerLease {
  readonly state: LeaseState = new LeaseState()
  /** Called repeatedly while the worker has no lease. */
  onLapse: ((left: LeaseLeft) => void) | undefined
  onGrace: (() => void) | undefined
  /** Whether the registry may tell leaders that this worker obeys a lease. */
  isOffered = true
  readonly #ports: WorkerLeasePorts
  /**
   * Whether the worker must obey its lease. This becomes `false` only after the registry has stopped showing
   * `isOffered`.
   */
  #isBinding = true
  #wasValid = false
  #linked: Linked | undefined
  #extender: LeaseExtender | undefined
  #timer: Timer | undefined

  constructor(ports: WorkerLeasePorts) {
    this.#ports = ports
  }

  /** For how long tasks and steps may begin. */
  get leftMs(): number {
    return this.#isBinding ? this.state.leftMs(this.#now) : Infinity
  }

  get left(): LeaseLeft {
    const left = this.state.left(this.#now)
    if (this.#isBinding) return left
    return { ...left, leaseLeftMs: Infinity, queues: left.queues.map(([queue]) => [queue, Infinity]) }
  }

  onLeader(link: Linked['link'], leaderToken: bigint, offer: LeaseOffer | undefined): void {
    const { clock, connect } = this.#ports
    this.#linked?.renewals?.close()
    this.#extender?.close()
    const renewals =
      offer &&
      new LeaseLink(connect(), clock, offer, {
        hasGrace: () => this.state.hasGrace,
        onAnswer: answer => {
          // Check the old lease first. The process may have been frozen beyond that lease, and a late answer
          // must not hide that.
          this.#look()
          if (this.#linked !== linked) return
          this.state.onAnswer(answer, leaderToken)
          if (answer.type === 'grace') this.onGrace?.()
          this.#look()
        },
        onClose: () => link.close(),
      })
    const linked = (this.#linked = { link, renewals })
    if (offer === undefined) void this.#followSeat(linked)
    else if (!this.isOffered) this.#followLease(offer, leaderToken)
  }

  onClose(link: Linked['link']): void {
    if (link !== this.#linked?.link) return
    this.#linked.renewals?.close()
    this.#linked = undefined
    if (!this.#isBinding || !this.#wasValid || this.state.hasGrace) return
    this.#extender = new LeaseExtender(this.#ports, answer => this.state.extend(answer, this.#now))
  }

  close(): void {
    this.#timer?.cancel()
    this.#extender?.close()
    this.#linked?.renewals?.close()
    this.#linked = undefined
  }

  get #now(): Moment {
    return momentOf(this.#ports.clock)
  }

  async #followSeat(linked: Linked): Promise<void> {
    if (!this.#isBinding) return
    this.isOffered = false
    await this.#ports.publish()
    if (this.#linked === linked) this.#isBinding = false
  }

  /**
   * Begins to obey a lease. The first lease needs no answer, because until now every leader has waited for
   * the worker's seat.
   */
  #followLease({ leaseMs }: LeaseOffer, leaderToken: bigint): void {
    if (!this.#isBinding)
      this.state.onAnswer({ type: 'renewed', sentAt: this.#now, leaseMs, queues: [] }, leaderToken)
    this.#isBinding = this.isOffered = true
    this.#look()
    void this.#ports.publish()
  }

  #look(): void {
    const { leftMs } = this
    const hasEnded = this.#wasValid && leftMs <= 0
    this.#wasValid = leftMs > 0
    this.#timer?.cancel()
    const delayMs = leftMs > 0 ? Math.min(Math.ceil(leftMs), MAX_LOOK_MS) : LAPSED_LOOK_MS
    this.#timer = this.#ports.clock.setTimer(delayMs, () => this.#look(), { unref: true })
    if (leftMs <= 0) this.onLapse?.(this.left)
    if (hasEnded) this.#extender?.close()
    if (!hasEnded || this.#linked?.renewals === undefined) return
    // The link may still deliver tasks that the leader has given to others since.
    const { link } = this.#linked
    this.onClose(link)
    link.close()
  }
}
