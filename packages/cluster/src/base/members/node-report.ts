import type { HubsHealth } from './hub-health.ts'

/** The role of a node: one node leads, and the others work. */
export type NodeRole = 'worker' | 'leader'

/** A queue for which a node has slots of their own: by `queue.work`, or by the option `queues`. */
export interface ServedQueue {
  readonly queue: string
  readonly slots: number
  /** The names of the handlers. `*` takes all tasks. Absent if task modules serve the queue. */
  readonly handlers?: readonly string[] | undefined
  /** `paused` and `closing` are the application's choice. `blocked`: its event loop does not turn. */
  readonly state: 'working' | 'paused' | 'blocked' | 'closing'
}

/** A node's status report, sent once per second and at each change of its role. */
export interface NodeReport {
  readonly nodeId: string
  /** The name of the machine. */
  readonly host: string
  readonly pid: number
  /** The node's release of Conclave, such as `0.11.0`. */
  readonly version?: string | undefined
  readonly role: NodeRole
  /** The node is not elected, but does the work of a leader that is probably dead. Its role stays `worker`. */
  readonly isStandIn?: boolean | undefined
  /** Whether the node takes its share of the work while it leads. */
  readonly worksWhileLeading?: boolean | undefined
  /** The term of a leader. */
  readonly fencingToken: string | null
  readonly uptimeMs: number
  /** Whether the node is leaving the cluster gracefully. */
  readonly isLeaving: boolean
  /** How many tasks can run at a time. */
  readonly slots: number
  /** How many threads the slots share. Absent: each slot has its own thread. */
  readonly threads?: number | undefined
  /** The version of the node's task code. Absent without task modules. */
  readonly codeVersion?: string | undefined
  /** The names of the node's task modules. */
  readonly modules?: readonly string[] | undefined
  /** Only in the first report to an observer: a short hash of each file that `codeVersion` covers. */
  readonly fileHashes?: readonly string[] | undefined
  /** Why the node's last thread could not load the task modules. The node has fewer slots meanwhile. */
  readonly loadError?: string | undefined
  /** Why the node gets no work: the reason of its last failed health check. Absent while it is healthy. */
  readonly healthProblem?: string | undefined
  /** The labels that jobs can ask for with `needs`. */
  readonly labels: readonly string[]
  /** The queues with slots of their own, which are part of `slots`. Absent if there are none. */
  readonly queues?: readonly (ServedQueue & { readonly busySlots: number })[] | undefined
  /** How many slots run a task now. */
  readonly busySlots: number
  /** Tasks that wait on this node for a slot. */
  readonly queuedTasks: number
  /** Attempts that ended since the start of the process. */
  readonly endedTasks: number
  /** How many of `endedTasks` failed. */
  readonly failedTasks: number
  /** The attempts that ended since the last report: the newest `MAX_RECENT_TASKS` of them. */
  readonly recentTasks: readonly RecentTask[]
  /** The processor time of this process since the last report, as a fraction of one core. */
  readonly cpu: number
  /** The load of the whole machine since the last report, as a fraction of all cores. */
  readonly hostCpu: number
  readonly memoryBytes: number
  /**
   * The longest time until the next report. Absent: one second. Only a node that is one of many without a
   * port sets it.
   */
  readonly nextReportMs?: number | undefined
  /** The node's use of the cluster's store and of its `valueStore`. Absent without either. */
  readonly store?:
    | {
        /** Since the start of the process. */
        readonly requests: number
        readonly failures: number
        /** How long the oldest request in flight has waited. 0 if there is none. */
        readonly oldestRequestMs: number
        /** The folder or URL of the cluster's store. */
        readonly location?: string | undefined
        /** Why the node refuses to lead, or why its requests fail. */
        readonly trouble?: string | undefined
        /** The node sees another store than the cluster's. */
        readonly refusesToLead?: boolean | undefined
      }
    | undefined
  /** Only from the leader or its stand-in: at most 256 of the jobs that it works on. Jobs that have begun come first. */
  readonly jobs: readonly JobProgress[]
  /** How many jobs have results, but did not fit into `jobs`. If this is absent, the missing jobs have no results. */
  readonly omittedJobs?: number | undefined
  /** Only from the leader: the running tasks of all jobs, plus those that lack only a slot. */
  readonly usableJobSlots?: number | undefined
  /** Only from the leader: the slots that an autoscaler should provide for all jobs. */
  readonly jobDemand?: number | undefined
  /** Only from the leader: the workers that fail tasks which succeed elsewhere. They get only probes. */
  readonly sickWorkers: readonly string[]
  /** Only from a leader that serves queues: how near all queues together are to the limit that refuses adds. */
  readonly backlog?:
    | {
        /** The used share of the nearest limit. Adds wait from 1 on. */
        readonly fill: number
        /** The nearest limit: `maxBytes`, `maxTasks`, or the memory of a single hub. */
        readonly limit: 'bytes' | 'tasks' | 'memory'
        readonly maxBytes: number
        readonly maxTasks: number
      }
    | undefined
  /** Only from the node of a hub: what that hub knows about all hubs. */
  readonly hubs?: HubsHealth | undefined
  /** Only from a leader that serves queues: what they keep in the cluster's store, without large values. */
  readonly stored?:
    | { readonly tasks: number; readonly outcomes: number; readonly objects: number; readonly bytes: number }
    | undefined
}

/** The part of a report that depends on the node's role. @internal */
export type RoleReport = Pick<
  NodeReport,
  | 'role'
  | 'isStandIn'
  | 'worksWhileLeading'
  | 'fencingToken'
  | 'jobs'
  | 'omittedJobs'
  | 'usableJobSlots'
  | 'jobDemand'
  | 'sickWorkers'
  | 'stored'
  | 'backlog'
  | 'hubs'
>

/** An attempt at a task. */
export interface RecentTask {
  readonly thread: number
  /** How long before the report the attempt ended. */
  readonly endedAgoMs: number
  readonly runMs: number
  readonly hasFailed: boolean
}

/** The progress of a job, as its leader knows it. */
export interface JobProgress {
  readonly jobId: string
  /** The number of unassigned tasks. */
  readonly pending: number
  /** Tasks with a durable result, the failed ones included. */
  readonly recorded: number
  readonly failed: number
  /** A moving average of the time that an attempt takes. */
  readonly averageRunMs: number
  /** Why no node can run the job's tasks. Absent if one can. */
  readonly stalled?: string | undefined
}

export const MAX_RECENT_TASKS = 256
