import { z } from 'zod'

const Count = z.int().min(0)

/** `conclave topics list` */
export const Topics = z.array(
  z.object({
    name: z.string(),
    subscribers: Count,
    bytes: Count.describe('What the topic counted against the limits at its last trim.'),
    published: Count,
    delivered: Count.describe('Summed over all subscribers.'),
    missed: Count.describe('The calls of `onMissed`.'),
    lagMs: Count.describe('The largest lag of a subscriber, or 0 while each is within its limit.'),
    stuck: Count.describe('The subscribers whose handler has not returned within that limit.'),
  }),
)

/** `conclave topics follow` */
export const TopicEvent = z.union([
  z.object({ missed: z.string().describe('`behind`, `reset` or `invalid`.') }),
  z.object({ message: z.unknown() }),
])
