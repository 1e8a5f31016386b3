import { z } from 'zod'
import { TrendPeriod } from './queue-trend.ts'
import { QueueDetails, Waits } from './queues.ts'

/** Bounds what each client gets per second. */
export const MAX_LISTED_QUEUES = 20

const Count = z.int().min(0)

const ListedQueue = QueueDetails.pick({
  name: true,
  waiting: true,
  delayed: true,
  running: true,
  parked: true,
  dead: true,
  oldestWaitingMs: true,
}).extend({
  waits: Waits.describe('What holds its tasks back: the first wait of each reason.'),
  lastMinute: TrendPeriod.optional().describe('Absent until the gateway has measured twice.'),
})
export type ListedQueue = z.infer<typeof ListedQueue>

/** The totals of all queues, and the queues that most need attention. */
export const QueueOverview = z.object({
  atMs: z.number().describe("When a leader has last answered, by the gateway's clock."),
  count: Count.describe('The number of all queues.'),
  waiting: Count.describe('The waiting tasks of all queues.'),
  running: Count.describe('The running tasks of all queues.'),
  listed: z
    .array(ListedQueue)
    .readonly()
    .describe(`Up to ${MAX_LISTED_QUEUES} queues, the most urgent first.`),
})
export type QueueOverview = z.infer<typeof QueueOverview>
