import { z } from 'zod'
import { ErrorDetails } from './task-error.ts'

const TimeMs = z.number().describe("Milliseconds since 1970, by the servers' clock.")

/** An attempt at a task of a queue. */
export const AttemptDetails = z.object({
  type: z.literal('attempt'),
  attempt: z.int().describe('A recorded step, and a retry of a dead letter, begin the count again.'),
  state: z
    .enum(['running', 'succeeded', 'failed', 'lost', 'postponed', 'parked', 'cancelled'])
    .describe(
      '`lost`: its worker has died, closed or been cut off. `postponed`: it has thrown `RetryLaterError`.',
    ),
  isInterrupted: z
    .boolean()
    .optional()
    .describe(
      'Set if the worker has aborted a lost attempt, as in a deployment. The attempt has not counted.',
    ),
  startedAtMs: TimeMs.optional(),
  endedAtMs: TimeMs.optional(),
  workerId: z
    .string()
    .optional()
    .describe('Absent if the task has succeeded at once, unless its queue has `keepDetails`.'),
  codeVersion: z.string().optional(),
  error: ErrorDetails.optional(),
  logs: z
    .array(z.object({ type: z.enum(['log', 'stdout', 'stderr']), atMs: z.number(), text: z.string() }))
    .readonly()
    .describe('The first and the last lines. The route of the logs has those of a running attempt.'),
  droppedLogs: z.int().optional().describe('How many further lines the attempt had.'),
  progress: z.unknown().optional().describe('The last value that the attempt has passed to `progress`.'),
})
export type AttemptDetails = z.infer<typeof AttemptDetails>

/** An attempt at a task, something that a person has done to it, or a gap. */
export const HistoryDetails = z
  .discriminatedUnion('type', [
    AttemptDetails,
    z.object({
      type: z.literal('action'),
      action: z.enum(['cancel', 'retry', 'change', 'restart']),
      by: z.string().optional().describe('`user@host`, or the name of a token.'),
      atMs: TimeMs,
      detail: z.string().optional(),
    }),
    z.object({
      type: z.literal('omitted'),
      count: z.int().describe('How many entries the history had no room for.'),
    }),
  ])
  .meta({ id: 'HistoryEntry' })
export type HistoryDetails = z.infer<typeof HistoryDetails>

export const FailedStepAttempt = z.object({
  attempt: z.int(),
  startedAtMs: TimeMs,
  endedAtMs: TimeMs,
  error: ErrorDetails,
})
