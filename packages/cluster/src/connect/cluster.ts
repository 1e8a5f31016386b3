import type { ZooKeeper } from '@conclave/client'
import type { BackupOptions } from '../operations/backup/back-up.ts'
import type { BackupInfo } from '../operations/backup/backup-records.ts'
import type { RestoreInfo, RestoreOptions } from '../operations/backup/restore.ts'
import type { CallOptions } from '../calls/call-options.ts'
import type { ClusterRestartOptions } from '../fleet/control/restart-fleet.ts'
import type { ScaleOptions } from '../fleet/control/fleet-control.ts'
import type { FleetTarget } from '../fleet/records/fleet-records.ts'
import type { JobOptions, Optional } from '../jobs/job-options.ts'
import type { Job } from '../jobs/job.ts'
import type { LeaderInfo } from '../base/members/observe-leader.ts'
import type { StoreControl } from './store-control.ts'
import type { ClusterObserver } from '../operations/observe/cluster-observer.ts'
import type { Queue, QueueOptions } from '../queues/client/queue.ts'
import type { QueuedTask } from '../queues/client/queued-task.ts'
import type { Queues } from '../queues/client/queues.ts'
import type { Schedules, ScheduleTaskOptions } from '../schedules/schedules.ts'
import type { ClusterStatus } from '../operations/observe/status.ts'
import type { CloseWorkerOptions } from '../base/tasks/queue-worker.ts'
import type { AnyTaskModule, TaskInput, TaskName, TaskOutput } from '../base/tasks/task.ts'
import type { ValueEncoding } from '../base/tasks/value-encoding.ts'

export interface SubmitOptions extends Optional<JobOptions> {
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
   * Sets a program's total number of replicas on all hosts. With a minimum and a maximum, the program autoscales on the slots that
   * queues and jobs could use. Surplus replicas finish their tasks first. With a hub, the minimum can be 0.
   * `null`: each agent keeps its own number. Nodes without an agent are not counted.
   *
   * @example await cluster.scale({ min: 0, max: 8 }, { name: 'worker' })
   */
  scale(target: number | FleetTarget | null, options?: ScaleOptions): Promise<void>
  /**
   * Drains a node, or all nodes of a host. A drained node gets no new tasks and does not lead. Resolves when no work is
   * left there, and other hosts have its large values. If `signal` aborts the wait, the node stays drained.
   * Agents stop the drained replicas of a service.
   */
  drain(name: string, options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
  /** Lets a drained node or host work again. */
  undrain(name: string): Promise<void>
  /**
   * Gives the tasks of an absent worker to others at once, as if its death were proven. **Stop its process first.** Otherwise its
   * exclusive tasks may run twice at once. Throws `UsageError` unless `status` shows the worker as unreachable.
   *
   * @example await cluster.declareDead('web-3-4711')
   */
  declareDead(nodeId: string): Promise<void>
  /**
   * Replaces the replicas of a program on all hosts, one at a time: see `Agent.restart`. Rejects with the code `RESTART_FAILED` if a
   * new replica fails, and if another restart is running. After a failure, it first waits until agents with `rollback` have rolled back.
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
   * A hub's backup also has the znodes of its applications, such as configurations.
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
  /**
   * Shuts down gracefully. Instances leave the registry, while running tasks and HTTP requests finish. Then leaders and lock
   * holders stop, and the queues close last. Running tasks have `timeoutMs` to finish, by default the `drainTimeoutMs` of
   * `connectCluster`. Then they return to their queues or fail, as with `QueueWorker.close`.
   */
  close(options?: CloseWorkerOptions | boolean): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}
