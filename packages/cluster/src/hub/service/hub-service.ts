// The cluster's side of a hub. The package `hub` admits a tunnel, and hands its streams to `HubService`: `Seats` keep a session for
// each application, `LeaderLinks` pass workers and producers on to the leader, and the handlers answer all other requests.

import type { TunnelStream, ZooKeeper } from '@conclave/client'
import { abortAfter, isRecord, messageOf, orAborted, parseJson } from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import type { BackupOptions } from '../../operations/backup/back-up.ts'
import type { BackupInfo } from '../../operations/backup/backup-records.ts'
import type { RestoreInfo, RestoreOptions } from '../../operations/backup/restore.ts'
import type { Cluster } from '../../connect/cluster.ts'
import type { ConnectedCluster } from '../../connect/connected-cluster.ts'
import type { ResolvedConnection } from '../../connect/options.ts'
import type { HubsHealth } from '../../base/members/hub-health.ts'
import type { NodeAddress } from '../../queues/model/leader-address.ts'
import { DirectRoute } from '../../queues/client/direct-route.ts'
import { isS3 } from '../../storage/store/store-url.ts'
import type { AnyTaskModule } from '../../base/tasks/task.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import type { LocalNode } from '../../base/link/own-link.ts'
import { LeaderLinks } from './leader-links.ts'
import { memberHandlers } from './member-handlers.ts'
import { NodeChecks, type HubNodeFacts } from './node-checks.ts'
import { operatorHandlers } from './operator-handlers.ts'
import { RequestBudget } from './request-budget.ts'
import { serveRequest, type ProcedureHandlers } from './requests.ts'
import { ResumableRequests } from './resumable-requests.ts'
import { Seats, type HubVisitor } from './seats.ts'
import { Spool } from './spool.ts'
import { checkValueBytes, valueHandlers } from './value-handlers.ts'
import { ValueLanes } from './value-lanes.ts'
import { workHandlers } from './work-handlers.ts'

/** The time limit for announcing a stop. Platforms kill a process as early as five seconds after SIGTERM. */
const ANNOUNCE_MS = 4_500

/** Shares of the hub's memory. A request is in the memory about four times on its way to a worker. */
const SHARES = { requests: 1 / 64, valueForBucket: 1 / 16 }

/** @internal */
export interface HubServiceOptions {
  /** A folder that only this process uses. */
  readonly spoolFolder: string
  /** Opens a session for the znodes of applications, which no access list stops. Default: the node's session does that work. */
  readonly connectSuperuser?: (() => Promise<ZooKeeper | undefined>) | undefined
  /** The timeout of a seat's session. */
  readonly seatTimeoutMs: number
  /** How long a worker keeps its exclusive tasks without an answer from a leader. Default 15 s. */
  readonly leaseMs?: number | undefined
  /** The memory of the hub's machine or container. Default: enough for everything. */
  readonly memoryBytes?: number | undefined
  /** Asked while `HubVisitor.whyFull` has a reason. The other shortage is that of the disk. Default: yes. */
  readonly isMemoryShort?: (() => boolean) | undefined
  /** The used share of the memory at which the hub refuses new work. Default: unknown. */
  readonly memoryFill?: (() => number | undefined) | undefined
  /** Whether other hubs can take over. */
  readonly hasPeers?: boolean | undefined
  /** Whether this is one of three hubs that run their own servers. See `PeerCopies`. */
  readonly isPeer?: boolean | undefined
  /** The most that all queues hold outside the store, and the largest value. Default: the limits of any cluster. */
  readonly limits?: (() => { readonly queueBytes: number; readonly valueBytes: number }) | undefined
}

/** The node that a `HubService` owns. */
export interface HubNode extends LocalNode {
  /** Whether it leads or stands in. */
  readonly hasOffice: boolean
  readonly cluster: ConnectedCluster<AnyTaskModule>
  readonly closed: Promise<void>
  announceStop(): Promise<void>
  resign(): void
  close(): Promise<void>
}

/** Serves one cluster to applications that know nothing of its znodes. @internal */
export class HubService {
  /** It uses the leader's session. */
  readonly cluster: Cluster
  /** The paths of the served cluster. */
  readonly layout: ClusterLayout
  /** Rejects if the node has left the cluster by itself. */
  readonly closed: Promise<void>
  readonly #node: HubNode
  readonly #options: HubServiceOptions & ResolvedConnection & { readonly valuesFolder: string | undefined }
  readonly #seats: Seats
  readonly #resumable: ResumableRequests
  readonly #budget: RequestBudget
  readonly #root: NodeCache
  readonly #closing = new AbortController()
  #links!: LeaderLinks
  #checks!: NodeChecks
  #handlers!: ProcedureHandlers

  constructor(
    node: HubNode,
    options: HubServiceOptions & ResolvedConnection & { readonly valuesFolder: string | undefined },
  ) {
    this.cluster = node.cluster
    this.layout = options.layout
    this.closed = node.closed
    this.#node = node
    this.#options = options
    node.cluster.ownHub.exists = true
    node.cluster.ownHub.memoryFill = options.memoryFill
    this.#seats = new Seats(options, options.seatTimeoutMs)
    this.#resumable = new ResumableRequests(options.platform.clock)
    this.#budget = new RequestBudget(SHARES.requests * (options.memoryBytes ?? Infinity))
    this.#root = new NodeCache(node.cluster.zk, options.layout.root)
  }

  /** The leader may be another node. */
  get hasLeader(): boolean {
    return this.#leader !== undefined
  }

  get #leader(): NodeAddress | undefined {
    return this.cluster.zk.state === 'connected' ? this.#links.target : undefined
  }

  /** @internal */
  get facts(): HubNodeFacts {
    return this.#checks.facts
  }

  /** The status of the cluster shows this view. @internal */
  set hubs(view: HubsHealth) {
    this.#node.cluster.ownHub.view = view
  }

  /** See `NodeChecks.doubtStore`. @internal */
  doubtStore(): void {
    this.#checks.doubtStore()
  }

  /** See `Campaign.resign`. @internal */
  resign(): void {
    this.#node.resign()
  }

  /** Whether this hub leads or stands in. */
  get hasOffice(): boolean {
    return this.#node.hasOffice
  }

  /** Applications name this reason in their errors. */
  set trouble(reason: string | undefined) {
    this.#seats.trouble = reason
  }

  /** Call this before `accept`. */
  async start(): Promise<void> {
    const [{ cluster }, options] = [this.#node, this.#options]
    const { source } = cluster
    const spool = await Spool.open(options.platform.disk, options.spoolFolder)
    const checkBytes = (bytes: number): void => checkValueBytes(bytes, this.#maxValueBytes)
    const values = { spool, checkBytes, writing: new ValueLanes() }
    // Only the znodes of the queues show the other hubs who stands in.
    if (options.hasPeers === true) await new DirectRoute(source).prepare()
    this.#handlers = {
      ...memberHandlers(source, this.#seats),
      ...valueHandlers(source, values),
      ...workHandlers(cluster, options.cron, values),
      ...operatorHandlers({ cluster, options, spool, files: this, nodeId: this.#node.id }),
    }
    cluster.relayCallsOf(this.#node)
    const network = await source.network.open()
    this.#links = new LeaderLinks(this.#node, source, network)
    this.#checks = new NodeChecks({
      ...source,
      network,
      clock: options.platform.clock,
      nodeId: this.#node.id,
      hasPeers: options.hasPeers === true,
      leader: () => this.#leader,
    })
    // Both end only with this service, or with the node's client.
    this.#links.follow(this.#closing.signal).catch(() => {})
    this.#checks.run(this.#closing.signal).catch(() => {})
    for (const name of ['added', 'changed'] as const) this.#root.on(name, () => this.#readEpoch())
    await this.#root.start()
    this.#readEpoch()
  }

  /** Whether this stream can wait for some seconds without costing a worker its tasks. @internal */
  canDefer(service: string, { seat, leaseStream }: HubVisitor): boolean {
    const { leaseMs = 0, seatTimeoutMs } = this.#options
    // Another leader may be too old for extensions. With `--worker-timeout`, a seat is as short as a lease.
    if (service === 'seat')
      return leaseStream?.isClosed === false && this.hasOffice && leaseMs < seatTimeoutMs
    // A returning worker repeats its registration, although its znode still exists.
    return service === 'worker.register' && seat?.isResumed === true && seat.workers.size === 0
  }

  /** Serves any stream but `zookeeper`. */
  accept(service: string, stream: TunnelStream, visitor: HubVisitor): void {
    if (service === 'lease') visitor.leaseStream = stream
    if (service === 'seat') this.#seats.accept(stream, visitor)
    else if (service === 'link' || service === 'lease') this.#links.accept(stream, visitor)
    else
      void serveRequest(
        {
          handlers: this.#handlers,
          layout: this.layout,
          resumable: this.#resumable,
          budget: this.#budget,
          clock: this.#options.platform.clock,
          isMemoryShort: this.#options.isMemoryShort ?? (() => true),
        },
        service,
        stream,
        visitor,
      )
  }

  /** Like `Cluster.backup`, with the hub's folder of values. */
  async backup(file: string, options: BackupOptions = {}): Promise<BackupInfo> {
    await using superuser = await this.#options.connectSuperuser?.()
    return await this.cluster.backup(file, {
      ...options,
      superuser,
      valuesFolder: this.#options.valuesFolder,
    })
  }

  /** Like `Cluster.restore`, with the hub's folder of values. */
  async restore(file: string, options: RestoreOptions = {}): Promise<RestoreInfo> {
    await using superuser = await this.#options.connectSuperuser?.()
    return await this.cluster.restore(file, {
      ...options,
      superuser,
      valuesFolder: this.#options.valuesFolder,
    })
  }

  /** Gives the workers a grace, unless another hub goes on. Call this before the tunnels and the service close. Never rejects. */
  async announceStop(): Promise<void> {
    const { platform, logger } = this.#options
    const announce = async (): Promise<void> => {
      if (this.hasOffice && (await this.#isAlone())) await this.#node.announceStop()
    }
    await orAborted(announce(), abortAfter(platform.clock, ANNOUNCE_MS)).catch((error: unknown) =>
      logger.log(
        'warn',
        'the hub could not record the tasks of its workers, so they keep them only for a lease',
        {
          reason: messageOf(error),
        },
      ),
    )
  }

  /** The sessions of the applications stay, for the next start. */
  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all([this.#root.close(), this.#seats.close(), this.#node.close()])
  }

  get #maxValueBytes(): number {
    const { limits, memoryBytes = Infinity } = this.#options
    const isBucket = isS3(this.#node.cluster.source.store.meter.location ?? '')
    return Math.min(
      limits?.().valueBytes ?? Infinity,
      isBucket ? SHARES.valueForBucket * memoryBytes : Infinity,
    )
  }

  async #isAlone(): Promise<boolean> {
    if (this.#options.hasPeers !== true) return true
    return (await this.cluster.zk.getChildren(this.layout.election)).children.length === 1
  }

  #readEpoch(): void {
    const root = this.#root.current
    const record = parseJson(root?.data ?? null)
    if (root !== undefined)
      this.#seats.epoch = JSON.stringify([root.stat.ctime, isRecord(record) && record['restoreId']])
  }
}
