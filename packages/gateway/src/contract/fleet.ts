import { z } from 'zod'

/** How many nodes a cluster has. */
export const FleetTarget = z
  .object({
    min: z.int().min(0).max(10_000).describe('At least this many nodes. 0 needs a hub.'),
    max: z.int().min(1).max(10_000).describe('At most this many nodes. The number follows the work.'),
  })
  .refine(({ min, max }) => min <= max, 'the minimum is above the maximum')

export const Release = z.object({
  folder: z.string().describe('The name of the working folder, after resolving links.'),
  restartId: z.string().optional().describe('The restart that has deployed it.'),
  isCanary: z.boolean().optional().describe('The restart has covered only some hosts.'),
})

export const Rollout = z.object({
  restartId: z.string(),
  phase: z
    .enum(['replacing', 'passed', 'rollingBack'])
    .describe('A host that has `passed` waits for the others.'),
  replaced: z.int().describe('How many replicas run the new release, or in a rollback the old one.'),
  total: z.int(),
})

export const Copy = z.object({
  name: z.string().describe('Its node ID. A replica that is not a node has an ID that ends in its number.'),
  place: z.int().describe('Its number on its host, from 0.'),
  state: z.enum(['starting', 'up', 'stopping', 'down', 'drained']),
  condition: z
    .string()
    .optional()
    .describe(
      'Like `state`, but `unready` or `trial` for a replica that is up and not ready. Absent in `status --json`.',
    ),
  isOnTrial: z.boolean().optional().describe('It is up, but runs beside the replica that it will replace.'),
  isNode: z.boolean().describe('Whether it has joined the cluster.'),
  restarts: z.int(),
  pid: z.int().optional(),
  port: z.int().optional().describe('The free port that it got.'),
  startedAtMs: z.number().optional(),
  problem: z.string().optional().describe('Why it is not healthy, or why it has ended.'),
  leads: z
    .array(z.string())
    .readonly()
    .optional()
    .describe('The paths of up to eight elections that it leads.'),
  release: Release.optional().describe('Absent without a process.'),
  childPids: z
    .array(z.int())
    .readonly()
    .optional()
    .describe('Up to eight further processes that have a session.'),
  instances: z
    .array(z.string())
    .readonly()
    .optional()
    .describe('Up to eight service instances that it has registered, each as `service/id`.'),
  lastCrash: z
    .object({ atMs: z.number(), cause: z.string() })
    .optional()
    .describe('The latest failure of a replica with this number.'),
})

/** The agents of a cluster, and the desired state of its nodes. */
export const Fleet = z.object({
  target: FleetTarget.nullable().describe('`null`: each agent keeps its own number of nodes.'),
  drained: z.array(
    z.object({
      name: z.string().describe('The id of a node, or the name of a host.'),
      isEmpty: z.boolean().describe('Whether it has no work left.'),
    }),
  ),
  agents: z.array(
    z.object({
      agentId: z.string(),
      program: z.string().optional().describe('Absent for the unnamed program.'),
      host: z.string(),
      pid: z.int(),
      capacity: z.int().describe('The number of processors.'),
      nodes: z.array(z.string()).describe('The names of its replicas that are up.'),
      copies: z.array(Copy),
      memoryByPid: z
        .record(z.string(), z.int())
        .optional()
        .describe('The resident memory of each replica in bytes.'),
      runsService: z
        .boolean()
        .optional()
        .describe('Whether its replicas do more than run tasks, so that a drain stops them.'),
      rollsBack: z.boolean().optional().describe('Whether it rolls a failed restart back.'),
      rollout: Rollout.optional().describe('Present while a restart or a rollback runs on this host.'),
      isStopped: z.boolean().optional().describe('It has seen that an operator has stopped its program.'),
      ownReplicas: z
        .int()
        .optional()
        .describe('While its program is stopped: how many replicas it would run without a target.'),
    }),
  ),
})
export type Fleet = z.infer<typeof Fleet>
