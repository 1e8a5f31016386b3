import {
  deferred,
  MAX_TIMER_MS,
  nodeClock,
  onNextTurn,
  realClock,
  type Deferred,
  type Timer,
} from '@conclave/core'
import { nextEndOf, timeLeftFor } from './stop-terms.ts'
import type { Attempt } from '../run-events.ts'
import type { StopNotice } from '../thread-messages.ts'

// A test may fake this in the thread of an application.
const hrtime = process.hrtime.bigint.bind(process.hrtime)

/** A simulation replaces its function, as it does for `realClock`. */
export const processClock = { nowMs: (): number => Number(hrtime()) / 1e6 }

/** A monotonic time that all threads of the process share. */
export function processMs(): number {
  return processClock.nowMs()
}

/** Returns a function that tells the time since this call. It also counts a suspension of the machine. */
export function stopwatch(): () => number {
  const [startMs, dateMs] = [realClock.nowMs(), nodeClock.wallMs()]
  return () => Math.max(realClock.nowMs() - startMs, nodeClock.wallMs() - dateMs)
}

/** `wait`: ask again after `renewal`. `stale`: the attempt's session has expired. `late`: its deadline has passed. */
export type Verdict = 'start' | 'wait' | 'stale' | 'late'

interface ThreadPorts {
  ask(): void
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
  #isAsking = false
  #answer: Deferred<void> | undefined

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

  /** Call this immediately before the code of a task, a batch or a step starts. */
  check({ id, spec }: Pick<Attempt, 'id' | 'spec'>, expiresInMs: number = Infinity): Verdict {
    // A call does not come from the leader, so no other node takes it over.
    if (spec.lane === 'call') return 'start'
    if (id <= this.#staleId) return 'stale'
    if (expiresInMs <= 0) return 'late'
    return this.isValid ? 'start' : 'wait'
  }

  /** Resolves at the next word of the node, which may be a refusal. */
  renewal(): Promise<void> {
    if (!this.#isAsking) this.#ports.ask()
    this.#isAsking = true
    return (this.#answer ??= deferred<void>()).promise
  }

  /** `untilMs` is by `processMs`, and absent in a refusal. */
  onAnswer(untilMs: number | undefined, staleId: number): void {
    const [nowMs, dateMs] = [realClock.nowMs(), nodeClock.wallMs()]
    const leftMs = (untilMs ?? -Infinity) - processMs()
    this.#untilMs = nowMs + leftMs
    this.#untilDateMs = dateMs + leftMs
    this.#staleId = staleId
    // A permit follows each refusal unasked.
    this.#isAsking = untilMs === undefined
    this.#answer?.resolve()
    this.#answer = undefined
  }

  onNotice(notice: StopNotice): void {
    this.#notice = notice
    this.#planStop(notice, 0)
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
