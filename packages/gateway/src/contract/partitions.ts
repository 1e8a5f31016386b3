import { z } from 'zod'

/** A partition of a continuous workload. */
export const Partition = z
  .object({
    partition: z.int().min(0),
    nodeId: z.string().describe('The node to which the partition is assigned.'),
  })
  .meta({ id: 'Partition' })
export type Partition = z.infer<typeof Partition>
