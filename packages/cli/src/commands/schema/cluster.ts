import { contract } from '@conclave/gateway'
import { z } from 'zod'
import { Count, Hex } from './hex.ts'

const {
  Configs,
  ConfigVersion,
  EventDetails,
  Fleet,
  Instance,
  JobDetails,
  Schedule,
  LockContender,
  Lock,
  Locks,
  MixedCode,
  OutcomeDetails,
} = contract

const backlog = z
  .object({
    fill: z.number().describe('The used share of the nearest limit. Adds wait from 1 on.'),
    limit: z.string().describe('The nearest limit: `bytes`, `tasks`, or the `memory` of a single hub.'),
    maxBytes: Count,
    maxTasks: Count,
  })
  .optional()
  .describe('Only from a leader that serves queues: how near all queues together are to their limit.')

const Problem = z.object({
  kind: z.string().describe('Such as `noLeader`. Later releases may add kinds.'),
  severity: z.enum(['critical', 'warning']),
  isAdvisory: z.boolean().optional().describe('It changes no exit code, because it may be intended.'),
  scope: z.string().describe('What `name` names, such as `hub` or `queue`.'),
  name: z.string().nullable().describe('`null` stands for the unnamed program, or for the whole cluster.'),
  cause: z.string(),
  remedy: z.string(),
})

const Role = z.enum(['leader', 'worker'])
const Part = z.number().min(0)

const { codeVersion, threads, loadError, healthProblem, absence } = contract.Node.shape

const ServedQueue = contract.Node.shape.queues.unwrap().unwrap().element

const Figures = z.object({
  role: Role,
  host: z.string().describe('The name of the machine.'),
  pid: Count,
  slots: Count.describe('How many tasks can run at a time.'),
  threads,
  codeVersion,
  loadError,
  healthProblem,
  labels: z.array(z.string()),
  busySlots: Count,
  queuedTasks: Count.describe('Tasks that wait on this node for a thread.'),
  cpu: Part.describe('A part of one core.'),
  memoryBytes: Count,
  uptimeMs: z.number(),
})

/** `conclave nodes` */
export const Nodes = z.array(
  Figures.partial().extend({
    nodeId: z.string(),
    absence,
    copy: Fleet.shape.agents.element.shape.copies.element
      .optional()
      .describe('Only for a replica that is not a node.'),
    replica: z
      .object({
        name: z.string().describe('Such as `shop.2 on host-1`.'),
        port: Count.optional(),
        restarts: Count,
      })
      .optional()
      .describe('For each replica of a program, whether or not it is a node.'),
    state: z
      .enum(['up', 'sick', 'drained', 'leaving', 'silent'])
      .describe(
        '`sick` nodes get only probes, or no work if they have a `healthProblem`. `drained` nodes get no work. `silent` nodes do not answer, so their figures are missing.',
      ),
  }),
)

/** `conclave top` */
export const Reports = z.array(
  Figures.extend({
    nodeId: z.string(),
    version: z.string().optional().describe('The release of Conclave.'),
    queues: z.array(ServedQueue.extend({ busySlots: Count })).optional(),
    fencingToken: z.string().nullable().describe('The term of a leader, in decimal.'),
    modules: z.array(z.string()).optional().describe('The names of the task modules.'),
    isLeaving: z.boolean(),
    nextReportMs: Count.optional().describe('How old the figures can be, if more than a second.'),
    endedTasks: Count.describe('Attempts that ended since the start of the process.'),
    failedTasks: Count,
    recentTasks: z.array(
      z.object({ thread: Count, endedAgoMs: z.number(), runMs: z.number(), hasFailed: z.boolean() }),
    ),
    hostCpu: Part.describe('The load of the machine, as a part of all cores.'),
    jobs: z
      .array(
        z.object({
          jobId: z.string(),
          pending: Count,
          recorded: Count,
          failed: Count,
          averageRunMs: z.number(),
          stalled: JobDetails.shape.stalled,
        }),
      )
      .describe('Only from the leader: at most 256 jobs.'),
    omittedJobs: Count.optional().describe('How many jobs have results, but did not fit into `jobs`.'),
    jobDemand: Count.optional().describe(
      'From the leader: the slots that an autoscaler should provide for all jobs.',
    ),
    usableJobSlots: Count.optional().describe(
      'Only from the leader: the tasks of all jobs that run, or lack only a slot.',
    ),
    isStandIn: contract.Node.shape.isStandIn,
    worksWhileLeading: contract.Node.shape.worksWhileLeading,
    backlog,
    sickWorkers: z.array(z.string()).describe('Only from the leader.'),
    store: z
      .object({
        requests: Count,
        failures: Count,
        oldestRequestMs: z.number(),
        location: z.string().optional(),
        trouble: z.string().optional(),
        refusesToLead: z.boolean().optional(),
      })
      .optional()
      .describe("The node's use of the store."),
    stored: z
      .object({ tasks: Count, outcomes: Count, objects: Count, bytes: Count })
      .optional()
      .describe('Only from the leader: what the queues keep in the store.'),
  }),
)

/** `conclave top programs` */
export const Programs = z.array(contract.Program)

/** `conclave repair` */
export const DamagedRecords = z.array(
  z.object({
    path: z.string().describe('The znode that is damaged or missing.'),
    problem: z.string(),
    lost: z.string().describe('What `conclave repair` gives up with it.'),
  }),
)

const elections = z
  .array(contract.Election.omit({ terms: true, leaderChanges: true }))
  .describe('The elections among your programs, by path.')

/** `conclave status` */
export const Status = z.object({
  cluster: z.string(),
  leader: z
    .object({
      nodeId: z.string(),
      pid: Count,
      endpoint: z.object({ host: z.string(), port: Count }),
      fencingToken: Hex,
      codeVersion,
      healthProblem,
    })
    .nullable(),
  standIn: z.string().optional().describe('The worker that does the work of a leader that does not answer.'),
  candidates: z.array(z.string()).describe('The first one leads, and each watches the one before it.'),
  successor: z
    .string()
    .optional()
    .describe('The candidate that leads next: the first waiting one with the highest priority.'),
  workers: z.array(
    z.object({
      nodeId: z.string(),
      address: z.string(),
      port: Count.describe('0 for a worker without a port.'),
      slots: Count,
      queues: contract.Node.shape.queues,
      pid: Count,
      threads,
      codeVersion,
      tasks: z.array(z.string()),
      host: z.string().describe('The name of the machine.'),
      labels: z.array(z.string()).describe('Jobs can need them.'),
      priority: Count.optional().describe('The priority in the election. Absent for 0.'),
      healthProblem,
      unreachable: z.string().optional().describe('Why the leader cannot connect to this worker.'),
      absence,
      isHub: z.boolean().optional().describe('A hub runs no tasks. It is listed while another hub leads.'),
    }),
  ),
  mixedCode: z.array(MixedCode),
  backlog,
  releases: z
    .array(z.object({ version: z.string().nullable(), nodeIds: z.array(z.string()) }))
    .describe(
      'The nodes that answer, by their release of Conclave. `null` stands for a node that names none.',
    ),
  ...Fleet.shape,
  programs: z.array(contract.Program).optional().describe('Absent if no program has an agent or a target.'),
  partitions: z
    .array(z.string())
    .describe('The node to which each partition is assigned, from partition 0 on.'),
  elections,
  hasMoreElections: z.boolean().describe('Whether there are more than 100. `conclave locks` lists all.'),
  shards: z
    .array(contract.ServiceShards)
    .optional()
    .describe('Up to 100 services with shards. Absent if there are none.'),
  serviceProblems: z
    .array(
      z.object({
        service: z.string().describe('The name, or the path of a service outside `/services`.'),
        kind: z
          .string()
          .describe('`noLeader`, `noOwner`, `tokensFell` or `unreachable`. Later releases may add kinds.'),
        address: z.string().optional().describe('The `host:port` that is unreachable.'),
        shards: z
          .object({ count: Count, first: z.array(Count) })
          .optional()
          .describe('How many shards have no owner, and the first ten of them.'),
        error: z
          .object({ name: z.string(), code: z.string().optional() })
          .optional()
          .describe('Absent if no replica serves the shards.'),
        processes: z.array(z.string()).describe('The `host:pid` of up to 20 processes that report it.'),
        message: z.string().describe('The problem, for people.'),
      }),
    )
    .optional()
    .describe('Up to 100 outages of your services. Absent if there are none.'),
  jobs: z.array(JobDetails).describe('The oldest first.'),
  queues: z
    .array(contract.QueueDetails)
    .nullable()
    .describe('`null` if there are queues, but no leader answers for them.'),
  store: contract.StoreHealth.optional(),
  singleCopies: z
    .array(z.object({ host: z.string(), inputs: Count, results: Count, ofJobs: Count }))
    .optional()
    .describe(
      'How many large values of queued tasks and of jobs only one host has. Absent if none is known.',
    ),
  damage: DamagedRecords.optional().describe('`conclave doctor` reads all records, and may find more.'),
  damageTotals: z
    .object({ records: z.number(), tasks: z.number() })
    .optional()
    .describe('All damaged records, also those that `damage` does not list, and their tasks.'),
  versionProblems: z
    .array(z.string())
    .optional()
    .describe('Records of a newer version, and nodes or agents that are too old.'),
  problems: z.array(Problem).optional().describe('What is wrong, with its cause and remedy.'),
  notChecked: z.array(z.string()).optional().describe('What a sick hub has kept the command from learning.'),
})

/** `conclave jobs show` */
export const Job = JobDetails

/** `conclave jobs list` */
export const Jobs = z.array(JobDetails)

/** `conclave jobs results` */
export const Outcome = OutcomeDetails

/** `conclave jobs logs` and `conclave queues logs` */
export const TaskEvent = EventDetails

/** `conclave schedules list` */
export const Schedules = z.array(
  Schedule.extend({ after: z.iso.datetime().describe('Only later times run.') }),
)

const Contender = LockContender.extend({ sessionId: Hex })

/** `conclave locks` */
export const LocksInUse = z.object({
  locks: z.array(Lock.extend({ holders: z.array(Contender), waiters: z.array(Contender) })),
  elections,
  cycles: Locks.shape.cycles,
  hidden: z.array(z.string()).describe('The paths of znodes that this client may not read.'),
  isComplete: z.boolean(),
})

/** `conclave locks acquire` and `extend` */
export const LockGrant = contract.TtlLockGrant

/** `conclave locks release`, `release-all` and `unblock` */
export const LockRelease = contract.ReleasedLocks

/** `conclave services list` */
export const ServiceInstance = Instance.extend({
  serviceName: z.string(),
  payload: z.unknown().describe('More data for the users of the service.'),
})

/** `conclave services watch` */
export const InstanceChange = z.object({
  change: z.enum(['added', 'changed', 'removed']),
  instance: ServiceInstance,
})

/** `conclave services serve` */
export const RegistryEndpoints = z.object({
  endpoints: z
    .partialRecord(z.enum(['consul', 'eureka', 'prometheus', 'dns', 'zookeeper']), z.string())
    .describe('The host and port of each protocol that is served.'),
})

/** `conclave config list` */
export const ConfigNames = Configs.shape.configs

/** `conclave config get` */
export const CurrentConfig = ConfigVersion.extend({ rejections: ConfigNames.element.shape.rejections })

/** `conclave config` */
export const ConfigValue = ConfigVersion

/** `conclave jobs pause`, `resume`, `retry`, `cancel` and `remove` */
export const JobChange = z.object({
  id: z.string(),
  isApplied: z.boolean(),
  reason: z.string().optional().describe('Why the change does not apply to this job.'),
})
