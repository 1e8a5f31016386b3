import type { NodeReport } from '@conclave/cluster'
import type { Node, NodeState } from '../contract/view.ts'
import { ThreadHistory } from './thread-history.ts'

/** A node that says nothing for this long is frozen. It should report every second. */
const FROZEN_AFTER_MS = 3_500

/** Reports in flight can still arrive this long after a node's network is cut. */
const LAST_REPORTS_MS = 1_000

/** The rate is measured over at least this time, because a shorter time would make it too inexact. */
const MIN_RATE_MS = 500

/** What the gateway knows of one node. */
export class KnownNode {
  readonly id: string
  readonly seat: number
  readonly startedAtMs: number
  readonly threads = new ThreadHistory()
  report: NodeReport
  reportedAtMs: number
  /** Whether the node is connected to the gateway. */
  isLinked = true
  /** Whether the servers know the node. */
  isRegistered = true
  /** Set when the process has ended without leaving gracefully. */
  diedAtMs: number | undefined
  /** Set while the network of the node is cut on purpose. */
  isolatedAtMs: number | undefined
  /** The node's state at the last update of the timeline. */
  toldState: NodeState = 'up'
  tasksPerSecond = 0
  /** The report at which the measurement of the present rate began. */
  #rateSince: { readonly atMs: number; readonly endedTasks: number }

  constructor(report: NodeReport, seat: number, nowMs: number) {
    this.id = report.nodeId
    this.seat = seat
    this.startedAtMs = Math.round(nowMs - report.uptimeMs)
    this.report = report
    this.reportedAtMs = nowMs
    this.#rateSince = { atMs: nowMs, endedTasks: report.endedTasks }
  }

  take(report: NodeReport, nowMs: number): void {
    const { atMs, endedTasks } = this.#rateSince
    if (nowMs - atMs >= MIN_RATE_MS) {
      this.tasksPerSecond = ((report.endedTasks - endedTasks) * 1_000) / (nowMs - atMs)
      this.#rateSince = { atMs: nowMs, endedTasks: report.endedTasks }
    }
    this.threads.take(report, nowMs)
    this.report = report
    this.reportedAtMs = nowMs
    this.isLinked = true
    this.diedAtMs = undefined
    if (this.isolatedAtMs !== undefined && nowMs - this.isolatedAtMs > LAST_REPORTS_MS)
      this.isolatedAtMs = undefined
  }

  stateAt(nowMs: number): NodeState {
    if (this.diedAtMs !== undefined) return 'dead'
    if (this.isolatedAtMs !== undefined) return 'isolated'
    if (this.report.isLeaving) return 'leaving'
    return nowMs - this.reportedAtMs > FROZEN_AFTER_MS + (this.report.nextReportMs ?? 0) ? 'frozen' : 'up'
  }

  describe(
    nowMs: number,
    { place, isSuccessor, isSick }: Pick<Node, 'place' | 'isSuccessor' | 'isSick'>,
  ): Node {
    const {
      nodeId: id,
      host,
      pid,
      role,
      slots,
      threads,
      codeVersion,
      loadError,
      healthProblem,
      labels,
      fencingToken,
    } = this.report
    const state = this.stateAt(nowMs)
    return {
      id,
      seat: this.seat,
      host,
      pid,
      role,
      isStandIn: this.report.isStandIn,
      worksWhileLeading: this.report.worksWhileLeading,
      state,
      place,
      isSuccessor,
      slots,
      queues: this.report.queues?.map(({ queue, slots, handlers, state }) => ({
        queue,
        slots,
        handlers,
        state,
      })),
      threads,
      codeVersion,
      loadError,
      healthProblem,
      labels,
      isSick,
      startedAtMs: this.startedAtMs,
      fencingToken,
    }
  }
}
