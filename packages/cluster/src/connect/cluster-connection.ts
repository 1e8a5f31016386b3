import type { RetiredOptions } from '@conclave/core'
import type { Service, ServiceOptions } from '@conclave/discovery'
import type {
  Config,
  ConfigOptions,
  LeaderElection,
  LeaderElectionOptions,
  Lock,
  LockOptions,
  Topic,
  TopicOptions,
} from '@conclave/recipes'
import type { AnyTaskModule } from '../base/tasks/task.ts'
import type {
  DefinedQueue,
  Inferred,
  QueueDefinition,
  QueueMessages,
} from '../queues/client/queue-definition.ts'
import type { Queue, QueueOptions } from '../queues/client/queue.ts'
import type { Cluster } from './cluster.ts'

/**
 * What `connectCluster` returns, and the `cluster` of a node or a test cluster. It is a `Cluster` with locks, elections,
 * configuration, services and topics on the same connection.
 * A name that starts with a slash is a znode path. All clusters on the same servers share these names.
 * These methods wait for no server, and throw `UsageError`.
 *
 * **Do not implement it**, because any release may add members. A function that takes a stub can ask for a
 * part, such as `Pick<ClusterClient, 'lock'>`.
 *
 * @sealed
 */
export interface ClusterClient<Tasks = AnyTaskModule> extends Cluster<Tasks> {
  /** Returns a queue with the types of its `defineQueue`. */
  queue<QueueTasks, Messages extends QueueMessages>(
    definition: QueueDefinition<QueueTasks, Messages> & Inferred<QueueTasks>,
    options?: QueueOptions,
  ): DefinedQueue<QueueTasks, Messages>
  /** See `Cluster.queue`. */
  queue<QueueTasks = Tasks>(name: string, options?: QueueOptions): Queue<NoInfer<QueueTasks>>
  /**
   * The lock at `/locks/NAME`.
   *
   * @example await cluster.lock('deploy').withLock(({ signal }) => deploy(signal))
   */
  lock(name: string, options?: LockOptions): Lock
  /**
   * The election at `/elections/NAME`. Operators see the host and pid of its candidates. Its `lead` resolves when the
   * connection closes.
   *
   * @example await cluster.election('billing').lead(({ signal }) => runBilling(signal))
   */
  election(name: string, options?: LeaderElectionOptions): LeaderElection
  /**
   * The configuration at `/config/NAME`.
   *
   * @example const settings = await cluster.config('shop').watch()
   */
  config<Value = unknown, Input = Value>(
    name: string,
    options?: ConfigOptions<Value, Input>,
  ): Config<Value, Input>
  /**
   * The service at `/services/NAME`, whose leader is elected at `/elections/NAME`. Each name has one object, so pass options
   * in the first call. That call starts to load the instances, so that even the first request works during a hub outage.
   *
   * @example const response = await cluster.service('shop').fetch('/cart')
   */
  service(name: string, options?: ServiceOptions & RetiredOptions<'service'>): Service
  /**
   * The topic at `/topics/NAME`, which broadcasts messages to all subscribers.
   *
   * @example await cluster.topic('products').publish({ id: 'tea' })
   */
  topic<Message = unknown, Input = Message>(
    name: string,
    options?: TopicOptions<Message, Input>,
  ): Topic<Message, Input>
}
