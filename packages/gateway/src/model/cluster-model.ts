import {
  findMixedCode,
  storeHealthOf,
  type ClusterStatus,
  type JobInfo,
  type NodeReport,
} from '@conclave/cluster'
import type { NodeTasks } from '../contract/recent-tasks.ts'
import type {
  ClusterView,
  Failover,
  Figures,
  FailoverStep,
  JobCondition,
  Term,
  TimelineEvent,
} from '../contract/view.ts'
import { JobBoard } from './job-board.ts'
import { KnownNode } from './known-node.ts'
import { NameBook } from './name-book.ts'
import type { TrafficTrend } from '../contract/programs.ts'
import { ProgramBoard } from './program-board.ts'

/** How far the timeline goes back. */
const HISTORY_MS = 600_000
/** The timeline has no room for more events, and every client gets the whole list after each change. */
const MAX_EVENTS = 200
/** A node that reports this soon after the gateway starts is assumed to have joined earlier. */
const FIRST_REPORTS_MS = 2_000
/** How long a dead node stays in the picture if nothing replaces it. */
const DEAD_MS = 30_000
/** The run times of the last tasks, for the median. */
const MAX_RUN_TIMES = 1_000

/**
 * The gateway's model of a cluster. It combines the membership from the servers with the activity that the nodes
 * report, and keeps the only history. Times use the gateway's clock.
 */
export class ClusterModel {
  readonly #startedAtMs: number
  readonly #nodes = new Map<string, KnownNode>()
  /** The number of seats that nodes have used so far. */
  #seats = 0
  #status: ClusterStatus | undefined
  #events: TimelineEvent[] = []
  #terms: Term[] = []
  #failover: Failover | undefined
  #runTimes: number[] = []
  #sickWorkers: ReadonlySet<string> = new Set()
  readonly #jobs = new JobBoard()
  readonly #programs = new ProgramBoard()
  readonly #names = new NameBook()

  constructor(nowMs: number) {
    this.#startedAtMs = nowMs
  }

  trafficOf(program: string | null, nowMs: number): TrafficTrend {
    return this.#programs.trafficOf(program, nowMs)
  }

  onStatus(status: ClusterStatus, nowMs: number): void {
    this.#status = status
    const present = new Set([...status.candidates, ...status.workers.map(({ nodeId }) => nodeId)])
    for (const node of this.#nodes.values()) {
      const wasRegistered = node.isRegistered
      node.isRegistered = present.has(node.id)
      if (wasRegistered && !node.isRegistered && node.diedAtMs !== undefined) {
        this.#step({ kind: 'sessionClosed', nodeId: node.id }, nowMs)
      }
    }
    this.#jobs.onRecords(status.jobs)
    this.#programs.onStatus(status, nowMs)
    this.#names.onStatus(status)
    this.#forgetLeft(nowMs)
  }

  onReport(report: NodeReport, nowMs: number): void {
    const known = this.#nodes.get(report.nodeId)
    const wasInOffice = known !== undefined && isInOffice(known.report)
    const wasStandIn = known?.report.isStandIn === true
    if (known === undefined || known.report.pid !== report.pid) this.#join(report, nowMs)
    else {
      if (known.diedAtMs !== undefined) this.#record('recovered', known, nowMs)
      known.take(report, nowMs)
    }
    if (isInOffice(report)) {
      if (!wasInOffice) this.#takeOver(report.nodeId, nowMs)
      this.#jobs.onProgress(report.jobs, nowMs)
      this.#sickWorkers = new Set(report.sickWorkers)
    } else if (wasStandIn) {
      // A living leader takes its office back without a change of its role.
      const leader = this.#inOffice()
      if (leader !== undefined) this.#takeOver(leader.id, nowMs)
    }
    for (const { runMs } of report.recentTasks) this.#runTimes.push(runMs)
    if (this.#runTimes.length > 2 * MAX_RUN_TIMES) this.#runTimes = this.#runTimes.slice(-MAX_RUN_TIMES)
  }

  /** The connection to a node has ended. */
  onLost(nodeId: string, nowMs: number): void {
    const node = this.#nodes.get(nodeId)
    if (node === undefined) return
    node.isLinked = false
    if (node.report.isLeaving) return this.#forgetLeft(nowMs)
    node.diedAtMs = nowMs
    const wasLeader = isInOffice(node.report)
    this.#record('died', node, nowMs)
    this.#failover = { atMs: nowMs, wasLeader, steps: [{ afterMs: 0, kind: 'died', nodeId }] }
    // A busy gateway can read the report of the successor before the end of this connection.
    const successor = wasLeader ? this.#inOffice() : undefined
    if (successor !== undefined) this.#step({ kind: 'tookOver', nodeId: successor.id }, nowMs)
  }

  /** Somebody has cut the network of a node. */
  onIsolated(nodeId: string, nowMs: number): void {
    const node = this.#nodes.get(nodeId)
    if (node !== undefined) node.isolatedAtMs = nowMs
  }

  /** A new process. It takes the seat of a dead node on its host. */
  #join(report: NodeReport, nowMs: number): void {
    const dead = [...this.#nodes.values()].find(
      ({ diedAtMs, report: { host } }) => diedAtMs !== undefined && host === report.host,
    )
    const node = new KnownNode(report, dead?.seat ?? this.#freeSeat(), nowMs)
    if (dead !== undefined) {
      this.#nodes.delete(dead.id)
      this.#events = this.#events.map(event =>
        event.kind === 'died' && event.nodeId === dead.id
          ? { ...event, replacedAfterMs: nowMs - event.atMs }
          : event,
      )
      this.#step({ kind: 'replaced', nodeId: node.id }, nowMs)
    } else if (nowMs - this.#startedAtMs > FIRST_REPORTS_MS) this.#record('joined', node, nowMs)
    this.#nodes.set(node.id, node)
  }

  #freeSeat(): number {
    // Without a gap, a thousand joining nodes need no search.
    if (this.#nodes.size === this.#seats) return this.#seats++
    const taken = new Set([...this.#nodes.values()].map(({ seat }) => seat))
    let seat = 0
    while (taken.has(seat)) seat++
    return seat
  }

  #takeOver(nodeId: string, nowMs: number): void {
    const last = this.#terms.at(-1)
    if (last?.nodeId === nodeId) return
    const isAfterDeath =
      this.#failover?.wasLeader === true && this.#failover.steps.every(({ kind }) => kind !== 'tookOver')
    const tookOverInMs =
      last === undefined ? null : isAfterDeath ? nowMs - this.#failover!.atMs : this.#silenceOf(last, nowMs)
    this.#terms.push({ nodeId, fromMs: nowMs, tookOverInMs })
    if (!isAfterDeath) return
    this.#step({ kind: 'tookOver', nodeId }, nowMs)
    const tasks = this.#sum(({ report }) => report.busySlots)
    if (tasks > 0) this.#step({ kind: 'tasksContinue', nodeId, tasks }, nowMs)
  }

  /** How long a deposed but live leader was silent before another node took over. */
  #silenceOf({ nodeId }: Term, nowMs: number): number {
    const node = this.#nodes.get(nodeId)
    return node === undefined || node.report.role !== 'leader' ? 0 : nowMs - node.reportedAtMs
  }

  #step(step: Omit<FailoverStep, 'afterMs'>, nowMs: number): void {
    const failover = this.#failover
    if (failover === undefined || failover.steps.some(({ kind }) => kind === step.kind)) return
    // The next leader may learn about the end of the session before this gateway does. Then the order would look wrong.
    if (step.kind === 'sessionClosed' && failover.steps.some(({ kind }) => kind === 'tookOver')) return
    this.#failover = { ...failover, steps: [...failover.steps, { ...step, afterMs: nowMs - failover.atMs }] }
  }

  #record(kind: TimelineEvent['kind'], node: KnownNode, nowMs: number): void {
    const { host } = node.report
    this.#events.push({ atMs: nowMs, kind, nodeId: node.id, host, replacedAfterMs: null })
  }

  /** Removes nodes that left gracefully, and dead nodes that were not replaced. */
  #forgetLeft(nowMs: number): void {
    for (const node of this.#nodes.values()) {
      if (node.isLinked || node.isRegistered) continue
      if (node.diedAtMs !== undefined && nowMs - node.diedAtMs < DEAD_MS) continue
      if (node.diedAtMs === undefined) this.#record('left', node, nowMs)
      this.#nodes.delete(node.id)
    }
  }

  /** Records nodes that have fallen silent, and those that have come back. */
  #recordSilence(nowMs: number): void {
    for (const node of this.#nodes.values()) {
      const state = node.stateAt(nowMs)
      const wasSilent = node.toldState === 'frozen' || node.toldState === 'isolated'
      if (state === node.toldState) continue
      if (state === 'frozen') this.#record('froze', node, nowMs)
      else if (state === 'isolated') this.#record('isolated', node, nowMs)
      else if (state === 'up' && wasSilent) this.#record('recovered', node, nowMs)
      node.toldState = state
    }
  }

  #sum(figure: (node: KnownNode) => number): number {
    let sum = 0
    for (const node of this.#nodes.values()) if (node.diedAtMs === undefined) sum += figure(node)
    return sum
  }

  /** Records what the passing of time shows, and trims the history. */
  advance(nowMs: number): void {
    this.#forgetLeft(nowMs)
    this.#recordSilence(nowMs)
    const isRecent = (atMs: number): boolean => nowMs - atMs < HISTORY_MS
    this.#events = this.#events.filter(({ atMs }) => isRecent(atMs)).slice(-MAX_EVENTS)
    // Keep the term that was current at the start of the history.
    const first = this.#terms.findLastIndex(({ fromMs }) => !isRecent(fromMs))
    this.#terms = this.#terms.slice(Math.max(0, first)).slice(-MAX_EVENTS)
  }

  view(nowMs: number): Omit<ClusterView, 'hasControls' | 'hasLessons'> {
    this.advance(nowMs)
    const line = this.#status?.candidates ?? []
    const places = new Map(line.map((id, i) => [id, i + 1]))
    const reports = [...this.#nodes.values()].flatMap(node =>
      node.diedAtMs === undefined ? node.report : [],
    )
    return {
      cluster: this.#status?.cluster ?? '',
      atMs: nowMs,
      nodes: [...this.#nodes.values()]
        .toSorted((a, b) => a.seat - b.seat)
        .map(node =>
          node.describe(nowMs, {
            place: places.get(node.id) ?? null,
            isSuccessor: node.id === this.#status?.successor,
            isSick: this.#sickWorkers.has(node.id),
          }),
        ),
      programs: this.#programs.views,
      replicaNames: this.#names.names,
      mixedCode: findMixedCode(reports),
      store: storeHealthOf(reports),
      jobs: this.#jobs.views(nowMs, this.#isLed),
      terms: this.#terms,
      events: this.#events,
      failover: this.#failover ?? null,
    }
  }

  conditionOf(job: JobInfo, nowMs: number): JobCondition {
    return this.#jobs.conditionOf(job, nowMs, this.#isLed)
  }

  /** The gateway may reach the servers, but not the nodes. */
  get #isLed(): boolean {
    return (this.#status?.leader ?? null) !== null || this.#inOffice() !== undefined
  }

  /** The last report of the node that does the leader's work. */
  get leaderReport(): NodeReport | undefined {
    return this.#inOffice()?.report
  }

  #inOffice(): KnownNode | undefined {
    return [...this.#nodes.values()].find(
      ({ diedAtMs, report }) => diedAtMs === undefined && isInOffice(report),
    )
  }

  /** What the threads of each node did in the last 2 seconds. A leader without tasks is left out. */
  get recentTasks(): readonly NodeTasks[] {
    return [...this.#nodes.values()]
      .filter(
        ({ diedAtMs, report, threads }) =>
          diedAtMs === undefined && (report.role === 'worker' || threads.tasks.length > 0),
      )
      .toSorted((a, b) => a.seat - b.seat)
      .map(({ id, report, threads }) => ({
        nodeId: id,
        slots: report.slots,
        threads: report.threads,
        endedTasks: report.endedTasks,
        tasks: [...threads.tasks],
      }))
  }

  figures(nowMs: number): Figures {
    const nodes: Figures['nodes'] = {}
    const hosts: Figures['hosts'] = {}
    for (const node of this.#nodes.values()) {
      if (node.diedAtMs !== undefined) continue
      const { host, hostCpu, busySlots, queuedTasks, endedTasks, failedTasks, cpu, memoryBytes } = node.report
      const { tasksPerSecond } = node
      const load = { busySlots, queuedTasks, endedTasks, failedTasks, tasksPerSecond, cpu, memoryBytes }
      nodes[node.id] =
        node.report.store === undefined ? load : { ...load, store: requestsOf(node.report.store) }
      hosts[host] = { cpu: hostCpu }
    }
    const runTimes = this.#runTimes.slice(-MAX_RUN_TIMES).toSorted((a, b) => a - b)
    return {
      atMs: nowMs,
      nodes,
      hosts,
      jobs: this.#jobs.figures,
      tasksPerSecond: this.#sum(node => node.tasksPerSecond),
      medianRunMs: runTimes[runTimes.length >> 1] ?? null,
      queuedTasks: this.#jobs.pendingTasks + this.#sum(({ report }) => report.queuedTasks),
      backlogFill: this.leaderReport?.backlog?.fill,
      jobDemand: this.#inOffice()?.report.jobDemand,
      usableJobSlots: this.#inOffice()?.report.usableJobSlots,
    }
  }
}

type StoreRequests = NonNullable<Figures['nodes'][string]['store']>

/** The view has the texts of the report, because they change rarely. */
function requestsOf({ requests, failures, oldestRequestMs }: StoreRequests): StoreRequests {
  return { requests, failures, oldestRequestMs }
}

/** Whether the node does the leader's work. */
function isInOffice({ role, isStandIn }: NodeReport): boolean {
  return role === 'leader' || isStandIn === true
}
