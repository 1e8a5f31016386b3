import type { Clock, Timer } from '@conclave/core'
import type { TestClock } from '../../../base/tasks/test-clock.ts'
import type { QueueOutlook } from '../../machine/outlook.ts'

/** A test reads its results after it has skipped days, so its outcomes stay for a thousand years. */
export const TEST_RETENTION_MS = 1_000 * 365 * 24 * 3_600_000

/** The queues of one term. */
interface ServedQueues {
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
  /** `heldCount` tasks on workers only wait for time to pass. */
  outlook(heldCount: number): QueueOutlook
  skip(ms: number): void
}

/** Tasks that wait on a worker. */
interface Hold {
  readonly taskIds: readonly string[]
  readonly dueAtMs: number
  readonly wake: () => void
}

/**
 * The clock of the nodes of a test cluster, and the only way to move the time of queues. Sessions, leases and
 * links see the underlying clock, because they would not survive a jump.
 *
 * @internal
 */
export class SkippingClock implements TestClock {
  readonly nowMs: Clock['nowMs']
  readonly wallMs: Clock['wallMs']
  readonly setTimer: Clock['setTimer']
  #queues: ServedQueues | undefined
  #skippedMs = 0
  readonly #holds = new Set<Hold>()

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

  /** See `TestClock`. */
  holdTasks(taskIds: readonly string[], delayMs: number, onWake: () => void): Timer {
    const cancel = (): void => {
      timer.cancel()
      this.#holds.delete(hold)
    }
    const wake = (): void => {
      cancel()
      onWake()
    }
    const hold = { taskIds, dueAtMs: this.nowMs() + delayMs, wake }
    const timer = this.setTimer(delayMs, wake)
    this.#holds.add(hold)
    return { cancel }
  }

  /** The cluster counts as busy while no leader serves the queues. */
  outlook(): QueueOutlook {
    const holds = [...this.#holds]
    const outlook = this.#served?.outlook(new Set(holds.flatMap(({ taskIds }) => taskIds)).size)
    if (outlook === undefined)
      return { isBusy: true, activity: 'the election of a leader', stall: undefined, dueInMs: 0 }
    const delays = holds.map(({ dueAtMs }) => Math.max(0, dueAtMs - this.nowMs()))
    return { ...outlook, dueInMs: Math.min(outlook.dueInMs, ...delays) }
  }

  /** Moves the time in one jump, also for later leaders. */
  skip(ms: number): void {
    this.#skippedMs += ms
    this.#served?.skip(ms)
    for (const { wake } of [...this.#holds]) wake()
  }

  get #served(): ServedQueues | undefined {
    return this.#queues?.signal.aborted === false ? this.#queues : undefined
  }
}
