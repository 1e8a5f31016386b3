import { z } from 'zod'
import { milliseconds } from './quantities.ts'

const Count = z.int().min(0)

/** How far back the gateway remembers the figures of queues. */
export const MAX_TREND_MS = 3_600_000

export const TrendQuery = z.object({
  spanMs: milliseconds(300_000, MAX_TREND_MS).default(MAX_TREND_MS).describe('How far back to look.'),
})

export const TrendPeriod = z.object({
  measuredMs: z.number().describe('The time that the counts cover. Divide by it to get rates.'),
  added: Count,
  succeeded: Count,
  failed: Count.describe('Tasks that have failed for good.'),
  retried: Count.describe('Failed attempts of tasks and steps that another attempt follows.'),
  started: Count.describe('Attempts that a worker has got.'),
  waitedMs: z.number().describe('How long these attempts were due before they started, in sum.'),
  oldestWaitingMs: Count.describe('The highest age of a waiting task.'),
})
export type TrendPeriod = z.infer<typeof TrendPeriod>

/** The recent figures of a queue, in 60 periods. */
export const QueueTrend = z
  .object({
    fromMs: z.number().describe('The start of the first period, in milliseconds since 1970.'),
    periodMs: z.number(),
    periods: z
      .array(TrendPeriod.nullable())
      .readonly()
      .describe('The oldest first. `null`: the gateway did not run, or no leader answered.'),
  })
  .meta({ id: 'QueueTrend' })
export type QueueTrend = z.infer<typeof QueueTrend>
