import { z } from 'zod'

/** What `conclave store show` prints. */
export const Store: z.ZodType = z.object({
  state: z
    .enum(['none', 'open', 'moving', 'closing'])
    .describe('moving: the leader copies objects from movingFrom. closing: the objects return.'),
  url: z.string().optional().describe('The folder, or the URL of S3. Absent without a store.'),
  location: z.string().optional().describe('The part of url that belongs to this cluster.'),
  movingFrom: z.array(z.string()),
  objects: z
    .object({ pages: z.number(), values: z.number() })
    .optional()
    .describe('How many objects are there. Absent without a store, and with trouble.'),
  trouble: z.string().optional().describe('Why this command cannot list the objects.'),
})
