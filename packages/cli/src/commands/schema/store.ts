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
    .describe(
      'How many objects are there, besides the unused objects. Absent without a store, and with trouble.',
    ),
  unused: z
    .object({ objects: z.number(), bytes: z.number(), sinceMs: z.number().optional() })
    .optional()
    .describe('The objects that stay only for snapshots of the servers, and when the oldest became unused.'),
  keeping: z
    .object({ forMs: z.number(), maxBytes: z.number() })
    .optional()
    .describe("What 'conclave store keep' has set."),
  retired: z
    .array(z.object({ location: z.string(), bytes: z.number() }))
    .optional()
    .describe("What a restore or 'conclave store off' has given up. The leader deletes it later."),
  copiedFrom: z
    .array(z.string())
    .optional()
    .describe('Earlier locations, which this cluster neither needs nor deletes.'),
  trouble: z.string().optional().describe('Why this command cannot list the objects.'),
})
