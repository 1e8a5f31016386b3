import type { AttemptsReport, Clock } from '@conclave/core'
import { hasFailed } from '../base/tasks/outcome.ts'
import { INTERRUPTED } from './interruptions.ts'
import type { AttemptOutcome } from './run-events.ts'

export const ATTEMPT_REPORT_INTERVAL_MS = 250
/** A task that fails this often is unlikely to be unlucky. */
const REPEATED_ATTEMPT = 3

type Counts = {
  -readonly [Field in 'count' | 'failures' | 'hasSucceeded' | 'hasFailedAgain']: AttemptsReport[Field]
}

/** Reports how attempts end, so that the replica's agent can judge its release. An idle worker sends nothing. */
export class AttemptCounter {
  readonly #clock: Clock
  readonly #send: (report: AttemptsReport) => void
  readonly #byQueue = new Map<string | undefined, Counts>()

  constructor(clock: Clock, send: (report: AttemptsReport) => void) {
    this.#clock = clock
    this.#send = send
  }

  /** Takes no returned or postponed attempts. */
  add(outcomes: readonly AttemptOutcome[]): void {
    for (const { attempt, end, json } of outcomes) {
      const isFailure = hasFailed(end)
      if (isFailure && json === INTERRUPTED.json) continue
      const counts = this.#countsOf(attempt.spec.queue)
      if (attempt.number === 1) counts.count++
      if (!isFailure) counts.hasSucceeded = true
      else if (attempt.number === 1) counts.failures++
      else if (attempt.number >= REPEATED_ATTEMPT) counts.hasFailedAgain = true
    }
  }

  #countsOf(queue: string | undefined): Counts {
    let counts = this.#byQueue.get(queue)
    if (counts !== undefined) return counts
    if (this.#byQueue.size === 0)
      this.#clock.setTimer(ATTEMPT_REPORT_INTERVAL_MS, () => this.#report(), { unref: true })
    counts = { count: 0, failures: 0, hasSucceeded: false, hasFailedAgain: false }
    this.#byQueue.set(queue, counts)
    return counts
  }

  #report(): void {
    const atMs = this.#clock.wallMs()
    for (const [queue, counts] of this.#byQueue) this.#send({ type: 'attempts', queue, ...counts, atMs })
    this.#byQueue.clear()
  }
}
