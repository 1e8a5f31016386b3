import type { Clock } from '@conclave/core'
import type { QueueOutlook } from '../../machine/outlook.ts'

/** A test reads its results after it has skipped days, so its outcomes stay for a thousand years. */
export const TEST_RETENTION_MS = 1_000 * 365 * 24 * 3_600_000

/** The queues of one term. */
interface ServedQueues {
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
  outlook(): QueueOutlook
  skip(ms: number): void
}

/**
 * The clock of the nodes of a test cluster, and the only way to move the time of queues. Sessions, leases and
 * links see the underlying clock, because they would not survive a jump.
 *
 * @internal
 */
export class SkippingClock implements Clock {
  readonly nowMs: Clock['nowMs']
  readonly wallMs: Clock['wallMs']
  readonly setTimer: Clock['setTimer']
  #queues: ServedQueues | undefined
  #skippedMs = 0

  constructor(clock: Clock) {
    this.nowMs = () => clock.nowMs()
    this.wallMs = () => clock.wallMs()
    this.setTimer = (delayMs, callback, options) => clock.setTimer(delayMs, callback, options)
  }

  /** How far the queues are ahead of `wallMs`. */
  get skippedMs(): number {
    return this.#skippedMs
  }

  /** Each leader calls this when it has loaded the queues. */
  attach(queues: ServedQueues): void {
    this.#queues = queues
  }

  /** The cluster counts as busy while no leader serves the queues. */
  outlook(): QueueOutlook {
    return (
      this.#served?.outlook() ?? {
        isBusy: true,
        activity: 'the election of a leader',
        stall: undefined,
        dueInMs: 0,
      }
    )
  }

  /** Moves the time in one jump, also for later leaders. */
  skip(ms: number): void {
    this.#skippedMs += ms
    this.#served?.skip(ms)
  }

  get #served(): ServedQueues | undefined {
    return this.#queues?.signal.aborted === false ? this.#queues : undefined
  }
}
