import { availableParallelism } from 'node:os'
import { isRecord, UsageError, uuid, type Endpoint, type Probes } from '@conclave/core'
import type { HealthOptions } from '@conclave/discovery'
import { pathProblem } from '@conclave/protocol'
import type { FoldLimits } from '../../queues/machine/queue-machine.ts'
import type { TaskOutputMode } from '../../run/printer.ts'
import { checkQueueName } from '../../base/tasks/queue-options.ts'
import { refuseRecursion } from '../../run/refuse-recursion.ts'
import { isLabels } from '../../base/tasks/task-options.ts'
import { resolveConnection, type ClusterOptions, type ResolvedConnection } from '../../connect/options.ts'
import { checkPartitions, type PartitionOptions } from '../../partitions/node-partitions.ts'
import { checkHealthOptions } from './node-health.ts'

/** The options of a node. */
export interface JoinOptions extends ClusterOptions {
  /**
   * Task modules. This node can run their exported functions as tasks. A task's name is `module#function`, where
   * `module` is the file's name without its extension. Default none: the node can lead, but cannot run tasks.
   */
  readonly tasks?: URL | readonly URL[] | undefined
  /** Modules that each task thread imports before the task modules, as `node --import` does. Default none. */
  readonly threadImports?: readonly string[] | undefined
  /** The node's id, which must be unique in the cluster. The id of a live node is refused. Default: a random id. */
  readonly nodeId?: string | undefined
  /** How many tasks run at a time. Default: one per core. */
  readonly slots?: number | undefined
  /**
   * The only queues that this node serves, each with slots of its own: `{ videos: 2, mails: 20 }`. Jobs and calls keep `slots`.
   * Default: all queues share `slots` with the jobs.
   */
  readonly queues?: Readonly<Record<string, number>> | undefined
  /**
   * How many threads the slots share. Use 1 for tasks that mostly wait, such as requests. Default: each slot has its own
   * thread, which suits tasks that compute.
   */
  readonly threads?: number | undefined
  /**
   * How large the heap of a task's thread may become, in megabytes. A task that needs more fails, and the node continues.
   * Buffers do not count. Default: the limit of Node.js, which is 2,000 to 4,000 MB on most machines.
   */
  readonly maxTaskHeapMb?: number | undefined
  /**
   * Where the node puts what its tasks print. `log`: each write becomes an entry of `logger` at the level `info`, with its
   * job and task. Default `print`: on the standard output and error of this process.
   */
  readonly taskOutput?: 'print' | 'log' | undefined
  /**
   * This node's capabilities, such as `['gpu']`. Jobs with `needs` run only on nodes with all of these labels. Default
   * none.
   */
  readonly labels?: readonly string[] | undefined
  /**
   * Checks as for a service. While they fail, the node gets no tasks, calls or partitions, and its running tasks finish. It
   * can still lead. Default none.
   */
  readonly health?: HealthOptions | undefined
  /**
   * When the leader ends, the waiting node with the highest priority leads next. A new node never deposes the leader. A
   * whole number from 0, which is the default.
   */
  readonly priority?: number | undefined
  /**
   * With `false`, this node only leads while it is the leader. It then gets only tasks that no other node can run, so that no
   * task can kill the leader's process or compete for its processor. Default `true`.
   */
  readonly workWhileLeading?: boolean | undefined
  /**
   * The address to listen on for leaders. Default: the local address of this node's own connection to the servers, so
   * nodes on other hosts can reach it. A node that connects to `localhost`, a loopback address or a Unix domain
   * socket listens on the loopback address. See `reachableAddress` for a server on the node's own host.
   */
  readonly host?: string | undefined
  /** The address that leaders connect to. Default `host`. Needed behind NAT, and if `host` means every address. */
  readonly advertisedHost?: string | undefined
  /** Default 0: any free port. */
  readonly port?: number | undefined
  /** Serves `GET /livez` and `GET /readyz` on this port, for a supervisor such as Kubernetes. Default: no probes. */
  readonly healthPort?: number | undefined
  /** The address of `healthPort`. Default: `host`, or else `127.0.0.1`. */
  readonly healthHost?: string | undefined
  /**
   * Where large inputs and results are kept until their job is removed. All nodes of a host need the same folder. Default:
   * `/var/tmp`, or the system's folder for temporary files if this node cannot write there.
   */
  readonly valuesFolder?: string | undefined
  /** The partitions of a continuous workload, which the nodes divide among themselves. Default none. */
  readonly partitions?: PartitionOptions | undefined
  /** How long a node that leaves the cluster lets its running tasks finish, in milliseconds. Default 10,000 ms. */
  readonly drainTimeoutMs?: number | undefined
  /**
   * On SIGTERM, SIGHUP and Ctrl-C, the node leaves the cluster gracefully, and then the process exits. A second signal
   * ends the process at once. Default `false`: unless the program calls `close`, the tasks of this node are lost, and
   * run again on other nodes. A function runs before the node leaves, for example to close the program's HTTP server.
   * The node waits for it for up to `drainTimeoutMs`.
   */
  readonly closeOnSignal?: boolean | (() => unknown) | ((signal?: NodeJS.Signals) => unknown) | undefined
}

export interface ResolvedJoin extends ResolvedConnection {
  readonly partitions: PartitionOptions | undefined
  readonly valuesFolder: string | undefined
  readonly modules: readonly URL[]
  readonly threadImports: readonly string[]
  readonly nodeId: string
  /** Whether the caller chose the id. A random id needs no check for duplicates. */
  readonly isIdGiven: boolean
  readonly slots: number
  readonly threads: number | undefined
  readonly queues: Readonly<Record<string, number>> | undefined
  /** Set for a node that never leads and has no port. */
  readonly onLeaderless?: ((reason: string | undefined) => void) | undefined
  /** Set for the node of a hub with peers. It runs no task that could block it, so its silence means something. */
  readonly maxSilenceMs?: number | undefined
  /** Set for the node of a hub. See `HubServiceOptions`. */
  readonly leaseMs?: number | undefined
  readonly seatTimeoutMs?: number | undefined
  /** Asked at the start of each term. */
  readonly foldLimits?: (() => FoldLimits) | undefined
  readonly maxTaskHeapMb: number | undefined
  readonly taskOutput: TaskOutputMode
  readonly labels: readonly string[]
  readonly health: HealthOptions | undefined
  readonly workWhileLeading: boolean
  readonly priority: number
  readonly host: string | undefined
  readonly advertisedHost: string | undefined
  readonly port: number
  readonly healthEndpoint: Endpoint | undefined
  /** Set for the node of an application's workers. Its probes answer for the application, too. */
  readonly application?: Probes | undefined
  readonly drainTimeoutMs: number
  readonly closeOnSignal: boolean | ((signal?: NodeJS.Signals) => unknown)
}

const JOIN_OPTIONS = [
  'tasks',
  'threadImports',
  'nodeId',
  'slots',
  'queues',
  'threads',
  'maxTaskHeapMb',
  'taskOutput',
  'labels',
  'health',
  'priority',
  'workWhileLeading',
  'host',
  'advertisedHost',
  'port',
  'healthPort',
  'healthHost',
  'partitions',
  'valuesFolder',
  'drainTimeoutMs',
  'closeOnSignal',
]

export const DRAIN_TIMEOUT_MS = 10_000

/** A thread needs this much before it runs any task. */
const MIN_TASK_HEAP_MB = 16

/** Throws `UsageError` for an unknown option and for a value that can never work. */
export function resolveJoin(options: JoinOptions): ResolvedJoin {
  const connection = resolveConnection(options, JOIN_OPTIONS)
  const { tasks = [], labels = [], threadImports = [], host, port = 0 } = options
  const {
    advertisedHost = host,
    drainTimeoutMs = DRAIN_TIMEOUT_MS,
    queues,
    closeOnSignal = false,
    partitions,
    valuesFolder,
    maxTaskHeapMb,
    taskOutput = 'print',
    threads,
    health,
    priority = 0,
    workWhileLeading = true,
  } = options
  if (typeof workWhileLeading !== 'boolean') throw new UsageError('workWhileLeading must be true or false')
  if (health !== undefined) checkHealthOptions(health)
  if (!Number.isSafeInteger(priority) || priority < 0)
    throw new UsageError(`priority is ${priority}; it must be a whole number from 0`)
  if (partitions !== undefined) checkPartitions(partitions)
  const nodeId = options.nodeId ?? `node-${uuid(connection.platform.random).slice(0, 8)}`
  const slots = options.slots ?? availableParallelism()
  if (!Number.isInteger(slots) || slots < 1)
    throw new UsageError(`slots is ${slots}; it must be a whole number from 1`)
  if (queues !== undefined) checkQueueSlots(queues)
  if (threads !== undefined && !(Number.isInteger(threads) && threads >= 1 && threads <= slots))
    throw new UsageError(`threads is ${threads}; it must be a whole number from 1 to the ${slots} slots`)
  if (maxTaskHeapMb !== undefined && !(maxTaskHeapMb >= MIN_TASK_HEAP_MB))
    throw new UsageError(`maxTaskHeapMb is ${maxTaskHeapMb}; it must be a number from ${MIN_TASK_HEAP_MB}`)
  if (taskOutput !== 'print' && taskOutput !== 'log')
    throw new UsageError(`taskOutput is ${String(taskOutput)}; it must be 'print' or 'log'`)
  if (taskOutput === 'log' && options.logger === undefined)
    throw new UsageError("taskOutput is 'log', so the node needs a logger")
  if (!isLabels(labels)) throw new UsageError('labels must be a list of texts that are not empty')
  if (!isPort(port)) throw new UsageError(`${port} is not a port (0 to 65535)`)
  if (!(drainTimeoutMs >= 0 && Number.isFinite(drainTimeoutMs)))
    throw new UsageError(`drainTimeoutMs is ${drainTimeoutMs}; it must be a number of milliseconds from 0`)
  if (nodeId === '' || pathProblem(`/${nodeId}`) !== undefined || nodeId.includes('/'))
    throw new UsageError(`'${nodeId}' cannot be the id of a node`)
  if (advertisedHost === '0.0.0.0' || advertisedHost === '::') {
    throw new UsageError(
      `nobody can connect to ${advertisedHost}; name this host's own address as advertisedHost`,
    )
  }
  const isIdGiven = options.nodeId !== undefined
  const modules = [tasks].flat()
  refuseRecursion(modules)
  const place = { host, advertisedHost, port, healthEndpoint: healthEndpointOf(options) }
  const leaving = { drainTimeoutMs, closeOnSignal }
  return {
    ...connection,
    partitions,
    valuesFolder,
    ...place,
    ...leaving,
    modules,
    threadImports,
    nodeId,
    isIdGiven,
    slots,
    queues,
    threads,
    taskOutput,
    maxTaskHeapMb,
    labels,
    health,
    priority,
    workWhileLeading,
  }
}

function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 0 && port <= 65535
}

function healthEndpointOf({ healthPort: port, healthHost, host }: JoinOptions): Endpoint | undefined {
  if (port === undefined) return undefined
  if (!isPort(port)) {
    const shown = typeof port === 'string' ? JSON.stringify(port) : String(port)
    throw new UsageError(`healthPort is ${shown}; it must be a whole number from 0 to 65535`)
  }
  // For Node.js, the empty string of an unset variable would mean every address.
  return { host: healthHost || host || '127.0.0.1', port }
}

function checkQueueSlots(queues: Readonly<Record<string, number>>): void {
  if (!isRecord(queues))
    throw new UsageError('queues must be an object with the slots of each queue: { mails: 20 }')
  for (const [queue, slots] of Object.entries(queues)) {
    checkQueueName(queue)
    if (!Number.isInteger(slots) || slots < 1)
      throw new UsageError(`the queue '${queue}' has ${slots} slots; it needs a whole number from 1`)
  }
}
