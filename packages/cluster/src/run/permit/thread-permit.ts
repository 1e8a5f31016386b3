import {
  deferred,
  MAX_TIMER_MS,
  nodeClock,
  onNextTurn,
  realClock,
  type Deferred,
  type Timer,
} from '@conclave/core'
import { elapsedMs, type Moment } from '../../base/link/moment.ts'
import { nextEndOf, timeLeftFor } from './stop-terms.ts'
import type { Attempt } from '../run-events.ts'
import type { StopNotice } from '../thread-messages.ts'

/** Half of the time for which a leader waits for a worker's link, before it gives the worker's tasks to others. */
export const CONTACT_MS = 500
const NEVER: Moment = [-Infinity, -Infinity]

// A test may fake this in the thread of an application.
const hrtime = process.hrtime.bigint.bind(process.hrtime)

/** A simulation replaces its function, as it does for `realClock`. */
export const processClock = { nowMs: (): number => Number(hrtime()) / 1e6 }

/** A monotonic time that all threads of the process share. */
export function processMs(): number {
  return processClock.nowMs()
}

export function processMoment(): Moment {
  return [processMs(), nodeClock.wallMs()]
}

/** `wait`: ask again after `renewal`. `stale`: the attempt's session has expired. `late`: its deadline has passed. */
export type Verdict = 'start' | 'wait' | 'stale' | 'late'

interface ThreadPorts {
  ask(): void
  /** Must lead to `takePing`. */
  wakeNode(): void
  /** Aborts the running attempts for which the function returns `true`. */
  stop(mustStop: (attempt: Pick<Attempt, 'spec' | 'number' | 'input'>) => boolean): void
}

/**
 * A thread's copy of the `WorkerPermit`. The thread watches the time itself, because its node may be blocked, or may
 * learn of a freeze only after the thread has resumed.
 */
export class ThreadPermit {
  readonly #ports: ThreadPorts
  #notice: StopNotice | undefined
  #timer: Timer | undefined
  #untilMs = -Infinity
  /** The monotonic clock stands still while the machine is suspended. */
  #untilDateMs = -Infinity
  #staleId = 0
  #lapsedId = 0
  #isAsking = false
  #answer: Deferred<void> | undefined
  readonly #pings: { sentAt: Moment; followsLatePong: boolean; pong: Deferred<void> }[] = []
  #unsentPing: Deferred<void> | undefined
  /** When the last answered ping was sent. */
  #contactAt = NEVER
  #wasPongLate = false
  /** The node had the attempts up to this id before its present link. Other attempts may have extended their journals. */
  #inheritedId = 0
  /** The inherited attempts that have read their journals over the present link. */
  #caughtUp = new WeakSet<object>()

  constructor(ports: ThreadPorts) {
    this.#ports = ports
  }

  get isValid(): boolean {
    return realClock.nowMs() < this.#untilMs && nodeClock.wallMs() < this.#untilDateMs
  }

  /** Whether something waits for `renewal`. */
  get isAwaited(): boolean {
    return this.#answer !== undefined
  }

  /** Call this immediately before the code of a task or a batch starts. */
  check({ id, spec }: Pick<Attempt, 'id' | 'spec'>, expiresInMs: number = Infinity): Verdict {
    // A call does not come from the leader, so no other node takes it over.
    if (spec.lane === 'call') return 'start'
    if (id <= this.#staleId) return 'stale'
    if (expiresInMs <= 0) return 'late'
    return this.isValid ? 'start' : 'wait'
  }

  /** Whether a lease has ended since the attempt was assigned. A new lease does not show that the task has stayed with this worker. */
  hasLapsed({ id, spec }: Pick<Attempt, 'id' | 'spec'>): boolean {
    return spec.lane !== 'call' && id <= this.#lapsedId
  }

  /**
   * A step also needs the leader's answer to a recent ping, because a flow can move long before the session ends. Its
   * abort arrives before that answer. After a promise, the caller must check again.
   */
  checkStep(attempt: Pick<Attempt, 'id' | 'spec'>, journal: { askForNews(): void }): boolean | Promise<void> {
    const verdict = this.check(attempt)
    if (verdict !== 'start') return verdict === 'wait' && this.renewal()
    const caughtUp = this.#caughtUp
    if (attempt.id <= this.#inheritedId && !caughtUp.has(attempt)) {
      journal.askForNews()
      return this.#ping().then(() => void caughtUp.add(attempt))
    }
    const ageMs = elapsedMs(this.#contactAt, processMoment())
    if (ageMs < CONTACT_MS / 2) return true
    // A busy thread pings early, so that its steps never wait.
    const pong = this.#pings.at(-1)?.pong.promise ?? this.#ping()
    return ageMs < CONTACT_MS || pong
  }

  /** Returns whether the next message to the node carries a ping. */
  takePing(): boolean {
    if (this.#unsentPing === undefined) return false
    this.#pings.push({ sentAt: processMoment(), followsLatePong: this.#wasPongLate, pong: this.#unsentPing })
    this.#unsentPing = undefined
    return true
  }

  onPong(inheritedId: number): void {
    const { sentAt, followsLatePong, pong } = this.#pings.shift()!
    const isLate = elapsedMs(sentAt, processMoment()) >= CONTACT_MS
    // Two late answers in a row show an overload, and not a pause. Steps must continue under an overload.
    this.#contactAt = isLate && followsLatePong ? processMoment() : sentAt
    this.#wasPongLate = isLate && !followsLatePong
    this.#inheritedId = inheritedId
    pong.resolve()
  }

  onRelinked(): void {
    this.#caughtUp = new WeakSet()
    this.#contactAt = NEVER
  }

  /** Resolves at the next word of the node, which may be a refusal. */
  renewal(): Promise<void> {
    if (!this.#isAsking) this.#ports.ask()
    this.#isAsking = true
    return (this.#answer ??= deferred<void>()).promise
  }

  /** `untilMs` is by `processMs`, and absent in a refusal. */
  onAnswer(untilMs: number | undefined, staleId: number, lapsedId: number = 0): void {
    const [nowMs, dateMs] = [realClock.nowMs(), nodeClock.wallMs()]
    const leftMs = (untilMs ?? -Infinity) - processMs()
    this.#untilMs = nowMs + leftMs
    this.#untilDateMs = dateMs + leftMs
    this.#staleId = staleId
    this.#lapsedId = lapsedId
    // A permit follows each refusal unasked.
    this.#isAsking = untilMs === undefined
    this.#answer?.resolve()
    this.#answer = undefined
  }

  onNotice(notice: StopNotice): void {
    this.#notice = notice
    this.#planStop(notice, 0)
  }

  /** Resolves when the leader has answered everything that the thread has sent so far. */
  #ping(): Promise<void> {
    this.#ports.wakeNode()
    return (this.#unsentPing ??= deferred<void>()).promise
  }

  #planStop(notice: StopNotice, afterMs: number): void {
    const { terms, atMs, limited } = notice
    const stop = (): void => {
      if (notice !== this.#notice) return
      const ageMs = processMs() - atMs
      this.#ports.stop(
        attempt => timeLeftFor(attempt, limited.includes(attempt.spec.ownerId), terms) <= ageMs,
      )
      this.#planStop(notice, ageMs)
    }
    const leftMs = atMs + nextEndOf(terms, afterMs) - processMs()
    const delayMs = Math.min(Math.max(Math.ceil(leftMs), 0), MAX_TIMER_MS)
    this.#timer?.cancel()
    // After a block of this thread, newer notices wait in its port.
    this.#timer = realClock.setTimer(delayMs, () => onNextTurn(stop), { unref: true })
  }
}
