import { z } from 'zod'

const Count = z.int().min(0)

/** How the shards of one service are divided among its replicas. */
export const ServiceShards = z
  .object({
    service: z.string().describe('The name, or the path of a service outside `/services`.'),
    count: Count,
    ownerless: Count.describe('How many shards have no owner, or an owner that cannot load them.'),
    replicas: z
      .array(
        z.object({
          process: z.string().describe('`host:pid`.'),
          address: z.string().describe('`host:port`.'),
          state: z
            .string()
            .describe('`ready`, `trial`, `unready` or `draining`. Later releases may add states.'),
          shards: Count.describe('How many shards it owns. Leaves out the shards that it cannot load.'),
        }),
      )
      .describe('The oldest first.'),
  })
  .meta({ id: 'ServiceShards' })
export type ServiceShards = z.infer<typeof ServiceShards>
