import type { Clock, Connection, Timer } from '@conclave/core'
import { EXTENSION_INTERVAL_MS, type ExtensionRequest, type LeaseAnswer } from './lease-messages.ts'
import { Link } from './link.ts'
import { momentOf } from './moment.ts'

/** Shorter than the dialer's pause, so that the stream is waiting when the next tunnel opens. */
const CONNECT_DELAY_MS = 200
const UNANSWERED_MS = 1_000

export interface ExtenderPorts {
  readonly clock: Clock
  /** A worker with a seat must link, so it extends nothing. */
  readonly hasSeat: () => boolean
  readonly connectForExtension: () => Connection
  readonly identity: () => Pick<ExtensionRequest, 'workerId' | 'incarnation'>
}

/** Keeps a lease running between two links. That takes one round trip in a new tunnel, and needs no seat. */
export class LeaseExtender {
  readonly #ports: ExtenderPorts
  readonly #onAnswer: (answer: LeaseAnswer & { readonly type: 'renewed' }) => void
  #link: Link | undefined
  #timer: Timer | undefined
  #isClosed = false

  constructor(ports: ExtenderPorts, onAnswer: (answer: LeaseAnswer & { readonly type: 'renewed' }) => void) {
    this.#ports = ports
    this.#onAnswer = onAnswer
    this.#connectSoon()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#link?.destroy()
  }

  #connectSoon(): void {
    this.#plan(CONNECT_DELAY_MS, () => this.#connect())
  }

  #connect(): void {
    if (this.#ports.hasSeat()) return this.#connectSoon()
    this.#link = new Link(this.#ports.connectForExtension(), this.#ports.clock, {
      onConnect: () => this.#ask(),
      onMessage: header => {
        const answer = header as LeaseAnswer
        if (this.#isClosed || answer.type !== 'renewed') return
        this.#plan(Math.min(EXTENSION_INTERVAL_MS, answer.leaseMs / 3), () => this.#ask())
        this.#onAnswer(answer)
      },
      onClose: () => this.#connectSoon(),
    })
    this.#link.start()
  }

  #ask(): void {
    const { clock, identity, hasSeat } = this.#ports
    this.#plan(UNANSWERED_MS, () => this.#ask())
    if (hasSeat()) return
    this.#link!.send({ type: 'extend', ...identity(), sentAt: momentOf(clock) } satisfies ExtensionRequest)
  }

  #plan(delayMs: number, next: () => void): void {
    this.#timer?.cancel()
    if (!this.#isClosed) this.#timer = this.#ports.clock.setTimer(delayMs, next, { unref: true })
  }
}
