import { z } from 'zod'
import { JobOptions, NewJobOptions } from './jobs.ts'

export const ScheduleName = z.object({ name: z.string().describe('The name of the schedule.') })

const MaxMissed = z.int().min(0).describe('How many missed runs to make up for.')

const Keys = z.object({
  key: z.string().optional().describe('Groups tasks. Keys take turns.'),
  orderKey: z.string().optional().describe('The tasks of the queue with this key run one at a time.'),
  dedupKey: z.string().optional().describe('A run adds nothing while a task with this key has not ended.'),
  dedupMs: z.int().min(0).optional().describe('The `dedupKey` lasts at least this long after the add.'),
  debounceKey: z.string().optional().describe('The task replaces a waiting task with this key.'),
  maxLosses: z.int().min(0).optional().describe('How many deaths of its worker use no attempt of the task.'),
  deadLetterMs: z.int().min(0).optional().describe('How long the task stays as a dead letter.'),
  expiresInMs: z.int().min(1).optional().describe('No attempt begins later than this after the add.'),
})

const Queue = z
  .string()
  .optional()
  .describe('Each run adds a task to this queue, instead of submitting a job.')

/** A new schedule. */
export const NewSchedule = NewJobOptions.extend({
  times: z.string().describe('A cron expression, such as `0 3 * * *` for 3:00 every day.'),
  timeZone: z.string().optional().describe('Such as `Europe/Berlin`. Default: that of the gateway.'),
  task: z.string().describe('The name of the task: a handler, `function`, or `module#function`.'),
  input: z.unknown().optional().describe('The input of the task. Default `null`.'),
  maxMissed: MaxMissed.optional(),
  queue: Queue,
  ...Keys.shape,
})
  .describe('The options of jobs apply to the job of each run, or to its task. Keys need a `queue`.')
  .meta({ id: 'NewSchedule' })

/** A schedule. */
export const Schedule = z
  .object({
    name: z.string(),
    times: z.string(),
    timeZone: z.string(),
    task: z.string(),
    input: z.unknown(),
    options: JobOptions.describe('How the job or the task of each run runs.'),
    queue: Queue,
    keys: Keys.extend({
      retentionMs: z.int().min(0).optional().describe('How long the outcome of the task stays.'),
    }).optional(),
    maxMissed: MaxMissed,
    hasDefaultZone: z.literal(true).optional().describe('The declaration names no time zone.'),
    isPaused: z.boolean(),
    next: z.iso.datetime().optional().describe('When it runs next. Absent while it is paused.'),
    lastJobId: z.string().optional().describe('The job of the newest run.'),
    lastTaskId: z.string().optional().describe('The task of the newest run, if that run went into a queue.'),
  })
  .meta({ id: 'Schedule' })
export type Schedule = z.infer<typeof Schedule>

export const ScheduleQuery = z.object({
  prefix: z.string().optional().describe('What the names begin with. Default: all schedules.'),
  limit: z.coerce.number().int().min(1).optional().describe('How many schedules at most. Default: no limit.'),
})
