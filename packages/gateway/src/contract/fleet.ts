import { z } from 'zod'

/** How many nodes a cluster has. */
export const FleetTarget = z
  .object({
    min: z.int().min(1).max(10_000).describe('At least this many nodes.'),
    max: z.int().min(1).max(10_000).describe('At most this many nodes. The number follows the work.'),
  })
  .refine(({ min, max }) => min <= max, 'the minimum is above the maximum')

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
      host: z.string(),
      pid: z.int(),
      capacity: z.int().describe('The number of processors.'),
      nodes: z.array(z.string()).describe('The ids of its nodes.'),
    }),
  ),
})
export type Fleet = z.infer<typeof Fleet>
