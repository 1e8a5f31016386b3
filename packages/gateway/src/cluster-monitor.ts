import type { Cluster, ClusterObserver, JobInfo, ProblemFacts } from '@conclave/cluster'
import { type Clock, type Timer } from '@conclave/core'
import type { ServiceProblem } from '@conclave/discovery'
import type { NodeTasks } from './contract/recent-tasks.ts'
import type { ClusterView, Figures, JobCondition } from './contract/view.ts'
import type { TrafficTrend } from './contract/programs.ts'
import { ElectionMonitor } from './elections/election-monitor.ts'
import { ClusterModel } from './model/cluster-model.ts'
import type { TrendRecorder } from './queues/trend-recorder.ts'
import type { ServerMonitor } from './servers/server-monitor.ts'
import type { Probe } from './troubles/probe.ts'
import { probeQueues, waitingIn } from './troubles/queue-facts.ts'
import { ServerFacts } from './troubles/server-facts.ts'
import { probeServices } from './troubles/service-facts.ts'
import { troublesOf } from './troubles/troubles.ts'

/** Changes within this time are coalesced into one new view. */
const GATHER_MS = 50
/**
 * Throttles the views of large clusters, so that browsers can keep up. With 1,000 nodes, this allows about four views
 * per second.
 */
const MAX_VIEW_CHARACTERS_PER_MS = 1_000
const FIGURES_MS = 1_000

export interface MonitorHandler {
  /** Whether clients can kill, freeze and add nodes. */
  readonly hasControls: boolean
  readonly unavailableControls?: ClusterView['unavailableControls']
  readonly hasLessons: boolean
  /** Whether a client follows the events. */
  isWatched(): boolean
  /** Nodes, jobs or the history have changed. */
  onView(view: ClusterView): void
  /** Called once per second while a client follows the events. */
  onFigures(figures: Figures): void
}

interface MonitorSources {
  readonly cluster: Cluster
  readonly servers: ServerMonitor
  readonly trends: TrendRecorder
}

/** Keeps the model of a cluster up to date. */
export class ClusterMonitor {
  readonly elections: ElectionMonitor
  readonly serviceProblems: Probe<readonly ServiceProblem[]>
  readonly #cluster: Cluster
  readonly #clock: Clock
  readonly #handler: MonitorHandler
  readonly #model: ClusterModel
  readonly #serverFacts: ServerFacts
  readonly #queues: Probe<ProblemFacts['queues']>
  readonly #trends: TrendRecorder
  #observer: ClusterObserver | undefined
  #gathering: Timer | undefined
  #ticking: Timer | undefined
  /** The last view without its time, as text. */
  #last = ''

  constructor({ cluster, servers, trends }: MonitorSources, clock: Clock, handler: MonitorHandler) {
    this.elections = new ElectionMonitor(cluster.zk, clock, () => this.#changed())
    this.serviceProblems = probeServices(cluster.zk, clock)
    this.#cluster = cluster
    this.#clock = clock
    this.#handler = handler
    this.#model = new ClusterModel(clock.wallMs())
    this.#serverFacts = new ServerFacts(cluster.zk, servers, clock)
    this.#queues = probeQueues(cluster.queues, clock, stats => trends.updateOverview(stats))
    this.#trends = trends
  }

  /** The view for a client. The next view contains what the servers answer to the questions that this one causes. */
  get view(): ClusterView {
    this.#serverFacts.refresh(true)
    this.elections.tick(true)
    void this.#queues.refresh()
    void this.serviceProblems.refresh()
    return this.#describe()
  }

  get figures(): Figures {
    return { ...this.#model.figures(this.#clock.wallMs()), queues: this.#trends.overview }
  }

  get recentTasks(): readonly NodeTasks[] {
    return this.#model.recentTasks
  }

  trafficOf(program: string | null): TrafficTrend {
    return this.#model.trafficOf(program, this.#clock.wallMs())
  }

  conditionOf(job: JobInfo): JobCondition {
    return this.#model.conditionOf(job, this.#clock.wallMs())
  }

  async start(): Promise<void> {
    const observer = await this.#cluster.observe()
    this.#observer = observer
    this.#model.onStatus(observer.status, this.#clock.wallMs())
    observer.on('status', status => this.#changed(nowMs => this.#model.onStatus(status, nowMs)))
    observer.on('report', report => this.#changed(nowMs => this.#model.onReport(report, nowMs)))
    observer.on('lost', ({ nodeId }) => this.#changed(nowMs => this.#model.onLost(nodeId, nowMs)))
    this.#tick()
  }

  /** Somebody has cut the network of a node. From outside, the node looks as if it were frozen. */
  onIsolated(nodeId: string): void {
    this.#changed(nowMs => this.#model.onIsolated(nodeId, nowMs))
  }

  async close(): Promise<void> {
    this.#gathering?.cancel()
    this.#ticking?.cancel()
    this.elections.close()
    await this.#observer?.close()
  }

  #describe(): ClusterView {
    const { hasControls, unavailableControls, hasLessons } = this.#handler
    const view = this.#model.view(this.#clock.wallMs())
    const status = this.#observer?.status
    const { workers = [], hubs } = status ?? {}
    const absentWorkers = workers.flatMap(({ absence, host, pid }) =>
      absence === undefined ? [] : { ...absence, host, pid },
    )
    const absences = new Map(workers.map(({ nodeId, absence }) => [nodeId, absence]))
    const nodes = view.nodes.map(node => ({ ...node, absence: absences.get(node.id) }))
    const { backlog } = this.#model.leaderReport ?? {}
    const facts: ProblemFacts = {
      ...status,
      ...this.#serverFacts.current,
      nodes,
      jobs: view.jobs,
      mixedCode: view.mixedCode,
      store: view.store,
      backlog,
      queues: this.#queues.result,
      serviceProblems: this.serviceProblems.result,
      // The dashboard greets such a cluster with the first steps.
      mayBeUnused: true,
    }
    const troubles = troublesOf(facts, view.replicaNames)
    return {
      ...view,
      nodes,
      absentWorkers,
      hubs,
      elections: this.elections.current,
      hasControls,
      ...(unavailableControls && { unavailableControls }),
      hasLessons,
      troubles,
    }
  }

  #changed(apply?: (nowMs: number) => void): void {
    apply?.(this.#clock.wallMs())
    if (!this.#handler.isWatched()) return
    const gatherMs = Math.max(GATHER_MS, this.#last.length / MAX_VIEW_CHARACTERS_PER_MS)
    this.#gathering ??= this.#clock.setTimer(gatherMs, () => this.#tellView(), { unref: true })
  }

  #tick(): void {
    this.#ticking = this.#clock.setTimer(FIGURES_MS, () => this.#tick(), { unref: true })
    this.#serverFacts.refresh(this.#handler.isWatched())
    this.elections.tick(this.#handler.isWatched())
    // A node that freezes causes no event, so look for it here.
    this.#model.advance(this.#clock.wallMs())
    // Views and figures cost time for each node.
    if (!this.#handler.isWatched()) return void (this.#last = '')
    void this.#queues.refresh()
    void this.serviceProblems.refresh()
    this.#handler.onFigures({ ...this.figures, waitingInQueues: waitingIn(this.#queues.result) })
    this.#tellView()
  }

  #tellView(): void {
    this.#gathering?.cancel()
    this.#gathering = undefined
    const view = this.#describe()
    const text = JSON.stringify({ ...view, atMs: 0 })
    if (text === this.#last) return
    this.#last = text
    this.#handler.onView(view)
  }
}
