import { cpus, hostname } from 'node:os'
import type { Clock, Timer } from '@conclave/core'
import { hasFailed, type AttemptResult } from '../../base/tasks/outcome.ts'
import { MAX_RECENT_TASKS, type NodeReport, type RoleReport } from '../../base/members/node-report.ts'
import { CONCLAVE_VERSION } from '@conclave/core'

/** The time between two reports. */
const REPORT_MS = 1_000
/**
 * The time between two reports of a node that is one of many: while its figures change, and while they do
 * not.
 */
const SPARSE_MS = { busy: 5_000, idle: 15_000 }
const SHARED_MEASUREMENT_MS = 100
/** The shortest period that a CPU figure covers. Back-to-back reports would otherwise show no usage. */
const MIN_CPU_PERIOD_MS = REPORT_MS / 2
/** How often a busy node without observers measures, so that its next report leaves out earlier idle time. */
const UNOBSERVED_INTERVAL_MS = 5_000

/** The report fields that the node supplies to the reporter. */
export type NodeState = Pick<
  NodeReport,
  | 'nodeId'
  | 'isLeaving'
  | keyof RoleReport
  | 'slots'
  | 'threads'
  | 'codeVersion'
  | 'modules'
  | 'fileHashes'
  | 'loadError'
  | 'healthProblem'
  | 'labels'
  | 'busySlots'
  | 'queuedTasks'
  | 'queues'
  | 'store'
>

type Observer = (report: NodeReport, isRelayed?: boolean) => void

interface EndedTask {
  readonly thread: number
  readonly endedAtMs: number
  readonly runMs: number
  readonly hasFailed: boolean
}

/** Measures a node, and sends reports while somebody observes the node. */
export class NodeReporter {
  readonly #clock: Clock
  readonly #state: () => NodeState
  /** Whether each observer wants only few reports. */
  readonly #observers = new Map<Observer, boolean>()
  readonly #startedAtMs: number
  #endedTasks = 0
  #failedTasks = 0
  /** A ring of the last attempts. */
  #recent: EndedTask[] = []
  /** The start of the period that the CPU figures cover. */
  #baseline: Measurement
  /** Becomes the baseline once it is `MIN_CPU_PERIOD_MS` old. */
  #nextBaseline: Measurement
  #timer: Timer | undefined
  /** The last sparse report. */
  #sparse: { readonly state: string; ageMs: number; readonly nextReportMs: number } | undefined

  constructor(clock: Clock, state: () => NodeState) {
    this.#clock = clock
    this.#state = state
    this.#startedAtMs = clock.nowMs()
    this.#baseline = this.#nextBaseline = measure(clock)
  }

  /** Counts attempts that have ended. */
  count(thread: number, outcomes: readonly Pick<AttemptResult, 'end' | 'runMs'>[]): void {
    this.#endedTasks += outcomes.length
    for (const { end } of outcomes) if (hasFailed(end)) this.#failedTasks++
    const endedAtMs = this.#clock.nowMs()
    if (this.#observers.size === 0) {
      if (endedAtMs - this.#nextBaseline.atMs >= UNOBSERVED_INTERVAL_MS) this.#measure()
      return
    }
    for (const { end, runMs } of outcomes.slice(-MAX_RECENT_TASKS)) {
      this.#recent.push({ thread, endedAtMs, runMs, hasFailed: hasFailed(end) })
    }
    if (this.#recent.length > 2 * MAX_RECENT_TASKS) this.#recent = this.#recent.slice(-MAX_RECENT_TASKS)
  }

  /** Calls the observer at once, and then with each report. Returns a function that removes the observer. */
  observe(observer: Observer, isSparse = false): () => void {
    this.#observers.set(observer, isSparse)
    this.#sparse = undefined
    // Omit the recent tasks: the next broadcast to all observers includes them.
    observer({ ...this.#report(), recentTasks: [] })
    this.#timer ??= this.#schedule()
    return () => {
      this.#observers.delete(observer)
      if (this.#observers.size > 0) return
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  get isObserved(): boolean {
    return this.#observers.size > 0
  }

  /** Passes on the report of a node without a port. */
  relay(report: NodeReport): void {
    for (const observer of this.#observers.keys()) observer(report, true)
  }

  /** Sends a report now, because the node's role has changed. */
  tell(): void {
    this.#sparse = undefined
    this.#send()
  }

  #tick(): void {
    if (![...this.#observers.values()].every(Boolean)) return this.tell()
    const last = this.#sparse
    if (last !== undefined && (last.ageMs += REPORT_MS) % SPARSE_MS.busy !== 0) return
    const state = JSON.stringify([this.#state(), this.#endedTasks])
    const isIdle = state === last?.state
    if (isIdle && last.ageMs < last.nextReportMs) return
    const nextReportMs = isIdle ? SPARSE_MS.idle : SPARSE_MS.busy
    this.#sparse = { state, ageMs: 0, nextReportMs }
    this.#send({ nextReportMs })
  }

  #send(more?: Pick<NodeReport, 'nextReportMs'>): void {
    if (this.#observers.size === 0) return
    const { fileHashes: _, ...report } = { ...this.#report(), ...more }
    this.#recent = []
    for (const observer of this.#observers.keys()) observer(report)
  }

  #schedule(): Timer {
    return this.#clock.setTimer(
      REPORT_MS,
      () => {
        this.#timer = this.#schedule()
        this.#tick()
      },
      { unref: true },
    )
  }

  /** Takes a measurement, and advances the baseline. */
  #measure(): Measurement {
    const now = measure(this.#clock)
    if (now.atMs - this.#nextBaseline.atMs >= MIN_CPU_PERIOD_MS) {
      this.#baseline = this.#nextBaseline
      this.#nextBaseline = now
    }
    return now
  }

  #report(): NodeReport {
    const nowMs = this.#clock.nowMs()
    const now = this.#measure()
    const last = this.#baseline
    const passedMs = now.atMs - last.atMs
    const recentTasks = this.#recent.slice(-MAX_RECENT_TASKS).map(({ endedAtMs, ...task }) => ({
      ...task,
      endedAgoMs: nowMs - endedAtMs,
    }))
    return {
      ...this.#state(),
      host: hostname(),
      pid: process.pid,
      version: CONCLAVE_VERSION,
      uptimeMs: nowMs - this.#startedAtMs,
      endedTasks: this.#endedTasks,
      failedTasks: this.#failedTasks,
      recentTasks,
      cpu: passedMs > 0 ? (now.processMs - last.processMs) / passedMs : 0,
      hostCpu: now.hostMs > last.hostMs ? (now.hostBusyMs - last.hostBusyMs) / (now.hostMs - last.hostMs) : 0,
      memoryBytes: now.memoryBytes,
    }
  }
}

/** Counters of the operating system. */
interface Measurement {
  readonly atMs: number
  readonly processMs: number
  readonly hostBusyMs: number
  readonly hostMs: number
  readonly memoryBytes: number
}

/** The nodes of one process share a measurement, because `cpus` reads several files for each core. */
const measurements = new WeakMap<Clock, Measurement>()

function measure(clock: Clock): Measurement {
  const atMs = clock.nowMs()
  const last = measurements.get(clock)
  if (last !== undefined && atMs - last.atMs < SHARED_MEASUREMENT_MS) return last
  const { user, system } = process.cpuUsage()
  let hostBusyMs = 0
  let hostMs = 0
  for (const { times } of cpus()) {
    const busyMs = times.user + times.nice + times.sys + times.irq
    hostBusyMs += busyMs
    hostMs += busyMs + times.idle
  }
  const processMs = (user + system) / 1_000
  const measurement = { atMs, processMs, hostBusyMs, hostMs, memoryBytes: process.memoryUsage.rss() }
  measurements.set(clock, measurement)
  return measurement
}
