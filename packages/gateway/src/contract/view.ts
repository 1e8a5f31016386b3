import { z } from 'zod'
import { Absence } from './absence.ts'
import { Election } from './elections.ts'
import { QueueOverview } from './queue-overview.ts'
import { HubsHealth } from './hubs.ts'
import { ProgramView } from './programs.ts'
import { StoreHealth } from './store.ts'
import { Trouble } from './troubles.ts'

const Count = z.int().min(0)
const TimeMs = z.number().describe('By the clock of the gateway, in milliseconds since the epoch.')

export const CodeVersion = z
  .string()
  .optional()
  .describe('A hash of the task modules that the node has loaded, and of their imports.')
export const Stalled = z.string().optional().describe('Why no node can run the tasks of this waiting job.')
export const JobAbsence = Absence.optional().describe(
  'The absent worker for which the tasks of this job wait longest.',
)
export const JobPhase = z
  .enum([
    'uploading',
    'delayed',
    'waiting',
    'running',
    'paused',
    'cancelling',
    'finished',
    'partlyFailed',
    'failed',
    'cancelled',
    'removing',
  ])
  .describe(
    'The state as people read it. `waiting`: no node leads, or none can run the tasks. `finished`: every task has succeeded. ' +
      '`failed`: every task has failed, or the leader has abandoned the job.',
  )
export const Threads = Count.optional().describe(
  'How many threads the slots share. Absent: one for each slot.',
)

/** Nodes that have the same task modules, but run different versions of them. */
export const MixedCode = z
  .object({
    modules: z.array(z.string()).readonly(),
    versions: z
      .array(z.object({ codeVersion: z.string(), nodeIds: z.array(z.string()).readonly() }))
      .readonly(),
  })
  .describe('Nodes with the same task modules run different versions of them.')

/** What a node is doing. */
export const NodeState = z
  .enum(['starting', 'up', 'leaving', 'frozen', 'isolated', 'dead'])
  .describe(
    '`frozen`: the process is connected, but says nothing. `isolated`: it is registered, but cannot be reached. ' +
      '`dead`: it has ended, and another node may replace it.',
  )
export type NodeState = z.infer<typeof NodeState>

/** A queue for which a node has slots of their own. */
const ServedQueue = z.object({
  queue: z.string(),
  slots: Count,
  handlers: z
    .array(z.string())
    .readonly()
    .optional()
    .describe('The names of the handlers. `*` takes all tasks. Absent for task modules.'),
  state: z
    .enum(['working', 'paused', 'blocked', 'closing'])
    .describe('`blocked`: the event loop of the application does not turn.'),
})

/** A node of the cluster. */
export const Node = z
  .object({
    id: z.string(),
    /** A replacement gets the seat of the dead node. */
    seat: Count.describe(
      'The place of the node in a picture. A new node takes the seat of a dead one on its host.',
    ),
    host: z.string().describe('The name of the machine.'),
    pid: Count,
    role: z.enum(['leader', 'worker']),
    isStandIn: z.boolean().optional().describe('The worker does the work of a leader that does not answer.'),
    worksWhileLeading: z
      .boolean()
      .optional()
      .describe('The node takes its share of the work while it leads.'),
    state: NodeState,
    reason: z.string().optional().describe('Why the node is isolated.'),
    absence: Absence.optional().describe('Set if the leader does not hear from the worker.'),
    place: Count.nullable().describe(
      'Its place in the line for leadership. 1 leads, and each node watches the one before it.',
    ),
    isSuccessor: z.boolean().optional().describe('The node leads next, by its priority and its place.'),
    slots: Count.describe('How many tasks it runs at a time.'),
    queues: z
      .array(ServedQueue)
      .readonly()
      .optional()
      .describe('The queues with slots of their own, which are part of `slots`.'),
    threads: Threads,
    codeVersion: CodeVersion,
    loadError: z
      .string()
      .optional()
      .describe('Why a thread cannot load the task modules. The node has fewer slots.'),
    healthProblem: z
      .string()
      .optional()
      .describe('Why a health check of the node fails. The node gets no work.'),
    labels: z.array(z.string()).readonly().describe('The labels that jobs can ask for with `needs`.'),
    isSick: z
      .boolean()
      .describe('The node fails tasks that succeed elsewhere. It gets only probes until one succeeds.'),
    startedAtMs: TimeMs.nullable(),
    fencingToken: z.string().nullable().describe('The term of a leader, in decimal.'),
  })
  .meta({ id: 'Node' })
export type Node = z.infer<typeof Node>

/** A job and its progress. */
export const JobView = z
  .object({
    id: z.string(),
    task: z.string(),
    state: z.enum([
      'uploading',
      'submitted',
      'paused',
      'cancelling',
      'finished',
      'cancelled',
      'failed',
      'removing',
    ]),
    phase: JobPhase.optional(),
    taskCount: Count,
    recorded: Count.describe('Tasks with a durable result, the failed ones included.'),
    failed: Count,
    running: Count.describe('Tasks that a worker has, and whose result is not durable yet.'),
    submittedAtMs: z.number(),
    finishedAtMs: z.number().nullable(),
    reason: z.string().optional(),
    stalled: Stalled,
    absence: JobAbsence,
  })
  .meta({ id: 'JobView' })
export type JobView = z.infer<typeof JobView>
export type JobCondition = Pick<JobView, 'phase' | 'stalled' | 'absence'>

/** Something that happened to a node. */
export const TimelineEvent = z
  .object({
    atMs: TimeMs,
    kind: z.enum(['joined', 'left', 'died', 'froze', 'isolated', 'recovered']),
    nodeId: z.string(),
    host: z.string(),
    replacedAfterMs: z.number().nullable().describe('How long the host had one node less.'),
  })
  .meta({ id: 'TimelineEvent' })
export type TimelineEvent = z.infer<typeof TimelineEvent>

/** The period during which one node was the leader. */
export const Term = z
  .object({
    nodeId: z.string(),
    fromMs: TimeMs,
    /** `null` for the first leader. */
    tookOverInMs: z.number().nullable().describe('The time without a leader before this term.'),
  })
  .meta({ id: 'Term' })
export type Term = z.infer<typeof Term>

/** What followed the death of a node. */
export const FailoverStep = z.object({
  afterMs: z.number().describe('Since the first step.'),
  kind: z.enum(['died', 'sessionClosed', 'tookOver', 'tasksContinue', 'replaced']),
  nodeId: z.string(),
  tasks: Count.optional(),
})
export type FailoverStep = z.infer<typeof FailoverStep>

/** The death of a node, step by step. */
export const Failover = z
  .object({
    atMs: TimeMs,
    wasLeader: z.boolean(),
    steps: z.array(FailoverStep),
  })
  .meta({ id: 'Failover' })
export type Failover = z.infer<typeof Failover>

/** What people call a replica. */
export const ReplicaName = z.object({
  name: z.string().describe('Such as `shop.2 on host-1`.'),
  shortName: z.string().describe('The name without the host.'),
  place: Count.describe('Its number on its host, from 0.'),
})
export type ReplicaName = z.infer<typeof ReplicaName>

/** Everything about a cluster that changes rarely. */
export const ClusterView = z
  .object({
    cluster: z.string(),
    atMs: TimeMs,
    hasControls: z.boolean().describe('Whether this gateway can kill, freeze and add nodes.'),
    unavailableControls: z
      .array(z.enum(['freeze', 'isolate']))
      .optional()
      .describe('What it cannot do to the nodes of its agent.'),
    hasLessons: z.boolean().describe('Whether this gateway can run lessons.'),
    troubles: z.array(Trouble).optional().describe('What needs attention, the most urgent first.'),
    nodes: z.array(Node),
    programs: z.array(ProgramView).optional(),
    replicaNames: z
      .record(z.string(), ReplicaName)
      .optional()
      .describe(
        'The names of replicas by their IDs, their `host:pid` and the `service/id` of their instances, also of replicas that have recently exited.',
      ),
    absentWorkers: z
      .array(Absence.extend({ host: z.string().describe('The name of the machine.'), pid: Count }))
      .optional()
      .describe(
        'The workers from which the leader does not hear. `nodes` lacks those that have never reported to this gateway.',
      ),
    mixedCode: z.array(MixedCode).optional(),
    store: StoreHealth.optional(),
    hubs: HubsHealth.optional(),
    elections: z.array(Election).optional().describe('At most 100 elections among your programs, by path.'),
    jobs: z.array(JobView),
    terms: z.array(Term).describe('The leaders of the last 10 minutes, the oldest first.'),
    events: z.array(TimelineEvent).describe('The events of the last 10 minutes, the oldest first.'),
    failover: Failover.nullable().describe('The last death of a node, step by step.'),
  })
  .meta({ id: 'ClusterView' })
export type ClusterView = z.infer<typeof ClusterView>

/** The live metrics, updated every second. */
export const Figures = z
  .object({
    atMs: TimeMs,
    nodes: z.record(
      z.string(),
      z.object({
        busySlots: Count,
        queuedTasks: Count,
        endedTasks: Count,
        failedTasks: Count,
        tasksPerSecond: z.number(),
        cpu: z.number().describe('A part of one core.'),
        memoryBytes: Count,
        store: z
          .object({ requests: Count, failures: Count, oldestRequestMs: Count })
          .optional()
          .describe("The node's requests to the cluster's store and to its `valueStore`, if it has a store."),
      }),
    ),
    hosts: z.record(z.string(), z.object({ cpu: z.number().describe('A part of all cores.') })),
    jobs: z.record(z.string(), z.object({ recorded: Count, failed: Count, tasksPerSecond: z.number() })),
    tasksPerSecond: z.number(),
    medianRunMs: z.number().nullable().describe('Of the tasks that ended in the last seconds.'),
    queuedTasks: Count.describe('Tasks of jobs without a result that no thread runs.'),
    backlogFill: z
      .number()
      .optional()
      .describe('How near all queues together are to the limit in force. Adds wait from 1 on.'),
    jobDemand: Count.optional().describe(
      'From the leader: the slots that an autoscaler should provide for all jobs.',
    ),
    usableJobSlots: Count.optional().describe(
      'The running tasks of all jobs, plus those that lack only a slot. Absent without a leader.',
    ),
    waitingInQueues: Count.optional().describe(
      'The waiting tasks of all queues. Only in the stream of events.',
    ),
    queues: QueueOverview.optional().describe('Absent until a leader has answered for the queues.'),
  })
  .meta({ id: 'Figures' })
export type Figures = z.infer<typeof Figures>
