import { z } from 'zod'
import { milliseconds, optional, time, whole } from './quantities.ts'
import { LeaderQuery } from './queued-tasks.ts'
import { TaskFilterQuery } from './task-search.ts'

const Input = z
  .unknown()
  .optional()
  .describe('The new input, which may be `null`. Default: the present input.')
const DRY_RUN = 'Only counts the tasks that the action would touch. Default false.'

/** New values for a task that does not run. */
export const ChangedFields = z.strictObject({
  delayMs: optional(milliseconds(0)).describe('How long the task waits from now on.'),
  at: optional(time()).describe(
    'The task does not start before this time. It is an ISO 8601 time with a zone, or milliseconds since 1970.',
  ),
  priority: optional(whole()).describe('Tasks with a higher priority start first.'),
  input: Input,
})
export type ChangedFields = z.infer<typeof ChangedFields>

/** How a dead letter runs again. */
export const TaskRetry = z.strictObject({
  input: Input,
  fromStep: optional(z.string()).describe(
    'This step runs again, and so does all that began after it. Default: what has failed.',
  ),
})
export type TaskRetry = z.infer<typeof TaskRetry>

/** An action on all tasks of a queue that match a filter. */
export const BulkAction = z.strictObject({
  filter: z.strictObject(TaskFilterQuery.shape).describe('`{}` matches all tasks.'),
  dryRun: optional(z.boolean()).describe(DRY_RUN),
})

/** A `BulkAction` that makes tasks due. */
export const SpreadAction = BulkAction.extend({
  spreadMs: optional(milliseconds(0)).describe(
    'The tasks become due evenly over this time. Default: at once.',
  ),
})
/** The body of an action on many tasks. */
export type BulkAction = z.infer<typeof SpreadAction>

export const EndedWaits = z.strictObject({
  key: optional(z.string()).describe('Ends only the waits of this key. Default: all waits.'),
})

export const DryRunQuery = LeaderQuery.extend({ dryRun: z.stringbool().default(false).describe(DRY_RUN) })

/** The answer to an action on many tasks. */
export const BulkResult = z.object({
  count: z.int().min(0).describe('How many tasks the action has touched, or would touch.'),
})
export type BulkResult = z.infer<typeof BulkResult>
