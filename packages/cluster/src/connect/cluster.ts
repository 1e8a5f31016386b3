import type { ZooKeeper } from '@conclave/client'
import { checkOptions, Lifecycle, orAborted } from '@conclave/core'
import { AuditTrail } from '../audit/audit-trail.ts'
import { AuditedJob } from '../audit/audited-job.ts'
import { backUp, type BackupOptions } from '../backup/back-up.ts'
import type { BackupInfo } from '../backup/backup-records.ts'
import { restore, type RestoreInfo, type RestoreOptions } from '../backup/restore.ts'
import { ensureCluster, ensureWholeCluster } from '../znodes/access.ts'
import { resolveCall, type CallOptions } from '../calls/call-options.ts'
import { Caller } from '../calls/caller.ts'
import { DurableCalls } from '../calls/durable-call.ts'
import type { ClusterRestartOptions } from '../fleet/restart-fleet.ts'
import { FleetControl } from '../fleet/fleet-control.ts'
import type { FleetTarget } from '../znodes/fleet-records.ts'
import { Budget, DEFAULT_BUDGET_BYTES } from '../jobs/budget.ts'
import { JOB_RULES, resolveJobOptions, type JobOptions, type Optional } from '../jobs/job-options.ts'
import { StoredJob, type Job, type JobSource } from '../jobs/job.ts'
import { checkJobId, checkTaskName, submitJob } from '../jobs/job-submission.ts'
import { observeLeaderWithToken, type LeaderInfo } from '../members/observe-leader.ts'
import type { ResolvedConnection } from './options.ts'
import { ClusterStore } from '../store/cluster-store.ts'
import { storeControlOf, type StoreControl } from './store-control.ts'
import { ClusterObserver } from '../observe/cluster-observer.ts'
import { TaskNotFoundError } from '../queues/model/errors.ts'
import { ConnectedQueue } from '../queues/client/connected-queue.ts'
import { QueueConnection } from '../queues/client/queue-connection.ts'
import type { Queue, QueueOptions } from '../queues/client/queue.ts'
import { TaskHandle, type QueuedTask } from '../queues/client/queued-task.ts'
import { queuesOf, type Queues } from '../queues/client/queues.ts'
import { ClusterNetwork } from '../secret/cluster-network.ts'
import { rotateSecret } from '../secret/rotate-secret.ts'
import { Schedules, type ScheduleTaskOptions } from '../schedules/schedules.ts'
import { readStatus, type ClusterStatus } from '../observe/status.ts'
import { parseAddress } from '../tasks/own-id.ts'
import { parseTaskId } from '../tasks/task-id.ts'
import type { CloseWorkerOptions, StartWorker } from '../tasks/queue-worker.ts'
import type { AnyTaskModule, TaskInput, TaskName, TaskOutput } from '../tasks/task.ts'
import { checkByRules, UNCHECKED, type Rules } from '../tasks/option-rules.ts'
import { decodeValue, type ValueEncoding } from '../tasks/value-encoding.ts'
import type { StoreSource } from '../values/store-source.ts'
import { StoredValues } from '../values/stored-values.ts'

export interface SubmitOptions extends Optional<JobOptions> {
  /** @deprecated Use `attempts`. */
  readonly maxAttempts?: number | undefined
  /**
   * The id of the job, and its idempotency key: if a job with this id exists, `submit` returns that job and reads no
   * inputs. So a program can safely retry a submission with an unknown outcome. Default: a random id.
   */
  readonly jobId?: string | undefined
  /** The submission waits while all jobs together hold more than this on the servers. Default 256 MiB. */
  readonly budgetBytes?: number | undefined
  /** Aborts the submission, and removes what it has already written. A complete job with a `jobId` stays: others may rely on it. */
  readonly signal?: AbortSignal | undefined
}

const SUBMIT_RULES: Rules<SubmitOptions> = {
  ...JOB_RULES,
  maxAttempts: UNCHECKED,
  jobId: UNCHECKED,
  budgetBytes: UNCHECKED,
  signal: UNCHECKED,
}

/** The cluster's interface for users, who submit jobs to it. */
export interface Cluster<Tasks = AnyTaskModule> {
  readonly zk: ZooKeeper
  /**
   * Submits a job with one task per input. Once this resolves, the job is durable and runs even if this process dies.
   * `task` is a function's name, or `module#function` if several modules have a function of that name. Inputs are read
   * one by one, so they may come from a stream. Throws `JobInputError`, `UsageError`, and the client's errors.
   *
   * @example
   * const job = await cluster.submit('countWords', ['a.txt', 'b.txt'], { attempts: 5 })
   * for await (const { index, value } of job.results()) console.log(index, value)
   */
  submit<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    task: Name | `${string}#${Name}`,
    inputs: Iterable<TaskInput<Tasks, Name>> | AsyncIterable<TaskInput<Tasks, Name>>,
    options?: SubmitOptions & { readonly encoding?: Encoding | undefined },
  ): Promise<Job<TaskOutput<Tasks, Name, Encoding>>>
  /**
   * Runs a task on one node, and resolves to what it returns, after about one round trip. If the node dies, another one runs
   * the task again. Throws `CallFailedError` if the task throws, `TimeoutError`, `NoTaskNodeError`, `OverloadedError`,
   * `CallLostError` and `UsageError`.
   *
   * @example
   * const words = await cluster.call('countWords', 'a.txt', { timeoutMs: 5_000 })
   */
  call<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    task: Name | `${string}#${Name}`,
    input?: TaskInput<Tasks, Name>,
    options?: CallOptions & { readonly encoding?: Encoding | undefined },
  ): Promise<TaskOutput<Tasks, Name, Encoding>>
  /**
   * Runs a task at the times of a cron expression, such as `0 3 * * *`, once for each time. The schedule is stored on the servers.
   * A schedule of the same name is replaced, which starts no run and ends no pause. Throws `UsageError`.
   *
   * @example
   * await cluster.schedule('digest', '0 7 * * *', 'sendDigest', null, { queue: 'mails' })
   */
  schedule<Name extends TaskName<Tasks>>(
    name: string,
    times: string,
    task: Name | `${string}#${Name}`,
    input?: TaskInput<Tasks, Name>,
    options?: ScheduleTaskOptions,
  ): Promise<void>
  /** Lists, pauses and removes schedules. */
  readonly schedules: Schedules
  /**
   * Returns the queue with this name. A queue exists from its first task or setting on. Pass the type of its handlers, as in
   * `queue<typeof handlers>('mails')`, to check inputs and results. Throws `UsageError`.
   */
  queue<QueueTasks = Tasks>(name: string, options?: QueueOptions): Queue<NoInfer<QueueTasks>>
  /** Lists the queues, and follows their failures. */
  readonly queues: Queues
  /** Shows and sets the store, which keeps long backlogs, old outcomes and large values outside ZooKeeper. */
  readonly store: StoreControl
  /**
   * Returns the task of a queue with this id, without asking whether it exists. Write an own id after its queue, as in
   * `orders/order-17`. Throws `TaskNotFoundError` for a malformed id.
   */
  task<Output = unknown>(id: string): QueuedTask<Output>
  /** Finds a job by its id. Throws `JobNotFoundError`. */
  job<Output = unknown>(id: string): Promise<Job<Output>>
  status(): Promise<ClusterStatus>
  /**
   * Sets how many nodes all agents together keep alive. With a minimum and a maximum, the number scales with the load.
   * `null`: each agent keeps its own number. Nodes without an agent are not counted.
   */
  scale(target: number | FleetTarget | null): Promise<void>
  /**
   * Drains a node, or all nodes of a host. A drained node gets no new tasks and does not lead. Resolves when no work is
   * left there, and other hosts have its large values. If `signal` aborts the wait, the node stays drained.
   * Agents stop the drained copies of a service.
   */
  drain(name: string, options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
  /** Lets a drained node or host work again. */
  undrain(name: string): Promise<void>
  /**
   * Replaces the copies of all agents, one at a time: see `Agent.restart`. Rejects with the code `RESTART_FAILED` at the first
   * new copy that fails, and if another restart is running.
   */
  restart(options?: ClusterRestartOptions): Promise<void>
  /**
   * Replaces the secret with which the nodes encrypt their links. Resolves when the old secret is removed. The nodes refuse
   * it as soon as they notice that, which takes milliseconds. Jobs continue, and running calls begin again on another node. If
   * `signal` aborts the wait, both secrets stay valid until the next rotation.
   */
  rotateSecret(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
  /**
   * Saves the queues, jobs, schedules and large values in a file, as they were at one moment. The cluster works meanwhile.
   *
   * @example await cluster.backup('shop.backup')
   */
  backup(file: string, options?: BackupOptions): Promise<BackupInfo>
  /**
   * Fills this cluster from a backup of any cluster. It changes nothing if the file is damaged, or if the cluster has data. After an
   * interruption, the cluster runs nothing until another restore has finished.
   *
   * @example await cluster.restore('shop.backup', { paused: true })
   */
  restore(file: string, options?: RestoreOptions): Promise<RestoreInfo>
  /** Yields the present leader, and then each new one. Yields `null` while there is no leader. */
  observeLeader(signal?: AbortSignal): AsyncIterableIterator<LeaderInfo | null>
  /** Follows the nodes and jobs, with live figures from each node. Close the observer after use. */
  observe(): Promise<ClusterObserver>
  /** Closes the workers first. Their running tasks have `timeoutMs` to finish, by default 10,000, and then return to their queues. */
  close(options?: CloseWorkerOptions): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** The workers of a connection, which `queue.work` starts. */
export interface ConnectionWorkers {
  readonly work: StartWorker
  readonly isUsed: boolean
  close(options: CloseWorkerOptions): Promise<void>
}

/** A cluster that is used through an existing session. */
export class ConnectedCluster<Tasks> implements Cluster<Tasks> {
  readonly zk: ZooKeeper
  readonly schedules: Schedules
  readonly queues: Queues
  readonly store: StoreControl
  readonly network: ClusterNetwork
  readonly objects: ClusterStore
  readonly storedValues: StoredValues
  readonly #options: ResolvedConnection
  readonly #workers: ConnectionWorkers
  readonly #disconnect: () => Promise<void>
  readonly #lifecycle: Lifecycle
  readonly #budget: Budget
  readonly #caller: Caller
  readonly #queues: QueueConnection
  readonly #durableCalls: DurableCalls
  readonly #fleet: FleetControl
  readonly #trail: AuditTrail

  constructor(
    zk: ZooKeeper,
    options: ResolvedConnection,
    workers: ConnectionWorkers,
    disconnect: () => Promise<void>,
  ) {
    const { layout, platform, logger } = options
    this.zk = zk
    this.network = new ClusterNetwork({ zk, layout, platform, logger })
    this.objects = new ClusterStore({ ...options, zk })
    this.storedValues = new StoredValues(zk, layout, this.objects)
    this.schedules = new Schedules(zk, layout, options.cron, logger)
    this.#options = options
    this.#workers = workers
    this.#disconnect = disconnect
    this.store = storeControlOf(this.#source, options.openS3)
    this.#budget = new Budget(zk, layout)
    this.#caller = new Caller(this.#source)
    this.#queues = new QueueConnection(this.#source)
    this.queues = queuesOf(this.#queues)
    this.#durableCalls = new DurableCalls(this.#queues)
    this.#fleet = new FleetControl(zk, layout, logger)
    this.#trail = new AuditTrail(zk, layout, logger)
    this.#lifecycle = new Lifecycle(`the connection to cluster ${layout.cluster}`)
    this.#lifecycle.start()
  }

  async submit<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    task: Name | `${string}#${Name}`,
    inputs: Iterable<TaskInput<Tasks, Name>> | AsyncIterable<TaskInput<Tasks, Name>>,
    options: SubmitOptions & { readonly encoding?: Encoding | undefined } = {},
  ): Promise<Job<TaskOutput<Tasks, Name, Encoding>>> {
    this.#lifecycle.assertOpen()
    checkByRules('submit', options, SUBMIT_RULES)
    const { jobId, budgetBytes = DEFAULT_BUDGET_BYTES, signal, maxAttempts, ...jobOptions } = options
    checkTaskName(task)
    if (jobId !== undefined) checkJobId(jobId)
    const attempts = jobOptions.attempts ?? maxAttempts
    const specification = { task, ...resolveJobOptions({ ...jobOptions, attempts }) }
    const { layout, platform } = this.#options
    await orAborted(ensureWholeCluster(this.zk, layout), signal)
    await this.#budget.awaitRoom(budgetBytes, signal)
    const { clock, random } = platform
    const context = { ...this.#source, clock, random, signal, budget: this.#budget }
    return new AuditedJob(this.#source, await submitJob(context, specification, inputs, jobId), true)
  }

  async call<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    task: Name | `${string}#${Name}`,
    input?: TaskInput<Tasks, Name>,
    options: CallOptions & { readonly encoding?: Encoding | undefined } = {},
  ): Promise<TaskOutput<Tasks, Name, Encoding>> {
    this.#lifecycle.assertOpen()
    const { durable, ...request } = resolveCall(task, input, options)
    if (!durable) return (await this.#caller.call(request)) as TaskOutput<Tasks, Name, Encoding>
    return this.#durableCalls.call(request, (attempts, signal) =>
      this.submit<Name, Encoding>(task, [decodeValue(request.input) as TaskInput<Tasks, Name>], {
        attempts,
        encoding: options.encoding,
        signal,
      }),
    )
  }

  async schedule<Name extends TaskName<Tasks>>(
    name: string,
    times: string,
    task: Name | `${string}#${Name}`,
    input?: TaskInput<Tasks, Name>,
    options: ScheduleTaskOptions = {},
  ): Promise<void> {
    this.#lifecycle.assertOpen()
    await ensureWholeCluster(this.zk, this.#options.layout)
    await this.schedules.set(name, { ...options, times, task, input })
  }

  queue<QueueTasks>(name: string, options: QueueOptions = {}): Queue<QueueTasks> {
    return new ConnectedQueue(
      this.#queues,
      name,
      options,
      async (...work) => {
        this.#lifecycle.assertOpen()
        return this.#workers.work(...work)
      },
      () => this.schedules.list(),
    )
  }

  task<Output>(id: string): QueuedTask<Output> {
    const reference = parseTaskId(id) ?? parseAddress(id)
    if (reference === undefined)
      throw new TaskNotFoundError(
        id,
        `'${id}' is not the id of a task, such as 12-345; write an own id as queue/id`,
      )
    return new TaskHandle(this.#queues, reference)
  }

  unusedOwners(owners: readonly string[]): Promise<readonly string[]> {
    return this.#queues.unusedOwners(owners)
  }

  async job<Output>(id: string): Promise<Job<Output>> {
    this.#lifecycle.assertOpen()
    const { taskCount, state, submittedAtMs } = await new StoredJob(this.#source, {
      jobId: id,
      taskCount: 0,
    }).record()
    // A submitter before 0.5.0 changes the time when its upload ends.
    const job = { jobId: id, taskCount, submittedAtMs: state === 'uploading' ? undefined : submittedAtMs }
    return new AuditedJob(this.#source, job, false)
  }

  get #source(): JobSource & StoreSource {
    const { layout, platform, logger, valueStore } = this.#options
    const { zk, network, objects: store, storedValues } = this
    return { zk, layout, platform, logger, valueStore, network, store, storedValues }
  }

  status(): Promise<ClusterStatus> {
    const { layout, logger } = this.#options
    return readStatus({ zk: this.zk, layout, logger }, layout.cluster)
  }

  scale(target: number | FleetTarget | null): Promise<void> {
    return this.#fleet.scale(target)
  }

  async drain(name: string, options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    checkOptions('drain', options, { signal: true })
    const { signal } = options
    return this.#fleet.drain(name, signal)
  }

  undrain(name: string): Promise<void> {
    return this.#fleet.undrain(name)
  }

  restart(options: ClusterRestartOptions = {}): Promise<void> {
    return this.#fleet.restart(options)
  }

  async rotateSecret(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    checkOptions('rotateSecret', options, { signal: true })
    const { signal } = options
    this.#lifecycle.assertOpen()
    await orAborted(ensureCluster(this.zk, this.#options.layout), signal)
    // An aborted rotation has changed the secret, too.
    await orAborted(this.#trail.record('secret.rotate', this.#options.layout.cluster), signal)
    await rotateSecret(this.#source, signal)
  }

  async backup(file: string, options: BackupOptions = {}): Promise<BackupInfo> {
    this.#lifecycle.assertOpen()
    return backUp(this.#source, file, options)
  }

  async restore(file: string, options: RestoreOptions = {}): Promise<RestoreInfo> {
    this.#lifecycle.assertOpen()
    const info = await restore(this.#source, file, options)
    await this.#trail.record('cluster.restore', this.#options.layout.cluster, { file })
    return info
  }

  observeLeader(signal?: AbortSignal): AsyncIterableIterator<LeaderInfo | null> {
    return observeLeaderWithToken(this.zk, this.#options.layout, signal)
  }

  async observe(): Promise<ClusterObserver> {
    this.#lifecycle.assertOpen()
    const { cluster } = this.#options.layout
    const observer = new ClusterObserver({ ...this.#source, cluster })
    await observer.start()
    return observer
  }

  async close(options: CloseWorkerOptions = {}): Promise<void> {
    // The last handlers may still need the connection.
    if (this.#workers.isUsed) await this.#workers.close(options)
    return this.#lifecycle.close(async () => {
      await Promise.all([this.#caller.close(), this.#queues.close()])
      this.objects.close()
      await this.network.close()
      await this.#disconnect()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
