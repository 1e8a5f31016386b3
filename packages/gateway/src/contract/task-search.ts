import { z } from 'zod'
import { time } from './quantities.ts'
import { ErrorDetails } from './task-error.ts'

const Count = z.int().min(0)
const TimeMs = z.number().describe("Milliseconds since 1970, by the servers' clock.")
const Text = z.string().min(1).max(1_024)
/** A query has milliseconds as text. */
const Time = z.preprocess(
  value => (typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value),
  time(),
)

/** Chooses tasks of a queue, in a query or in a body. */
export const TaskFilterQuery = z.object({
  state: z
    .enum(['waiting', 'delayed', 'running', 'parked', 'dead', 'succeeded', 'failed', 'cancelled'])
    .optional()
    .describe(
      '`dead` means the dead letters, and the last three mean retained outcomes. Default: the first five.',
    ),
  task: Text.optional().describe('The name of the task. `charge` also matches `payments#charge`.'),
  key: Text.optional().describe('The `key` or the `orderKey` of the task, or its own id.'),
  since: Time.optional().describe('The end of the task, or else its add, is at this time or later.'),
  until: Time.optional().describe('The end of the task, or else its add, is before this time.'),
  error: Text.optional().describe('A part of an error of any attempt. Case does not matter.'),
  errorPattern: Text.optional().describe('The `errorPattern` of a group of failures.'),
})
export type TaskFilterQuery = z.infer<typeof TaskFilterQuery>

/** The number of the tasks that match a filter. */
export const TaskCount = z.object({ count: Count })
export type TaskCount = z.infer<typeof TaskCount>

/** The tasks of one name whose last errors are alike. */
export const FailureGroupDetails = z.object({
  task: z.string(),
  errorPattern: z.string().describe('The name and the message of the errors, with `#` for numbers and ids.'),
  count: Count,
  firstAtMs: TimeMs,
  lastAtMs: TimeMs,
  lastId: z.string().describe('The task that has failed last.'),
  lastError: ErrorDetails,
  isEstimate: z.literal(true).optional().describe('The store may have further tasks of this group.'),
})
export type FailureGroupDetails = z.infer<typeof FailureGroupDetails>

/** The tasks of one key that have not ended. */
export const KeyBacklogDetails = z.object({
  key: z.string(),
  waiting: Count,
  delayed: Count,
  running: Count,
  oldestAddedAtMs: TimeMs,
  isEstimate: z.literal(true).optional().describe('The figures for the tasks in the store are estimated.'),
})
export type KeyBacklogDetails = z.infer<typeof KeyBacklogDetails>

/** A change of a task of a queue, or a gap among the changes. */
export const QueueEventDetails = z.union([
  z.object({
    type: z.enum([
      'added',
      'started',
      'retrying',
      'parked',
      'succeeded',
      'failed',
      'cancelled',
      'replaced',
      'retried',
      'changed',
      'discarded',
    ]),
    id: z.string(),
    task: z.string(),
    atMs: TimeMs,
  }),
  z
    .object({ type: z.literal('missed') })
    .describe('Changes may be lost here, because the reader was too slow or the leader has changed.'),
])
export type QueueEventDetails = z.infer<typeof QueueEventDetails>
