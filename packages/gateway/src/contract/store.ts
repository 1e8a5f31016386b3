import { z } from 'zod'

const Count = z.int().min(0)

/** What the nodes report about the store. */
export const StoreHealth = z
  .object({
    location: z
      .string()
      .optional()
      .describe('A folder, or a URL of S3. Absent if the nodes have only a `valueStore`.'),
    contents: z
      .object({ tasks: Count, outcomes: Count, objects: Count, bytes: Count })
      .optional()
      .describe('What the queues keep there, without large values. Absent while no leader serves queues.'),
    problems: z
      .array(
        z.object({
          nodeId: z.string(),
          reason: z.string(),
          refusesToLead: z
            .boolean()
            .describe('Whether the node sees another store. Otherwise, the store is slow or down for it.'),
        }),
      )
      .readonly()
      .describe('At most one for each node. The problem of the node that leads comes first.'),
  })
  .describe('What the nodes report about the store. Absent if no node has a store.')
