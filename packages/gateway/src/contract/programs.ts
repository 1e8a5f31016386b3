import { z } from 'zod'
import { Copy, FleetTarget, Release, Rollout } from './fleet.ts'

const Count = z.int().min(0)

/** Stands for the unnamed program in labels and paths. No program can have this name. */
export const UNNAMED = '(unnamed)'

const Traffic = z.object({
  requestsPerSecond: z.number(),
  errorRatio: z.number().optional().describe('The share of responses with a 5xx status, from 0 to 1.'),
  medianMs: z.number().optional().describe('The time until the response begins.'),
  p99Ms: z.number().optional(),
  failureRatio: z
    .number()
    .optional()
    .describe('The share of all requests that got a 5xx, were shed or stayed unanswered.'),
  shedPerSecond: z
    .number()
    .optional()
    .describe('The requests that a port has refused, because all its replicas were full.'),
  unansweredPerSecond: z
    .number()
    .optional()
    .describe('The requests that have waited too long for the start of a response.'),
})

/** The recent traffic of a program, in 90 periods. */
export const TrafficTrend = z
  .object({
    fromMs: z.number().describe('The start of the first period, in milliseconds since 1970.'),
    periodMs: z.number(),
    periods: z
      .array(Traffic.nullable())
      .readonly()
      .describe('The oldest first. `null`: the gateway did not run, or the program had not had a request.'),
    restarts: z
      .array(z.object({ restartId: z.string(), atMs: z.number(), isRolledBack: z.boolean() }))
      .readonly(),
  })
  .meta({ id: 'TrafficTrend' })
export type TrafficTrend = z.infer<typeof TrafficTrend>

/** The result of a restart with `bakeMs`. */
export const BakeResult = z
  .object({
    message: z
      .string()
      .describe('The failure rates of the new replicas and those before the restart, for people.'),
    warnings: z.array(z.string()).describe('For example, that there was too little traffic to judge.'),
  })
  .meta({ id: 'BakeResult' })
export type BakeResult = z.infer<typeof BakeResult>

/** A program that agents keep alive, summed over all hosts. */
export const Program = z.object({
  name: z.string().nullable().describe('`null` stands for all agents without a name.'),
  target: FleetTarget.nullable().describe('`null`: each agent keeps its own number of replicas.'),
  isStopped: z.boolean().optional().describe('An operator has stopped it on all hosts. It keeps its target.'),
  queues: z.array(z.string()).readonly().optional().describe('The queues that a named target autoscales on.'),
  desired: Count.describe('How many replicas should run.'),
  ready: Count.describe('How many replicas are up and healthy.'),
  restarts: Count.describe('How many replicas the running agents have replaced, for any reason.'),
  failures: Count.describe(
    'Replicas that have crashed, frozen, failed their checks or exceeded the memory limit.',
  ),
  memoryBytes: Count.optional().describe('The resident memory of all processes.'),
  cpu: z.number().optional().describe('The CPU usage of all processes, where 1 is one core.'),
  lastFailure: z
    .string()
    .optional()
    .describe('The exit code or other cause of the latest failure on a host.'),
  problem: z
    .string()
    .optional()
    .describe(
      'Describes a crash loop, a lasting shortfall, mixed releases, or that all replicas are unready.',
    ),
  waiting: Count.optional().describe(
    'Replicas that have exited with code 0, and wait for their restart delay.',
  ),
  unreachable: z
    .string()
    .optional()
    .describe('Says that nothing leads to the ports of the replicas, and how to change that.'),
  notReady: z
    .array(
      Copy.pick({ place: true, problem: true }).extend({
        host: z.string(),
        condition: z.enum(['unready', 'trial']),
      }),
    )
    .readonly()
    .optional()
    .describe('Up to 20 replicas that are up but do not count as ready. Absent if there are none.'),
  releases: z
    .array(Release.extend({ label: z.string(), replicas: Count, hosts: z.array(z.string()).readonly() }))
    .readonly()
    .optional()
    .describe('Up to 20 releases that its replicas run, the most common first.'),
  rollout: Rollout.optional().describe('The progress of a restart or a rollback on all hosts.'),
  bake: z
    .object({
      endsAtMs: z
        .number()
        .optional()
        .describe('When it will be committed. Absent while it replaces replicas.'),
      message: BakeResult.shape.message,
    })
    .optional()
    .describe('Present during a restart with `bakeMs`.'),
  traffic: Traffic.optional().describe(
    'The requests of the last 20 seconds. Absent until a stable port has had one.',
  ),
  warning: z.string().optional().describe('Describes requests or tasks that mostly fail.'),
  addresses: z.array(z.string()).readonly().optional().describe('The URLs of up to 20 stable ports.'),
  allProblems: z
    .string()
    .optional()
    .describe(
      'Like `problem`, but for up to 20 hosts instead of the first. Absent unless several hosts have a problem.',
    ),
})
export type Program = z.infer<typeof Program>

/** A program with what the overview draws. */
export const ProgramView = Program.extend({
  isPlainNodes: z
    .boolean()
    .describe('Its agents have no name and run task modules, so `nodes` has its replicas.'),
  namedFailure: z.string().optional().describe('Like `lastFailure`, with the name of the replica.'),
  copies: z.array(
    Copy.pick({ name: true, place: true, state: true, condition: true }).extend({
      host: z.string(),
      release: z.string().optional().describe('The name of its folder, and its restart.'),
      isLeading: z.boolean().describe('Whether it leads one of your elections.'),
      leads: Copy.shape.leads,
    }),
  ),
  events: z
    .array(z.object({ atMs: z.number(), kind: z.enum(['failed', 'ready']) }))
    .describe('The latest times at which a replica failed or came up.'),
})
export type ProgramView = z.infer<typeof ProgramView>
