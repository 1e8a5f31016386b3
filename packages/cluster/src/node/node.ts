import { ZooKeeper } from '@conclave/client'
import { orAborted, type Endpoint, type Logger } from '@conclave/core'
import { reachableAddress, registryWithoutProviders } from '@conclave/discovery'
import { limited } from '@conclave/recipes'
import { ConnectedCluster } from '../connect/connected-cluster.ts'
import { StoredChildJobs } from '../jobs/child-jobs.ts'
import { PartitionTokens } from '../partitions/partition-tokens.ts'
import { ensureCluster, warnOfExposure, watchClusterRoot } from '../base/znodes/access.ts'
import { DeathWatch } from '../base/death/death-watch.ts'
import { endSession } from '../base/death/end-session.ts'
import { askWitnesses } from '../base/death/witnesses.ts'
import { ChildJobResponder } from '../jobs/child-job-responder.ts'
import { Candidates } from '../base/members/candidates.ts'
import { refuseOldNodes } from '../connect/refuse-old-nodes.ts'
import { shareSession } from '../base/members/member-process.ts'
import { checkRuntime } from '../base/link/runtime.ts'
import { Campaign, type CampaignParts } from './leader/campaign.ts'
import type { ClusterNode } from './worker/cluster-node.ts'
import { StoreGuard } from '../storage/store/store-guard.ts'
import type { NodeRole } from '../base/members/node-report.ts'
import { settleIdentity } from '../base/znodes/cluster-id.ts'
import { NodeValues } from '../storage/values/node-values.ts'
import { inheritValues } from '../storage/values/inherit-values.ts'
import { usableFolder } from '../storage/values/values-folder.ts'
import { startMember } from './member-node.ts'
import { NO_OFFICE, type MemberHome, type Membership, type WorkerPorts } from './membership.ts'
import type { Worker } from './worker/worker.ts'
import type { PoolNode } from './handlers/handler-node.ts'
import { HandlerWorkers } from './handlers/handler-workers.ts'
import { LeaderDialer } from './links/leader-dialer.ts'
import type { NodeLinks } from './links/node-links.ts'
import { sessionOf } from './node-session.ts'
import type { ResolvedJoin } from './worker/options.ts'
import { refuseTwin } from './refuse-twin.ts'

export async function startNode<Tasks>(resolved: ResolvedJoin): Promise<ClusterNode<Tasks> & PoolNode> {
  checkRuntime()
  return startMember<Tasks, PeerMembership<Tasks>>(resolved, home => new PeerMembership(home))
}

/** Where a node that listens on every address reaches itself. */
const LOOPBACK = '127.0.0.1'
/** How long a node that closes during its start waits for its disk. */
const DISK_PATIENCE_MS = 5_000

/** A node with a session on the servers. It keeps large values on its disk, and campaigns unless it has no port. */
export class PeerMembership<Tasks> implements Membership<Tasks> {
  cluster: ConnectedCluster<Tasks> | undefined
  readonly #home: MemberHome
  readonly #options: ResolvedJoin
  readonly #logger: Logger
  #zk: ZooKeeper | undefined
  #worker: Worker | undefined
  #nodeLinks: NodeLinks | undefined
  #parts: Pick<CampaignParts, 'clusterId' | 'links' | 'candidates'> | undefined
  /** The check of the folder for large values, while it runs. */
  #folderCheck: Promise<string> | undefined
  #values: NodeValues | undefined
  #storeGuard: StoreGuard | undefined
  #rootWatch: { close(): Promise<void> } | undefined
  #deathWatch: DeathWatch | undefined
  #campaign: Campaign | undefined
  #dialer: LeaderDialer | undefined
  /** The address of this host. A node without a port has the port 0. */
  #listening: Endpoint | undefined

  constructor(home: MemberHome) {
    this.#home = home
    this.#options = home.options
    this.#logger = home.logger
  }

  get isConnected(): boolean {
    return this.#zk?.state === 'connected'
  }

  /** Whether the node leads, or stands in. */
  get hasOffice(): boolean {
    return this.role === 'leader' || this.#campaign?.queues !== undefined
  }

  get partitionTokens(): PartitionTokens {
    return new PartitionTokens(this.#zk!, this.#options.layout)
  }

  get role(): NodeRole {
    return this.#campaign?.role ?? 'worker'
  }

  get endpoint(): Endpoint {
    const { advertisedHost, host } = this.#options
    const own = this.#listening!
    return { host: advertisedHost ?? host ?? own.host, port: own.port }
  }

  /** Where this process reaches its own worker. Behind NAT, it often cannot connect to the advertised address. */
  get #ownEndpoint(): Endpoint {
    const { host, port } = this.#listening!
    return { host: host === '0.0.0.0' || host === '::' ? LOOPBACK : host, port }
  }

  async connect(): Promise<WorkerPorts> {
    const { connect, layout, session, logger, platform, nodeId } = this.#options
    this.#folderCheck = usableFolder(platform.disk, this.#options.valuesFolder)
    const folder = await this.#folderCheck
    this.#folderCheck = undefined
    const zk = await ZooKeeper.connect(connect, { ...session, drainTimeoutMs: this.#options.drainTimeoutMs })
    this.#zk = zk
    this.cluster = new ConnectedCluster<Tasks>(
      zk,
      this.#options,
      new HandlerWorkers(this.#options, startNode),
      () => Promise.resolve(),
    )
    this.#home.onClient(zk)
    warnOfExposure(zk, this.#logger)
    await refuseOldNodes(this.cluster.source)
    await ensureCluster(zk, layout)
    const { network, objects: store, storedValues } = this.cluster
    const { onLeaderless } = this.#options
    const canLead = onLeaderless === undefined
    const storeGuard = (this.#storeGuard = new StoreGuard({
      zk,
      layout,
      logger: this.#logger,
      store,
      canLead,
    }))
    const [links, identity, rootWatch] = await Promise.all([
      network.open(),
      settleIdentity({ zk, layout }),
      watchClusterRoot(zk, layout, {
        onNewer: this.#home.fail,
        onExcluded: this.#home.failAfterDrain,
        onLost: () => {
          this.#worker?.forgetLeaders()
          this.#values?.reclaimFolder()
        },
      }),
      storeGuard.start(),
    ])
    this.#rootWatch = rootWatch
    const clusterId = identity.id
    await inheritValues({ disk: platform.disk, logger: this.#logger, folder }, identity)
    const context = { connect, session, platform, logger: this.#logger, zk }
    const candidates = new Candidates(zk, layout)
    this.#deathWatch = new DeathWatch({
      platform,
      network: links,
      logger: this.#logger,
      askWitnesses: suspect =>
        askWitnesses(
          { clock: platform.clock, network: links, candidates, testify: this.#nodeLinks!.testify },
          suspect,
        ),
      endSession: (dead, signal) => endSession(dead, { ...context, signal }),
    })
    this.#values = new NodeValues({
      zk,
      layout,
      logger: this.#logger,
      network,
      clusterId,
      folder,
      valueStore: this.#options.valueStore,
      store,
      storedValues,
      peerCopies: this.cluster.source.peerCopies,
      self: () => ({ nodeId, ...this.endpoint }),
      unusedOwners: owners => this.cluster!.unusedOwners(owners),
    })
    const listen = { host: this.#options.host ?? (await reachableAddress(zk)), port: this.#options.port }
    this.#listening = listen
    this.#parts = { clusterId, links, candidates }
    return {
      listen: canLead ? listen : undefined,
      network: links,
      values: this.#values,
      newJobResponder: () =>
        new ChildJobResponder(
          new StoredChildJobs({
            zk,
            layout,
            platform,
            logger,
            network,
            valueStore: this.#values?.store,
            storedValues,
          }),
        ),
      queues: () => this.#campaign?.queues,
      session: () => shareSession(zk.session),
      nodeSession: sessionOf(zk),
      officeToken: () => candidates.officeToken(),
      role: () => this.cluster!.ownHub.complete(this.#campaign?.report() ?? NO_OFFICE),
    }
  }

  async register(worker: Worker, nodeLinks: NodeLinks): Promise<void> {
    const { layout, platform, nodeId } = this.#options
    const { zk, network, objects: store } = this.cluster!
    const { clusterId, links, candidates } = this.#parts!
    this.#worker = worker
    this.#nodeLinks = nodeLinks
    this.#listening = nodeLinks.endpoint ?? this.#listening
    this.#values!.start()
    const registry = registryWithoutProviders(zk, layout.root)
    const { endpoint } = this
    if (this.#options.isIdGiven)
      await refuseTwin({ zk, layout, registry, platform, network: links, nodeId, endpoint })
    const campaign = new Campaign({
      options: this.#options,
      zk,
      clusterId,
      network,
      links,
      candidates,
      registry,
      deathWatch: this.#deathWatch!,
      values: this.#values!,
      store,
      storeGuard: this.#storeGuard!,
      worker,
      offers: nodeLinks.offers,
      health: this.#home.health,
      describe: this.#home.describe,
      endpoints: { advertised: endpoint, own: this.#ownEndpoint },
      onRole: this.#home.onRole,
      onFailure: this.#home.fail,
    })
    this.#campaign = campaign
    await campaign.register()
  }

  async start(): Promise<void> {
    const { layout, platform, onLeaderless } = this.#options
    if (onLeaderless === undefined) return this.#campaign!.start()
    this.#dialer = new LeaderDialer({
      zk: this.#zk!,
      layout,
      platform,
      logger: this.#logger,
      worker: this.#worker!,
      links: this.#nodeLinks!,
      onLeaderless,
    })
    await this.#dialer.start()
  }

  /** See `Leader.announceStop`. */
  async announceStop(): Promise<void> {
    await this.#campaign?.announceStop()
  }

  /** See `Campaign.resign`. */
  resign(): void {
    this.#campaign?.resign()
  }

  async publish(): Promise<void> {
    await this.#campaign?.publish()
  }

  leave(left: Promise<void>, hurry: AbortSignal): Promise<unknown> {
    return Promise.all([this.#values!.leave(left, hurry), this.#campaign?.leave(left) ?? left])
  }

  async close(closeWorker: () => Promise<void>): Promise<void> {
    this.#deathWatch?.close()
    this.#values?.close()
    await Promise.all([
      this.#dialer?.close(),
      closeWorker(),
      this.cluster?.close(),
      this.#rootWatch?.close(),
      this.#storeGuard?.close(),
    ])
    // The end of the session also removes the registration and the candidate.
    await this.#zk?.close()
    await this.#campaign?.ended
    await this.#awaitFolderCheck()
  }

  /** The check writes a file, which would stay if the process exited now. */
  async #awaitFolderCheck(): Promise<void> {
    const check = this.#folderCheck
    if (check === undefined) return
    const limit = { timeoutMs: DISK_PATIENCE_MS }
    // A failure of the check has ended the start.
    await limited(this.#options.platform.clock, 'the disk', limit, signal => orAborted(check, signal)).catch(
      () => {},
    )
  }
}
