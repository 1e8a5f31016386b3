import type { ZooKeeper } from '@conclave/client'
import { orAborted } from '@conclave/core'
import { AuditTrail } from '../base/audit/audit-trail.ts'
import { AuditedJob } from '../jobs/audited-job.ts'
import { backUp, type BackupOptions } from '../operations/backup/back-up.ts'
import type { BackupInfo } from '../operations/backup/backup-records.ts'
import { restore, type RestoreInfo, type RestoreOptions } from '../operations/backup/restore.ts'
import type { LeaderOnDemand } from '../queues/client/queue-route.ts'
import { encodeInput } from '../base/tasks/job-input.ts'
import { ensureCluster, ensureWholeCluster } from '../base/znodes/access.ts'
import type { LocalNode } from '../base/link/own-link.ts'
import { Caller, type CallRequest } from '../calls/caller.ts'
import type { ClusterRestartOptions } from '../fleet/control/restart-fleet.ts'
import { FleetControl, type ScaleOptions } from '../fleet/control/fleet-control.ts'
import type { FleetTarget } from '../fleet/records/fleet-records.ts'
import { Budget, DEFAULT_BUDGET_BYTES } from '../jobs/budget.ts'
import { StoredJob, type Job, type JobSource } from '../jobs/job.ts'
import { submitJob, type SubmittedJob } from '../jobs/job-submission.ts'
import { observeLeaderWithToken, type LeaderInfo } from '../base/members/observe-leader.ts'
import { BaseCluster, specificationOf, submittedJobOf, type ConnectionWorkers } from './base-cluster.ts'
import type { Cluster, SubmitOptions } from './cluster.ts'
import type { ResolvedConnection } from './options.ts'
import { ClusterStore } from '../storage/store/cluster-store.ts'
import { storeControlOf, type StoreControl } from './store-control.ts'
import { ClusterObserver } from '../operations/observe/cluster-observer.ts'
import { QueueConnection } from '../queues/client/queue-connection.ts'
import { ClusterNetwork } from '../base/secret/cluster-network.ts'
import { rotateSecret } from '../base/secret/rotate-secret.ts'
import { Schedules, type ScheduleDefinition } from '../schedules/schedules.ts'
import { OwnHub } from '../operations/observe/own-hub.ts'
import { readStatus, type ClusterStatus } from '../operations/observe/status.ts'
import { PeerCopies } from '../storage/values/peer-copies.ts'
import type { StoreSource } from '../storage/values/store-source.ts'
import { StoredValues } from '../storage/values/stored-values.ts'
import { commandOptions } from '../base/tasks/command-options.ts'
import { withClosedErrors } from '../base/znodes/closed-errors.ts'

/** A cluster that is used through an existing session. */
export class ConnectedCluster<Tasks> extends BaseCluster<Tasks> implements Cluster<Tasks> {
  readonly source: JobSource & StoreSource
  readonly schedules: Schedules
  readonly store: StoreControl
  readonly network: ClusterNetwork
  readonly objects: ClusterStore
  readonly storedValues: StoredValues
  readonly ownHub = new OwnHub()
  readonly #disconnect: () => Promise<void>
  readonly #budget: Budget
  readonly #caller: Caller
  readonly #fleet: FleetControl
  readonly #trail: AuditTrail

  constructor(
    zk: ZooKeeper,
    options: ResolvedConnection,
    workers: ConnectionWorkers,
    disconnect: () => Promise<void>,
    spareLeader?: LeaderOnDemand,
  ) {
    const { layout, platform, logger, valueStore, maxParsedBytes } = options
    const network = new ClusterNetwork({ zk, layout, platform, logger })
    const store = new ClusterStore({ ...options, zk })
    const storedValues = new StoredValues(zk, layout, store)
    const peerCopies = store.isPeer ? new PeerCopies(store) : undefined
    const values = { valueStore, storedValues, peerCopies, maxParsedBytes }
    const source = { zk, layout, platform, logger, network, store, ...values }
    const queues = new QueueConnection(source)
    queues.spareLeader = spareLeader
    super(queues, workers)
    this.source = source
    this.network = network
    this.objects = store
    this.storedValues = storedValues
    this.schedules = new Schedules(
      zk,
      layout,
      options.cron,
      logger,
      undefined,
      this as Cluster<Tasks> as Cluster,
    )
    this.#disconnect = disconnect
    this.store = storeControlOf(this.source, options.openS3)
    this.#budget = new Budget(zk, layout)
    this.#caller = new Caller(this.source)
    this.#fleet = new FleetControl(zk, layout, logger)
    this.#trail = new AuditTrail(zk, layout, logger)
    withClosedErrors(this, ['submit', 'status', 'scale', 'drain', 'undrain', 'declareDead', 'restart'])
    withClosedErrors(this.schedules, ['set', 'list', 'runNow', 'pause', 'resume', 'remove'])
    withClosedErrors(this.store, ['get', 'set', 'off', 'hold', 'keep'])
  }

  /** `encode` returns the line for an input. */
  async storeJob(
    task: string,
    inputs: Iterable<unknown> | AsyncIterable<unknown>,
    options: SubmitOptions,
    encode: typeof encodeInput = encodeInput,
  ): Promise<SubmittedJob> {
    const specification = specificationOf(task, options)
    const { jobId, budgetBytes = DEFAULT_BUDGET_BYTES, signal } = options
    const { layout } = this.source
    await orAborted(ensureWholeCluster(this.zk, layout), signal)
    await this.#budget.awaitRoom(budgetBytes, signal)
    const context = { ...this.source, signal, encode, budget: this.#budget }
    return submitJob(context, specification, inputs, jobId)
  }

  protected async submitJob<Output>(
    task: string,
    inputs: Iterable<unknown> | AsyncIterable<unknown>,
    options: SubmitOptions,
  ): Promise<Job<Output>> {
    return new AuditedJob(this.source, await this.storeJob(task, inputs, options), true)
  }

  /** See `Caller.hubNode`. */
  relayCallsOf(node: LocalNode): void {
    this.#caller.hubNode = node
  }

  callNode(request: CallRequest): Promise<unknown> {
    return this.#caller.call(request)
  }

  protected async setSchedule(name: string, definition: ScheduleDefinition): Promise<void> {
    await ensureWholeCluster(this.zk, this.source.layout)
    await this.schedules.set(name, definition)
  }

  protected async findJob<Output>(id: string): Promise<Job<Output>> {
    const record = await new StoredJob(this.source, { jobId: id, taskCount: 0 }).record()
    return new AuditedJob(this.source, submittedJobOf(id, record), false)
  }

  async status(): Promise<ClusterStatus> {
    const { layout, logger } = this.source
    const status = await readStatus({ zk: this.zk, layout, logger }, layout.cluster)
    const hubs = this.ownHub.view
    return { ...status, ...(hubs && { hubs }) }
  }

  scale(target: number | FleetTarget | null, options?: ScaleOptions): Promise<void> {
    return this.#fleet.scale(target, this.ownHub.exists, options)
  }

  async drain(name: string, options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    commandOptions('drain', options)
    const { signal } = options
    return this.#fleet.drain(name, signal)
  }

  undrain(name: string): Promise<void> {
    return this.#fleet.undrain(name)
  }

  async declareDead(nodeId: string): Promise<void> {
    await this.#fleet.declareDead(nodeId, (await this.status()).workers)
  }

  async restart(options: ClusterRestartOptions = {}): Promise<void> {
    return this.#fleet.restart(options)
  }

  async rotateSecret(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    commandOptions('rotateSecret', options)
    const { signal } = options
    this.assertOpen()
    await orAborted(ensureCluster(this.zk, this.source.layout), signal)
    // An aborted rotation has changed the secret, too.
    await orAborted(this.#trail.record('secret.rotate', this.source.layout.cluster), signal)
    await rotateSecret(this.source, signal)
  }

  async backup(file: string, options: BackupOptions = {}): Promise<BackupInfo> {
    this.assertOpen()
    return backUp(this.source, file, options)
  }

  async restore(file: string, options: RestoreOptions = {}): Promise<RestoreInfo> {
    this.assertOpen()
    const info = await restore(this.source, file, options)
    await this.#trail.record('cluster.restore', this.source.layout.cluster, { file })
    return info
  }

  observeLeader(signal?: AbortSignal): AsyncIterableIterator<LeaderInfo | null> {
    return observeLeaderWithToken(this.zk, this.source.layout, signal)
  }

  async observe(): Promise<ClusterObserver> {
    this.assertOpen()
    const { cluster } = this.source.layout
    const observer = new ClusterObserver({ ...this.source, cluster, ownHub: this.ownHub })
    await observer.start()
    return observer
  }

  protected async disconnect(queuesClosed: Promise<void>): Promise<void> {
    await Promise.all([this.#caller.close(), queuesClosed])
    this.objects.close()
    await this.network.close()
    await this.#disconnect()
  }
}
