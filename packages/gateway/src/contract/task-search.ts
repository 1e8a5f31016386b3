import { parseDay, parseList } from '@conclave/core'
import { z } from 'zod'
import { Absence } from './absence.ts'
import { time } from './quantities.ts'
import { ErrorDetails } from './task-error.ts'

const Count = z.int().min(0)
const TimeMs = z.number().describe("Milliseconds since 1970, by the servers' clock.")
const Text = z.string().min(1).max(1_024)
const State = z.enum(['waiting', 'delayed', 'running', 'parked', 'dead', 'succeeded', 'failed', 'cancelled'])
/** A year, a month, or a time without separators. As milliseconds, each would choose all tasks or none. */
const COMPACT_DATE = /^20\d\d(?:\d\d){0,5}$/
const Time = z.preprocess(value => {
  if (typeof value !== 'string' && typeof value !== 'number') return value
  // A query has milliseconds as text.
  const isMs = /^\d+$/.test(String(value)) && !COMPACT_DATE.test(String(value))
  return parseDay(String(value), 'utc') ?? (isMs ? Number(value) : value)
}, time('a day such as 2030-01-31, '))

/** Chooses tasks of a queue, in a query or in a body. */
export const TaskFilterQuery = z.object({
  state: State.optional().describe(
    '`dead` means the dead letters, and the last three mean retained outcomes. Default: the first five.',
  ),
  states: z
    .preprocess(value => (typeof value === 'string' ? parseList(value) : value), z.array(State).min(1))
    .optional()
    .describe('Several states, instead of `state`. A query separates them with commas.'),
  task: Text.optional().describe('The name of the task. `charge` also matches `payments#charge`.'),
  key: Text.optional().describe('The `key` or the `orderKey` of the task, or its own id.'),
  matchOwnIds: z
    .union([z.boolean(), z.stringbool()])
    .optional()
    .describe('With `false`, `key` leaves own ids alone. Default `true`.'),
  since: Time.optional().describe(
    'The end of the task, or else its add, is at this time or later. A day stands for its start in UTC.',
  ),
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
  absence: Absence.optional().describe('Set if an absent worker has the first task of this order key.'),
})
export type KeyBacklogDetails = z.infer<typeof KeyBacklogDetails>

/** A failed attempt at a task of a queue. */
export const QueueFailureDetails = z.object({
  id: z.string(),
  queue: z.string(),
  task: z.string(),
  attempt: Count,
  workerId: z.string().describe('Empty if the leader has failed the task.'),
  atMs: TimeMs,
  error: ErrorDetails,
  retryAtMs: TimeMs.optional().describe('When the next attempt is due. Absent after the last attempt.'),
})
export type QueueFailureDetails = z.infer<typeof QueueFailureDetails>

const EVENT_FIELDS = { id: z.string(), ownId: z.string().optional(), task: z.string(), atMs: TimeMs }

/** What a running task reports, with `progress=true`. */
export const TaskProgressDetails = z.object({
  type: z.literal('progress'),
  ...EVENT_FIELDS,
  progress: z.unknown(),
})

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
    ...EVENT_FIELDS,
    failure: QueueFailureDetails.optional().describe('The attempt that has caused `retrying` or `failed`.'),
    result: z.unknown().optional().describe('For `succeeded`, with `results=true`.'),
    resultBytes: Count.optional().describe('Replaces a `result` of more than 256 KiB.'),
  }),
  z
    .object({ type: z.literal('missed') })
    .describe('Changes may be lost here, because the reader was too slow or the leader has changed.'),
])
export type QueueEventDetails = z.infer<typeof QueueEventDetails>
