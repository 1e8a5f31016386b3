import { DURATION_BOUNDS_MS, QUEUE_WAIT_REASONS } from '@conclave/cluster'
import { z } from 'zod'
import { Absence } from './absence.ts'
import { milliseconds, whole } from './quantities.ts'

const Count = z.int().min(0)

export const QueueName = z.object({ name: z.string().describe('The name of the queue.') })

export const QueueNames = z
  .string()
  .optional()
  .describe('Names with slashes between them, such as `mail/sms`. Default: all queues.')

const RateLimit = z.object({ max: Count, durationMs: Count })

const SETTINGS = {
  isPaused: 'A paused queue accepts tasks, and hands out none.',
  concurrency: 'How many tasks of the queue may run at a time.',
  rateLimit: 'How many tasks of the queue may start in a period.',
  keyConcurrency: 'How many tasks with the same `key` may run at a time.',
  keyRateLimit: 'How many tasks with the same `key` may start in a period.',
  leaseMs:
    "How long an absent worker of a hub keeps the queue's running tasks, if the hub's lease is shorter.",
  maxBytes: 'The queue is full when its tasks, dead letters and remembered dedup keys have this size.',
  retentionMs: 'How long the outcome of a task can be read: 0, or at least a second.',
  deadLetterMs: 'How long a dead letter stays. With 0, a failure is an outcome like any other.',
  maxOutcomes: 'The queue keeps only this many outcomes, the newest.',
  maxDeadLetters: 'The queue keeps only this many dead letters, the newest.',
  keepDetails: 'Whether each outcome also keeps the input, and the worker and the logs of each attempt.',
  namesTakeTurns:
    'Whether tasks with different names or options take turns, instead of beginning in the order of their adds.',
  failureTask:
    'The task to add when a task fails for good. Its input has the `id`, `queue`, `task` and `error` of that task. `queue` defaults to this queue.',
}

const FAILURE_TASK = { task: z.string(), queue: z.string().optional() }

/** The settings of a queue. A limit that is absent does not apply. */
export const QueueSettingsDetails = z.object({
  isPaused: z.boolean().describe(SETTINGS.isPaused),
  concurrency: Count.optional().describe(SETTINGS.concurrency),
  rateLimit: RateLimit.optional().describe(SETTINGS.rateLimit),
  keyConcurrency: Count.optional().describe(SETTINGS.keyConcurrency),
  keyRateLimit: RateLimit.optional().describe(SETTINGS.keyRateLimit),
  leaseMs: Count.optional().describe(SETTINGS.leaseMs),
  maxBytes: Count.describe(SETTINGS.maxBytes),
  retentionMs: Count.describe(SETTINGS.retentionMs),
  deadLetterMs: Count.describe(SETTINGS.deadLetterMs),
  maxOutcomes: Count.optional().describe(SETTINGS.maxOutcomes),
  maxDeadLetters: Count.optional().describe(SETTINGS.maxDeadLetters),
  keepDetails: z.boolean().optional().describe(SETTINGS.keepDetails),
  namesTakeTurns: z.boolean().optional().describe(SETTINGS.namesTakeTurns),
  failureTask: z.object(FAILURE_TASK).optional().describe(SETTINGS.failureTask),
})

const NewRateLimit = z.strictObject({ max: whole(1), durationMs: milliseconds(1) })

export const SettingChanges = z
  .object({
    isPaused: z.boolean().nullish().describe(SETTINGS.isPaused),
    concurrency: whole(1).nullish().describe(SETTINGS.concurrency),
    rateLimit: NewRateLimit.nullish().describe(SETTINGS.rateLimit),
    keyConcurrency: whole(1).nullish().describe(SETTINGS.keyConcurrency),
    keyRateLimit: NewRateLimit.nullish().describe(SETTINGS.keyRateLimit),
    leaseMs: milliseconds(1).nullish().describe(SETTINGS.leaseMs),
    maxBytes: whole(1).nullish().describe(SETTINGS.maxBytes),
    retentionMs: milliseconds(0).nullish().describe(SETTINGS.retentionMs),
    deadLetterMs: milliseconds(0).nullish().describe(SETTINGS.deadLetterMs),
    maxOutcomes: whole(1).nullish().describe(SETTINGS.maxOutcomes),
    maxDeadLetters: whole(1).nullish().describe(SETTINGS.maxDeadLetters),
    keepDetails: z.boolean().nullish().describe(SETTINGS.keepDetails),
    namesTakeTurns: z.boolean().nullish().describe(SETTINGS.namesTakeTurns),
    failureTask: z.strictObject(FAILURE_TASK).nullish().describe(SETTINGS.failureTask),
  })
  .describe('A setting that is absent stays as it is. `null` restores the default.')
  .meta({ id: 'SettingChanges' })

const COUNTS = {
  waiting: Count.describe('Tasks that wait for a worker, a limit, or an earlier task with their `orderKey`.'),
  delayed: Count.describe('Tasks that wait for their time, or for the end of their backoff.'),
  running: Count.describe('Tasks that a worker has.'),
  parked: Count.describe('Tasks that wait for a child, a time or an event, and hold no slot.'),
  dead: Count.describe('Dead letters.'),
  added: Count.describe('This total and the next four count from the first task of the queue.'),
  succeeded: Count,
  failed: Count.describe('Tasks that have failed for good.'),
  expired: Count.optional().describe('Those of `failed` that have expired. Absent if there are none.'),
  cancelled: Count,
  retried: Count.describe('Failed attempts of tasks and steps that another attempt follows.'),
  oldestWaitingMs: Count.describe('How long the oldest waiting task has been due. 0 if none waits.'),
}

const Durations = z.object({
  counts: z
    .array(Count)
    .readonly()
    .describe(`Not cumulative. The buckets end at ${DURATION_BOUNDS_MS.join(', ')} ms and at infinity.`),
  sumMs: z.number(),
})

/** Why tasks cannot begin. */
export const Waits = z
  .array(
    z.object({
      reason: z.enum(QUEUE_WAIT_REASONS).describe('Later releases may add further reasons.'),
      message: z.string().describe('The reason in words. It quotes no key and no time.'),
      untilMs: z.number().optional().describe("When the wait ends, by the servers' clock, if that is known."),
      key: z.string().optional().describe('Set if only the tasks with this key wait.'),
      taskId: z.string().optional().describe('The earlier task that must end first.'),
      absence: Absence.optional().describe('The worker of the reason `absentWorker`.'),
    }),
  )
  .readonly()
  .optional()

/** A queue, as the API shows it. */
export const QueueDetails = z
  .object({
    name: z.string(),
    ...COUNTS,
    bytes: Count.describe('What counts towards `maxBytes`.'),
    stored: z
      .object({ tasks: Count, objects: Count, bytes: Count })
      .optional()
      .describe(
        'Its tasks in the store, if any. They count towards `bytes` only if the queue has its own `maxBytes`.',
      ),
    rememberedKeys: Count.optional().describe(
      'Dedup keys that have outlasted their tasks. They count towards `bytes`.',
    ),
    waitingForRoom: Count.optional().describe('The waiting tasks that are workflows, and wait for room.'),
    usableSlots: Count.optional().describe('Its running tasks, plus those that lack only a slot.'),
    demand: Count.optional().describe('The slots that an autoscaler should provide.'),
    waits: Waits.describe(
      'What holds its tasks back, besides busy slots and their own delays. It names up to ten keys for each reason.',
    ),
    settings: QueueSettingsDetails,
    tasks: z
      .array(
        z.object({
          task: z.string(),
          ...COUNTS,
          waitMs: Durations.describe('How long tasks were due before they ran, under the present leader.'),
          runMs: Durations.describe('How long attempts took, under the present leader.'),
          stalled: z.string().optional().describe('Why no node can run these tasks.'),
        }),
      )
      .readonly()
      .describe('The same figures for each task name.'),
  })
  .meta({ id: 'Queue' })
export type QueueDetails = z.infer<typeof QueueDetails>

/** The usable slots, or the demand. */
export const UsableSlots = z.object({
  total: Count.describe('The sum of `jobs` and `queues`.'),
  jobs: Count.optional().describe('For all jobs together. Absent if the request names queues.'),
  queues: z.record(z.string(), Count).describe('By the name of the queue.'),
  unknown: z
    .array(z.string())
    .optional()
    .describe('The requested queues that nobody has used. They count 0.'),
})

/** The answer to retrying or discarding all dead letters. */
export const SweptDeadLetters = z.object({ count: Count.describe('The number of dead letters.') })
export type SweptDeadLetters = z.infer<typeof SweptDeadLetters>
