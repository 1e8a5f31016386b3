import type { Queues, QueueStats } from '@conclave/cluster'
import type { Clock, Timer } from '@conclave/core'
import type { QueueOverview } from '../contract/queue-overview.ts'
import type { QueueTrend } from '../contract/queue-trend.ts'
import { overviewOf } from './queue-overview.ts'
import { SAMPLE_MS, TrendBook } from './trend-book.ts'

const MINUTE_MS = 60_000

/** Reads the totals of the queues also while nobody looks, because people open the charts after an incident has begun. */
export class TrendRecorder {
  readonly #queues: Queues
  readonly #clock: Clock
  readonly #book = new TrendBook()
  readonly #closing = new AbortController()
  #timer: Timer | undefined
  #overview: QueueOverview | undefined

  constructor(queues: Queues, clock: Clock) {
    this.#queues = queues
    this.#clock = clock
  }

  /** It stays while no leader answers. */
  get overview(): QueueOverview | undefined {
    return this.#overview
  }

  start(): void {
    void this.#sample()
  }

  read(queue: string, spanMs: number): QueueTrend {
    return this.#book.read(queue, spanMs, this.#clock.wallMs())
  }

  /** Takes any fresh answer of the leader, so that the overview needs no requests of its own. */
  updateOverview(queues: readonly QueueStats[]): void {
    const nowMs = this.#clock.wallMs()
    this.#overview = overviewOf(queues, name => this.#book.since(name, nowMs - MINUTE_MS), nowMs)
  }

  close(): void {
    this.#timer?.cancel()
    this.#closing.abort()
  }

  async #sample(): Promise<void> {
    const { signal } = this.#closing
    // Without a leader, the trends get a gap. The troubles report the cause.
    const queues = await this.#queues.list({ timeoutMs: SAMPLE_MS, signal }).catch(() => undefined)
    if (signal.aborted) return
    const nowMs = this.#clock.wallMs()
    if (queues !== undefined) {
      this.#book.add(queues, nowMs)
      this.updateOverview(queues)
    }
    // Aim at the middle of the next period, so that each period gets one sample.
    const delayMs = 1.5 * SAMPLE_MS - (nowMs % SAMPLE_MS)
    this.#timer = this.#clock.setTimer(delayMs, () => void this.#sample(), { unref: true })
  }
}
