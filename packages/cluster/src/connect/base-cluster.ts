import { closedClusterError, outsideRequests, sheddable, shutdownOf, type ZooKeeper } from '@conclave/client'
import { Lifecycle } from '@conclave/core'
import { reportFallenTokens, ServiceTable, type Service, type ServiceOptions } from '@conclave/discovery'
import {
  ApplicationElection,
  Config,
  Lock,
  recipePath,
  withSignal,
  Topic,
  type ConfigOptions,
  type LeaderElection,
  type LeaderElectionOptions,
  type LockOptions,
  type TopicOptions,
} from '@conclave/recipes'
import { resolveCall, type CallOptions } from '../calls/call-options.ts'
import type { CallRequest } from '../calls/caller.ts'
import { DurableCalls } from '../calls/durable-call.ts'
import { JOB_RULES, resolveJobOptions } from '../jobs/job-options.ts'
import type { JobRecord } from '../jobs/job-record.ts'
import type { JobSpecification } from '../jobs/job-upload.ts'
import type { Job } from '../jobs/job.ts'
import { checkInputs, checkJobId, isJobId, type SubmittedJob } from '../jobs/job-submission.ts'
import { TaskNotFoundError } from '../queues/model/errors.ts'
import { ConnectedQueue } from '../queues/client/connected-queue.ts'
import type { QueueConnection, StreamReader } from '../queues/client/queue-connection.ts'
import type {
  DefinedQueue,
  Inferred,
  QueueDefinition,
  QueueMessages,
} from '../queues/client/queue-definition.ts'
import type { Queue, QueueOptions } from '../queues/client/queue.ts'
import { TaskHandle, type QueuedTask } from '../queues/client/queued-task.ts'
import { queuesOf, type Queues } from '../queues/client/queues.ts'
import type { ScheduleDefinition, Schedules, ScheduleTaskOptions } from '../schedules/schedules.ts'
import { parseAddress } from '../base/tasks/own-id.ts'
import { parseTaskId } from '../base/tasks/task-id.ts'
import type { CloseWorkerOptions, StartWorker } from '../base/tasks/queue-worker.ts'
import type { TaskInput, TaskName, TaskOutput } from '../base/tasks/task.ts'
import { checkByRules, SIGNAL, UNCHECKED, type Rules } from '../base/tasks/option-rules.ts'
import { decodeValue, type ValueEncoding } from '../base/tasks/value-encoding.ts'
import type { SubmitOptions } from './cluster.ts'
import { ConnectionShutdown, type ShutdownOptions } from './connection-shutdown.ts'
import { checkTaskName } from '../base/tasks/task-names.ts'
import { JobNotFoundError } from '../jobs/result-reader.ts'
import { awaitCall } from '../run/thread/batch-waits.ts'

const SUBMIT_RULES: Rules<SubmitOptions> = {
  ...JOB_RULES,
  jobId: UNCHECKED,
  budgetBytes: UNCHECKED,
  signal: SIGNAL,
}

/** The workers of a connection, which `queue.work` starts. */
export interface ConnectionWorkers {
  readonly work: StartWorker
  readonly isUsed: boolean
  /** Throws `UsageError` before anything closes. */
  close(options: CloseWorkerOptions | boolean, steps: ClosingSteps): Promise<void>
}

/** What a connection does while its workers close. */
export interface ClosingSteps {
  /** Runs after the last task, while the workers' node may still lead. */
  readonly afterTasks?: () => Promise<void> | undefined
  readonly disconnect?: () => Promise<void>
}

/** The part of a `Cluster` that is the same on the servers and through a hub. */
export abstract class BaseCluster<Tasks> {
  readonly zk: ZooKeeper
  readonly queues: Queues
  abstract readonly schedules: Schedules
  readonly #queues: QueueConnection
  readonly #workers: ConnectionWorkers
  readonly #durableCalls: DurableCalls
  readonly #services: ServiceTable
  readonly #lifecycle: Lifecycle
  /** A node's cluster has none, because the node owns the session. */
  #shutdown: ConnectionShutdown | undefined

  /** Makes `close` shut down everything that uses the cluster's session. */
  static ownSession<Tasks>(cluster: BaseCluster<Tasks>, options: ShutdownOptions): void {
    const connection = {
      zk: cluster.zk,
      close: (isForced?: boolean) => cluster.close(isForced),
      endStreams: (isSpared?: (reader: StreamReader) => boolean) => cluster.#queues.endStreams(isSpared),
    }
    cluster.#shutdown = new ConnectionShutdown(connection, options)
  }

  constructor(queues: QueueConnection, workers: ConnectionWorkers) {
    this.zk = queues.source.zk
    this.queues = queuesOf(queues)
    this.#queues = queues
    this.#workers = workers
    this.#durableCalls = new DurableCalls(queues)
    this.#services = new ServiceTable(this.zk)
    this.#lifecycle = new Lifecycle(`the connection to cluster ${queues.source.layout.cluster}`)
    this.#lifecycle.start()
    reportFallenTokens(this.zk)
  }

  async submit<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    task: Name | `${string}#${Name}`,
    inputs: Iterable<TaskInput<Tasks, Name>> | AsyncIterable<TaskInput<Tasks, Name>>,
    options: SubmitOptions & { readonly encoding?: Encoding | undefined } = {},
  ): Promise<Job<TaskOutput<Tasks, Name, Encoding>>> {
    this.assertOpen()
    specificationOf(task, options)
    checkInputs(inputs)
    return sheddable(this.zk, { what: `the submission of '${task}'`, signal: options.signal }, signal =>
      this.submitJob(task, inputs, withSignal(options, signal)),
    )
  }

  async call<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    task: Name | `${string}#${Name}`,
    input?: TaskInput<Tasks, Name>,
    options: CallOptions & { readonly encoding?: Encoding | undefined } = {},
  ): Promise<TaskOutput<Tasks, Name, Encoding>> {
    this.assertOpen()
    const { durable, ...given } = resolveCall(task, input, options, this.#queues.source.route.outageMs)
    return sheddable(this.zk, { what: `the call of '${task}'`, signal: given.signal }, async own => {
      const request = withSignal(given, own)
      if (!durable) return (await awaitCall(this.callNode(request))) as TaskOutput<Tasks, Name, Encoding>
      return this.#durableCalls.call(request, (attempts, signal) =>
        this.submit<Name, Encoding>(task, [decodeValue(request.input) as TaskInput<Tasks, Name>], {
          attempts,
          encoding: options.encoding,
          signal,
        }),
      )
    })
  }

  async schedule<Name extends TaskName<Tasks>>(
    name: string,
    times: string,
    task: Name | `${string}#${Name}`,
    input?: TaskInput<Tasks, Name>,
    options: ScheduleTaskOptions = {},
  ): Promise<void> {
    this.assertOpen()
    await this.setSchedule(name, { ...options, times, task, input })
  }

  async job<Output>(given: string): Promise<Job<Output>> {
    this.assertOpen()
    const id = String(given)
    if (!isJobId(id)) throw new JobNotFoundError(id)
    return this.findJob(id)
  }

  queue<QueueTasks, Messages extends QueueMessages>(
    definition: QueueDefinition<QueueTasks, Messages> & Inferred<QueueTasks>,
    options?: QueueOptions,
  ): DefinedQueue<QueueTasks, Messages>
  queue<QueueTasks>(name: string, options?: QueueOptions): Queue<QueueTasks>
  queue(name: string, options: QueueOptions = {}): unknown {
    return new ConnectedQueue(
      this.#queues,
      name,
      options,
      async (...work) => {
        this.assertOpen()
        return outsideRequests(() => this.#workers.work(...work))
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

  lock(name: string, options?: LockOptions): Lock {
    return new Lock(this.zk, recipePath('lock', name), options)
  }

  election(name: string, options?: LeaderElectionOptions): LeaderElection {
    return new ApplicationElection(this.zk, recipePath('election', name), options)
  }

  config<Value, Input>(name: string, options?: ConfigOptions<Value, Input>): Config<Value, Input> {
    return new Config(this.zk, recipePath('configuration', name), options)
  }

  topic<Message, Input>(name: string, options?: TopicOptions<Message, Input>): Topic<Message, Input> {
    return new Topic(this.zk, name, options)
  }

  service(name: string, options?: ServiceOptions): Service {
    return this.#services.get(name, options)
  }

  unusedOwners(owners: readonly string[]): Promise<readonly string[]> {
    return this.#queues.unusedOwners(owners)
  }

  async close(options: CloseWorkerOptions | boolean = {}): Promise<void> {
    // The shutdown waits for its hook, and closes the connection afterwards.
    const shutdown = shutdownOf(this.zk)
    if (shutdown.awaitsFramework || (shutdown.isInHook && (await shutdown.hookKeepsRunning()))) return
    const disconnect = (): Promise<void> => this.#lifecycle.close(() => this.disconnect(this.#queues.close()))
    const steps = { afterTasks: () => this.#shutdown?.finish(), disconnect }
    const closing = this.#workers.isUsed ? this.#workers.close(options, steps) : undefined
    const hasRecipes = this.#shutdown?.start() ?? false
    // Without workers the options mean nothing, but a worker that starts during the drain must be refused.
    return closing ?? (hasRecipes ? this.#workers.close({}, steps) : disconnect())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  protected assertOpen(): void {
    if (this.#lifecycle.state !== 'started')
      throw closedClusterError('not-applied', this.#queues.source.layout.cluster)
  }

  protected abstract submitJob<Output>(
    task: string,
    inputs: Iterable<unknown> | AsyncIterable<unknown>,
    options: SubmitOptions,
  ): Promise<Job<Output>>
  protected abstract findJob<Output>(id: string): Promise<Job<Output>>
  protected abstract callNode(request: CallRequest): Promise<unknown>
  protected abstract setSchedule(name: string, definition: ScheduleDefinition): Promise<void>
  protected abstract disconnect(queuesClosed: Promise<void>): Promise<void>
}

/** Throws `UsageError`. */
export function specificationOf(task: string, options: SubmitOptions): JobSpecification {
  checkByRules('submit', options, SUBMIT_RULES)
  const { jobId, budgetBytes: _budget, signal: _signal, ...jobOptions } = options
  checkTaskName(task)
  if (jobId !== undefined) checkJobId(jobId)
  return { task, ...resolveJobOptions(jobOptions) }
}

export function submittedJobOf(jobId: string, { taskCount, state, submittedAtMs }: JobRecord): SubmittedJob {
  // A submitter before 0.5.0 changes the time when its upload ends.
  return { jobId, taskCount, submittedAtMs: state === 'uploading' ? undefined : submittedAtMs }
}
