import type { Cluster, ClusterObserver, ClusterStatus, NodeReport } from '@conclave/cluster'
import { orAborted } from '@conclave/core'
import { aborted } from '../interrupt.ts'

/** A node sends its metrics once per second. */
export const REPORT_MS = 1_000

/** The message for a cluster without nodes. */
export const NO_NODES = "The cluster has no nodes: 'conclave join' adds one."

/** The nodes of a cluster, with the metrics that they report. */
export class LiveNodes implements AsyncDisposable {
  readonly #observer: ClusterObserver
  readonly #reports = new Map<string, NodeReport>()
  readonly #fileHashes = new Map<string, ReadonlySet<string>>()

  private constructor(observer: ClusterObserver) {
    this.#observer = observer
  }

  /** Resolves when every node has sent its metrics. Does not wait long: a frozen or unreachable node sends nothing. */
  static async observe(
    cluster: Cluster,
    signal: AbortSignal,
    patienceMs: number = 2 * REPORT_MS,
  ): Promise<LiveNodes> {
    const observer = await orAborted(cluster.observe(), signal)
    const nodes = new LiveNodes(observer)
    const isComplete = (): boolean =>
      observer.status.candidates.every(id => nodes.#reports.has(id)) &&
      observer.status.workers.every(({ nodeId, port }) => port !== 0 || nodes.#reports.has(nodeId))
    const complete = new AbortController()
    observer.on('lost', ({ nodeId }) => {
      nodes.#reports.delete(nodeId)
      nodes.#fileHashes.delete(nodeId)
    })
    observer.on('report', ({ fileHashes, ...report }) => {
      if (fileHashes !== undefined) nodes.#fileHashes.set(report.nodeId, new Set(fileHashes))
      nodes.#reports.set(report.nodeId, report)
      if (isComplete()) complete.abort()
    })
    const patience = AbortSignal.timeout(patienceMs)
    if (!isComplete()) await aborted(AbortSignal.any([signal, complete.signal, patience]))
    return nodes
  }

  /** The report of the node that does the leader's work. A leader that has lost its office to a stand-in keeps its role. */
  get inOffice(): NodeReport | undefined {
    const { reports } = this
    return reports.find(({ isStandIn }) => isStandIn) ?? reports.find(({ role }) => role === 'leader')
  }

  /** Whether the node has loaded all of these files. True if it has not said which files it has loaded. */
  hasFiles(nodeId: string, fileHashes: readonly string[]): boolean {
    const loaded = this.#fileHashes.get(nodeId)
    return loaded === undefined || fileHashes.every(hash => loaded.has(hash))
  }

  get status(): ClusterStatus {
    return this.#observer.status
  }

  /** The latest metrics of each reporting node, sorted by node id. */
  get reports(): readonly NodeReport[] {
    return [...this.#reports.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
  }

  /** The ids of the nodes that belong to the cluster, but send no metrics. */
  get silent(): readonly string[] {
    const { candidates, workers } = this.status
    const ids = new Set([...candidates, ...workers.map(({ nodeId }) => nodeId)])
    return [...ids].filter(id => !this.#reports.has(id)).sort()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#observer.close()
  }
}
