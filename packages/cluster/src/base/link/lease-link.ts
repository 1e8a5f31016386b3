import type { Clock, Connection, Timer } from '@conclave/core'
import type { LeaseAnswer, LeaseOffer, LeaseRequest } from './lease-messages.ts'
import { Link } from './link.ts'
import type { Greeting } from './messages.ts'

const RENEWALS_PER_LEASE = 20
/**
 * The longest renewal interval, unless the offer names one. It costs three hubs no traffic, because an idle tunnel
 * would send a ping after this time anyway.
 */
const MAX_RENEWAL_MS = 700

export interface LeaseLinkHandler {
  hasGrace(): boolean
  onAnswer(answer: LeaseAnswer): void
  onClose(): void
}

/** The worker's side of the link for its renewals. It does not wait for answers, because a lossy network delays them. */
export class LeaseLink {
  readonly #link: Link
  readonly #clock: Clock
  readonly #handler: LeaseLinkHandler
  readonly #term: string
  readonly #everyMs: number
  #timer: Timer | undefined
  #isClosed = false
  #isUnanswered = false

  constructor(connection: Connection, clock: Clock, offer: LeaseOffer, handler: LeaseLinkHandler) {
    this.#clock = clock
    this.#handler = handler
    this.#term = offer.term
    this.#everyMs = offer.intervalMs ?? Math.min(offer.leaseMs / RENEWALS_PER_LEASE, MAX_RENEWAL_MS)
    this.#link = new Link(connection, clock, {
      onConnect: () => {
        this.#link.send({ type: 'dialed', ticket: offer.ticket } satisfies Greeting)
        this.#renew()
      },
      onMessage: header => this.#onAnswer(header as LeaseAnswer),
      onClose: () => {
        this.#timer?.cancel()
        if (!this.#isClosed) handler.onClose()
      },
    })
    this.#link.start()
  }

  /** The handler hears nothing more. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#link.destroy()
  }

  #renew(): void {
    if (this.#isClosed) return
    const clock = this.#clock
    this.#timer?.cancel()
    this.#timer = clock.setTimer(this.#everyMs, () => this.#renew(), { unref: true })
    this.#link.send({
      type: 'renew',
      term: this.#term,
      sentAt: [clock.nowMs(), clock.wallMs()],
      hasGrace: this.#handler.hasGrace(),
      isUnanswered: this.#isUnanswered || undefined,
    } satisfies LeaseRequest)
    this.#isUnanswered = true
  }

  #onAnswer(answer: LeaseAnswer): void {
    if (this.#isClosed) return
    this.#isUnanswered = false
    const hadGrace = this.#handler.hasGrace()
    this.#handler.onAnswer(answer)
    // Renew at once when the grace has changed, because the leader waits for that confirmation.
    if (answer.type === 'grace' || hadGrace !== this.#handler.hasGrace()) this.#renew()
  }
}
