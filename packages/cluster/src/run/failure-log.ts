import type { Clock, Logger } from '@conclave/core'
import { hasFailed } from '../base/tasks/outcome.ts'
import { decodeQueuedInput } from '../base/tasks/queued-input.ts'
import { summaryOf, type TaskError } from '../base/tasks/task-error.ts'
import type { Attempt, AttemptOutcome } from './run-events.ts'

/** A million tasks can fail within a minute, so the log gets at most this many failures per period. */
const MAX_LINES = 20
const PERIOD_MS = 1_000

/** Tells the node's logger about failed attempts. */
export class FailureLog {
  readonly #logger: Logger
  readonly #clock: Clock
  /** The failures of the present period. */
  #count = 0

  constructor(logger: Logger, clock: Clock) {
    this.#logger = logger
    this.#clock = clock
  }

  add(outcomes: readonly AttemptOutcome[]): void {
    for (const { attempt, end, json } of outcomes) {
      if (!hasFailed(end)) continue
      if (this.#count === 0) this.#clock.setTimer(PERIOD_MS, () => this.#endPeriod(), { unref: true })
      if (++this.#count > MAX_LINES) continue
      const { spec, number } = attempt
      const reason = summaryOf(JSON.parse(json) as TaskError)
      const place = placeOf(attempt)
      this.#logger.log('warn', 'an attempt has failed', {
        task: spec.task,
        ...place,
        attempt: number,
        reason,
      })
    }
  }

  #endPeriod(): void {
    const count = this.#count - MAX_LINES
    this.#count = 0
    if (count > 0) this.#logger.log('warn', 'more attempts have failed', { count })
  }
}

function placeOf({ spec: { lane, ownerId, queue }, index, input }: Attempt): Record<string, string | number> {
  if (queue !== undefined) return { queue, taskId: decodeQueuedInput(input).taskId }
  return lane === 'call' ? { callId: ownerId } : { jobId: ownerId, index }
}
