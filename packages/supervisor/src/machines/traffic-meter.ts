import type { AttemptsReport } from '@conclave/core'
import { sumLatencies, type Latencies } from './latencies.ts'
import {
  countOf,
  outcomesOfPort,
  outcomesOfTasks,
  talliesOf,
  type Outcomes,
  type PortCounts,
} from './outcomes.ts'
import {
  NO_OUTCOMES,
  OTHER_TASKS,
  REQUESTS,
  SlidingWindow,
  sourceOfQueue,
  sumTallies,
  type Tallies,
  type Tally,
} from './tallies.ts'

/** Views show the outcomes of this time. @internal */
export const TRAFFIC_WINDOW_MS = 20_000
/** Each report is a write that all agents read. */
export const REPORT_INTERVAL_MS = 10_000
export const FIRST_REPORT_DELAY_MS = 2_000
/** A task counts as failing for this long after an attempt, because its backoff may exceed the window. */
export const REPEATED_FAILURE_MS = 120_000
/** Further queues count together. */
export const MAX_QUEUES = 20

/** Requests as their users see them. The `failures` include the shed and the unanswered requests. @internal */
export interface RequestTally extends Tally {
  readonly shed: number
  readonly unanswered: number
}

/** What a host tells others about its recent outcomes. Only add optional fields. @internal */
export interface HostTraffic {
  /** The time that `tallies` and `latencies` cover. */
  readonly spanMs: number
  /** Its requests are only the replicas' responses. */
  readonly tallies: Tallies
  readonly latencies: Latencies
  /** Absent without requests. */
  readonly requests?: RequestTally | undefined
  /** Whether the stable port has ever had a request. */
  readonly hasRequests: boolean
  /** By source: when a task has last succeeded, in milliseconds since the Unix epoch. */
  readonly succeededAtMs: Readonly<Record<string, number>>
  /** By source: when a task has last failed for at least the third time, if that was recently. */
  readonly failedAgainAtMs: Readonly<Record<string, number>>
}

/** Sums up the outcomes of all replicas. The report changes only at `wakeAtMs`, and never while the program is idle. */
export class TrafficMeter {
  /** `undefined` before the first outcome. */
  report: HostTraffic | undefined
  wakeAtMs: number | undefined
  readonly #tallies = new SlidingWindow(TRAFFIC_WINDOW_MS, sumTallies)
  readonly #latencies = new SlidingWindow(TRAFFIC_WINDOW_MS, sumLatencies)
  readonly #requests = new SlidingWindow(TRAFFIC_WINDOW_MS, sumRequests)
  readonly #queues = new Set<string>()
  readonly #succeededAtMs = new Map<string, number>()
  readonly #failedAgain = new Map<string, { readonly atMs: number; readonly untilMs: number }>()
  #activeSinceMs = 0
  #hasRequests = false

  countRequests(counts: PortCounts, nowMs: number): Outcomes {
    const { failures, latencies, shed = 0, unanswered = 0 } = counts
    const outcomes = outcomesOfPort(counts)
    this.#hasRequests = true
    this.#latencies.add(latencies, nowMs)
    this.#requests.add({ ...(outcomes.tallies[REQUESTS] ?? NO_OUTCOMES), shed, unanswered }, nowMs)
    this.#count(talliesOf(REQUESTS, countOf(latencies), failures), nowMs)
    return outcomes
  }

  /** Returns the outcomes of the first attempts. */
  countAttempts(report: AttemptsReport, nowMs: number): Outcomes {
    const { queue, count, failures, atMs } = report
    if (queue !== undefined && this.#queues.size < MAX_QUEUES) this.#queues.add(queue)
    const source = queue !== undefined && this.#queues.has(queue) ? sourceOfQueue(queue) : OTHER_TASKS
    if (report.hasSucceeded) this.#succeededAtMs.set(source, atMs)
    if (report.hasFailedAgain) this.#failedAgain.set(source, { atMs, untilMs: nowMs + REPEATED_FAILURE_MS })
    return outcomesOfTasks(this.#count(talliesOf(source, count, failures), nowMs))
  }

  /** Returns whether it has made a new report. */
  onWake(nowMs: number): boolean {
    if (nowMs < (this.wakeAtMs ?? Infinity)) return false
    for (const [source, { untilMs }] of this.#failedAgain)
      if (untilMs <= nowMs) this.#failedAgain.delete(source)
    const isIdle = this.#tallies.isEmpty(nowMs)
    const requests = this.#requests.sum(nowMs)
    this.report = {
      spanMs: isIdle
        ? TRAFFIC_WINDOW_MS
        : Math.round(Math.min(TRAFFIC_WINDOW_MS, nowMs - this.#activeSinceMs)),
      tallies: this.#tallies.sum(nowMs),
      latencies: this.#latencies.sum(nowMs),
      ...(requests.count > 0 && { requests }),
      hasRequests: this.#hasRequests,
      succeededAtMs: Object.fromEntries(this.#succeededAtMs),
      failedAgainAtMs: Object.fromEntries([...this.#failedAgain].map(([source, { atMs }]) => [source, atMs])),
    }
    this.wakeAtMs = isIdle && this.#failedAgain.size === 0 ? undefined : nowMs + REPORT_INTERVAL_MS
    return true
  }

  #count(tallies: Tallies, nowMs: number): Tallies {
    if (this.wakeAtMs === undefined) {
      this.#activeSinceMs = nowMs
      this.wakeAtMs = nowMs + FIRST_REPORT_DELAY_MS
    }
    this.#tallies.add(tallies, nowMs)
    return tallies
  }
}

/** @internal */
export function sumRequests(all: readonly RequestTally[]): RequestTally {
  const sum = (field: keyof RequestTally): number => all.reduce((total, each) => total + each[field], 0)
  return { count: sum('count'), failures: sum('failures'), shed: sum('shed'), unanswered: sum('unanswered') }
}
