import { assert, type Machine } from '@conclave/core'

/**
 * - `read`: shows the kind of the server, and counts as activity of the session.
 * - `sync`: its reply follows every ping that the ensemble's leader has sent to this server before.
 * - `write`: succeeds only if the leader has a quorum, and the session lives.
 */
export type ProofRequest = 'read' | 'sync' | 'write'

/** What happened on the connection. */
export type ProofEvent =
  /** Whether anybody relies on the proof. The machine sends nothing otherwise. */
  | { readonly type: 'wanted'; readonly isWanted: boolean }
  /** The server has answered a ping or a request of the application, which the client sent at `sentMs`. */
  | { readonly type: 'answered'; readonly sentMs: number }
  /** The reply to `read`. */
  | { readonly type: 'identified'; readonly isStandalone: boolean }
  /** The reply to `sync` or `write`. */
  | { readonly type: 'succeeded' | 'failed' }
  /** `heardMs`: when the last data arrived. */
  | { readonly type: 'wake'; readonly heardMs: number }

/** What the shell must do. */
export type ProofEffect =
  | { readonly type: 'send'; readonly request: ProofRequest }
  /** `provenMs` or `isStandalone` has changed. */
  | { readonly type: 'proven' }
  /** The server may have lost its leader. Another server can still save the leases. */
  | { readonly type: 'overdue' }

export interface ProofMachineOptions {
  /** The negotiated session timeout. */
  readonly timeoutMs: number
  /** When the client sent the handshake. */
  readonly greetedMs: number
  /** Whether the handshake has created the session. */
  readonly hasCreatedSession: boolean
}

// All of these are fractions of the session timeout.

/**
 * The leader asks each follower for its clients' activity twice per tick, and a session timeout has at least two ticks. The
 * rest above a quarter is for the leader's delays.
 */
const REPORT_PART = 0.26
/**
 * The longest time between two requests that rounds prove. So a healthy session always has 0.6 of its timeout left. A program
 * under `conclave lock` can need 0.52 to end in time.
 */
const MAX_GAIN_PART = REPORT_PART / 2
/** A round that would extend the proof by less is not worth its write. */
const MIN_GAIN_PART = 0.11
/** The shell need not report answers more often. This is also the pause after a failed request. */
export const SAMPLE_PART = MAX_GAIN_PART - MIN_GAIN_PART
/** After this silence in a round, a third of the timeout is left to reach another server. */
const OVERDUE_PART = 1 / 4

/** An answered request. The leader has asked for it by `reportedAtMs`. */
interface Answer {
  readonly sentMs: number
  readonly reportedAtMs: number
}

interface InFlight {
  readonly request: ProofRequest
  readonly sentMs: number
  /** The activity that this request is to confirm. */
  readonly activityMs: number
  /** The last sign of life since the request. */
  heardMs: number
  /** When the machine last found the reply overdue. */
  suspectedMs: number | undefined
}

/**
 * Proves on one connection that the server which expires sessions has heard from the client. A standalone server proves this
 * with every reply. In an ensemble only the leader expires sessions, and a follower without a leader still answers reads. See
 * docs/state-machines/proof.md.
 */
export class ProofMachine implements Machine<ProofEvent, ProofEffect> {
  readonly #timeoutMs: number
  #server: 'unknown' | 'standalone' | 'ensemble' = 'unknown'
  #isWanted = false
  #provenMs: number
  /** A leader has seen the activity of this time, but it may have no quorum. At least `#provenMs`. */
  #reportedMs: number
  /** The answers that are worth a round, oldest first. */
  #answers: Answer[] = []
  #inFlight: InFlight | undefined
  #pausedUntilMs = -Infinity

  constructor({ timeoutMs, greetedMs, hasCreatedSession }: ProofMachineOptions) {
    this.#timeoutMs = timeoutMs
    // Every handshake reaches the leader. Only the creation of a session also needs a quorum.
    this.#reportedMs = greetedMs
    this.#provenMs = hasCreatedSession ? greetedMs : -Infinity
  }

  /** The session cannot expire before this time plus its timeout. */
  get provenMs(): number {
    return this.#provenMs
  }

  /** `false` until the server has shown that it is standalone. */
  get isStandalone(): boolean {
    return this.#server === 'standalone'
  }

  /** `false` until the server has shown that it is not standalone. */
  get isEnsemble(): boolean {
    return this.#server === 'ensemble'
  }

  get wakeAtMs(): number | undefined {
    if (!this.#isWanted || this.isStandalone) return undefined
    if (this.#inFlight !== undefined) return this.#overdueAtMs(this.#inFlight)
    if (this.#reportedMs > this.#provenMs) return this.#pausedUntilMs
    const readAtMs = this.#newestMs + this.#timeoutMs * MAX_GAIN_PART
    return Math.max(this.#pausedUntilMs, Math.min(readAtMs, this.#answers[0]?.reportedAtMs ?? Infinity))
  }

  /** The newest activity that is proven or will be. */
  get #newestMs(): number {
    return this.#answers.at(-1)?.sentMs ?? this.#reportedMs
  }

  step(event: ProofEvent & { readonly nowMs: number }): readonly ProofEffect[] {
    return [...this.#handle(event), ...this.#proceed(event)]
  }

  #handle(event: ProofEvent & { readonly nowMs: number }): readonly ProofEffect[] {
    const { nowMs } = event
    switch (event.type) {
      case 'wanted':
        this.#isWanted = event.isWanted
        return []
      case 'answered':
        if (this.isStandalone) return this.#prove(event.sentMs)
        this.#note(event.sentMs, nowMs)
        return []
      case 'identified': {
        const { sentMs } = this.#finish(nowMs)
        if (this.#server === 'unknown') this.#server = event.isStandalone ? 'standalone' : 'ensemble'
        return this.isStandalone ? this.#prove(sentMs) : []
      }
      case 'succeeded': {
        const { request, activityMs } = this.#finish(nowMs)
        if (request === 'write') return this.#prove(activityMs)
        this.#report(activityMs)
        return []
      }
      case 'failed':
        this.#finish(nowMs)
        this.#pausedUntilMs = nowMs + this.#timeoutMs * SAMPLE_PART
        return []
      case 'wake':
        return this.#watchOver(event.heardMs, nowMs)
    }
  }

  /** Sends the next request if it is due. */
  #proceed({ type, nowMs }: ProofEvent & { readonly nowMs: number }): readonly ProofEffect[] {
    if (!this.#isWanted || this.isStandalone || this.#inFlight !== undefined) return []
    if (this.#server === 'unknown') return this.#send('read', nowMs, nowMs)
    if (nowMs < this.wakeAtMs!) return []
    const isWriteDue = this.#reportedMs > this.#provenMs
    const answer = this.#answers.findLast(({ reportedAtMs }) => reportedAtMs <= nowMs)
    // On a slow connection, a newer answer is always ready. It must not delay the write after a `sync`.
    if (isWriteDue && (answer === undefined || type === 'succeeded')) {
      return this.#send('write', this.#reportedMs, nowMs)
    }
    return answer === undefined ? this.#send('read', nowMs, nowMs) : this.#send('sync', answer.sentMs, nowMs)
  }

  #send(request: ProofRequest, activityMs: number, nowMs: number): readonly ProofEffect[] {
    this.#inFlight = { request, activityMs, sentMs: nowMs, heardMs: nowMs, suspectedMs: undefined }
    return [{ type: 'send', request }]
  }

  /** The machine's own requests are activity, too. */
  #finish(nowMs: number): InFlight {
    const inFlight = this.#inFlight
    assert(inFlight !== undefined, 'a reply needs a request')
    this.#inFlight = undefined
    this.#note(inFlight.sentMs, nowMs)
    return inFlight
  }

  #note(sentMs: number, nowMs: number): void {
    if (sentMs < this.#newestMs + this.#timeoutMs * MIN_GAIN_PART) return
    // A reported answer makes all older answers useless.
    const newest = this.#answers.findLastIndex(({ reportedAtMs }) => reportedAtMs <= nowMs)
    if (newest > 0) this.#answers.splice(0, newest)
    this.#answers.push({ sentMs, reportedAtMs: nowMs + this.#timeoutMs * REPORT_PART })
  }

  #report(activityMs: number): void {
    this.#reportedMs = Math.max(this.#reportedMs, activityMs)
    this.#answers = this.#answers.filter(({ sentMs }) => sentMs > this.#reportedMs)
  }

  #prove(activityMs: number): readonly ProofEffect[] {
    this.#report(activityMs)
    this.#provenMs = Math.max(this.#provenMs, activityMs)
    return [{ type: 'proven' }]
  }

  #overdueAtMs({ heardMs, suspectedMs }: InFlight): number | undefined {
    // If the server has never given a proof, the whole ensemble may be slow. Another change of server would not help.
    if (this.#server !== 'ensemble' || this.#provenMs === -Infinity || heardMs === Infinity) return undefined
    return suspectedMs === undefined ? heardMs + this.#timeoutMs * OVERDUE_PART : suspectedMs + 1
  }

  #watchOver(heardMs: number, nowMs: number): readonly ProofEffect[] {
    const inFlight = this.#inFlight
    if (inFlight === undefined || !this.#isWanted) return []
    if (heardMs > inFlight.heardMs) Object.assign(inFlight, { heardMs, suspectedMs: undefined })
    if (nowMs < (this.#overdueAtMs(inFlight) ?? Infinity)) return []
    // After a blocked event loop, timers fire before the socket is read. Look once more.
    if (inFlight.suspectedMs === undefined) {
      inFlight.suspectedMs = nowMs
      return []
    }
    inFlight.heardMs = Infinity
    return [{ type: 'overdue' }]
  }

  validate(): void {
    assert(this.#provenMs <= this.#reportedMs, 'only reported activity can be proven')
    assert(!this.isStandalone || this.#inFlight === undefined, 'a standalone server needs no requests')
  }

  inspect(): { readonly server: string; readonly provenMs: number; readonly answers: number } {
    return { server: this.#server, provenMs: this.#provenMs, answers: this.#answers.length }
  }
}
