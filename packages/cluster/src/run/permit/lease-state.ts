import { crc32 } from 'node:zlib'
import { leaseMsOf, type LeaseAnswer, type LeaseTerms } from '../../base/link/lease-messages.ts'
import { elapsedMs, type Moment } from '../../base/link/moment.ts'
import { NO_GRACE, type LeaseLeft } from './stop-terms.ts'

/**
 * A worker aborts its attempts while this share of its lease remains. That leaves time for them to stop, and
 * for the drift of the clocks.
 */
const LEASE_MARGIN = 0.1
/** The cells for a renewal of the watchdog: its sending, the end of its shortest lease, and the checksum of its terms. */
const [SENT_AT, UNTIL, TERMS] = [0, 1, 2]

/**
 * What a worker knows about its lease. A watchdog renews the lease while the worker's thread is blocked. So each of the two
 * threads has a `LeaseState`, and they share one buffer.
 */
export class LeaseState {
  readonly buffer: SharedArrayBuffer
  /** The token of the leader that has announced a grace. */
  readonly #graceToken: BigInt64Array
  /** The last renewal of the watchdog. Times are by the wall clock. */
  readonly #watchdog: Float64Array
  readonly #isWatchdog: boolean
  #terms: LeaseTerms = { leaseMs: 0, queues: [] }
  #checksum = NaN
  #sentAt: Moment = [-Infinity, -Infinity]

  /** The watchdog passes the buffer of the worker. */
  constructor(buffer?: SharedArrayBuffer) {
    this.buffer = buffer ?? new SharedArrayBuffer(32)
    this.#graceToken = new BigInt64Array(this.buffer, 0, 1)
    this.#watchdog = new Float64Array(this.buffer, 8, 3)
    this.#isWatchdog = buffer !== undefined
    if (buffer === undefined) this.dropGrace()
  }

  get hasGrace(): boolean {
    return Atomics.load(this.#graceToken, 0) !== NO_GRACE
  }

  left(now: Moment): LeaseLeft {
    return {
      leaseLeftMs: this.leftMs(now),
      queues: this.#terms.queues.map(([queue]) => [queue, this.leftMs(now, queue)]),
      graceToken: Atomics.load(this.#graceToken, 0),
    }
  }

  /** For how long the worker may rely on the lease of this queue. Without a queue, on the shortest lease. */
  leftMs(now: Moment, queue?: string): number {
    const leaseMs = usableMs(leaseMsOf(this.#terms, queue))
    const ageMs = elapsedMs(this.#sentAt, now)
    const [sentAtMs, untilMs] = [this.#watchdog[SENT_AT]!, this.#watchdog[UNTIL]!]
    // If the terms have changed during the block, only the shortest lease is certain.
    const renewedUntilMs = this.#watchdog[TERMS] === this.#checksum ? sentAtMs + leaseMs : untilMs
    return Math.max(leaseMs - ageMs, renewedUntilMs - now[1])
  }

  onAnswer(answer: LeaseAnswer, leaderToken: bigint): void {
    if (answer.type === 'grace') return void Atomics.store(this.#graceToken, 0, leaderToken)
    this.#terms = answer
    this.#sentAt = answer.sentAt
    this.#checksum = crc32(JSON.stringify([answer.leaseMs, answer.queues]))
    this.#watchdog[TERMS] = this.#isWatchdog ? this.#checksum : NaN
    this.#watchdog[SENT_AT] = this.#isWatchdog ? answer.sentAt[1] : 0
    this.#watchdog[UNTIL] = this.#isWatchdog ? answer.sentAt[1] + usableMs(answer.leaseMs) : 0
    // The hub that stops may still answer an earlier request.
    if (leaderToken > Atomics.load(this.#graceToken, 0)) this.dropGrace()
  }

  /**
   * Applies an answer that came without a link. It cannot revive a lease, because the tasks may have moved. It cannot
   * shorten a lease either, which the watchdog may have renewed since.
   */
  extend(answer: LeaseAnswer & { readonly type: 'renewed' }, now: Moment): void {
    const leftMs = this.leftMs(now)
    if (leftMs > 0 && usableMs(answer.leaseMs) - elapsedMs(answer.sentAt, now) > leftMs)
      this.onAnswer(answer, NO_GRACE)
  }

  dropGrace(): void {
    Atomics.store(this.#graceToken, 0, NO_GRACE)
  }
}

function usableMs(leaseMs: number): number {
  return (1 - LEASE_MARGIN) * leaseMs
}
