import { z } from 'zod'
import { milliseconds, optional, whole } from './quantities.ts'
import { ERROR_PARTS } from './task-error.ts'
import { CodeVersion, JobAbsence, JobPhase, Stalled } from './view.ts'

const Count = z.int().min(0)

const DistributionName = z
  .enum(['static', 'fixed-leader', 'elected'])
  .describe(
    'How the tasks find their workers. Only `elected`, the default, survives the death of a worker and of the leader.',
  )

export const JobId = z.object({ id: z.string().describe('The id of the job.') })

const Positive = optional(whole(1))
const Duration = optional(milliseconds(1))

/** How the tasks of a new job run. Numbers may be text, because the options of a submission are in the query. */
export const NewJobOptions = z.object({
  attempts: Positive.describe('How often a task is tried. Default 3.'),
  backoffMs: Duration.describe(
    'The longest wait of a task before its second attempt; it doubles each time. Default: none.',
  ),
  jitter: z
    .union([z.boolean(), z.stringbool()])
    .optional()
    .describe('With `false`, the waits of `backoffMs` are exact. Default `true`.'),
  maxBackoffMs: Duration.describe(
    'The limit for the waits of `backoffMs`. Default one hour, or `backoffMs` if that is longer.',
  ),
  timeoutMs: Duration.describe('How long each attempt may take. Default: no limit.'),
  deadlineMs: Duration.describe('After this time, all tasks without a result fail. Default: never.'),
  delayMs: optional(milliseconds(0)).describe('How long the job waits before its first task. Default 0.'),
  priority: optional(whole()).describe('Jobs with a higher priority run first. Default 0.'),
  concurrency: Positive.describe('How many tasks run at a time in the cluster. Default: no limit.'),
  rateMax: Positive.describe('How many tasks start in each `rateDurationMs`. Default: no limit.'),
  rateDurationMs: milliseconds(1).default(1_000).describe('The period of `rateMax`.'),
  needs: z
    .string()
    .optional()
    .describe('The labels that a worker must have, separated by commas. Default: none.'),
  retentionMs: optional(milliseconds(0)).describe('How long the finished job is kept. Default one hour.'),
  distribution: DistributionName.optional(),
})
export type NewJobOptions = z.infer<typeof NewJobOptions>

/** The query of a submission. */
export const Submission = NewJobOptions.extend({
  task: z.string().describe('The name of the task: a handler, `function`, or `module#function`.'),
  jobId: z
    .string()
    .optional()
    .describe(
      'The id of the job, and its idempotency key: if the job exists, it is returned. Default: a random id.',
    ),
})

/** How the tasks of a job run, with the defaults. */
export const JobOptions = z.object({
  attempts: Count,
  backoff: z
    .object({ delayMs: Count, maxDelayMs: Count.optional(), jitter: z.boolean().optional() })
    .optional(),
  retentionMs: z.number().describe('How long the finished job is kept.'),
  timeoutMs: z.number().optional(),
  deadlineMs: Count.optional(),
  delayMs: Count.optional(),
  priority: z.int().optional(),
  concurrency: Count.optional(),
  rateLimit: z.object({ max: Count, durationMs: Count }).optional(),
  needs: z.array(z.string()).readonly().optional(),
  distribution: DistributionName.optional(),
  encoding: z.enum(['json', 'rich']).optional().describe('The API shows `rich` values converted to JSON.'),
})

/** A job, as the API shows it. */
export const JobDetails = z
  .object({
    id: z.string(),
    task: z.string(),
    state: z
      .enum(['uploading', 'submitted', 'paused', 'cancelling', 'finished', 'cancelled', 'failed', 'removing'])
      .describe('`submitted` jobs are running or queued.'),
    phase: JobPhase.optional(),
    taskCount: Count,
    inputBytes: Count,
    ...JobOptions.shape,
    submittedAtMs: z.number().describe('By the clock of the submitter, in milliseconds since the epoch.'),
    end: z
      .object({ succeeded: Count, failed: Count, finishedAtMs: z.number(), resultBytes: Count })
      .optional()
      .describe('Present once the job is over.'),
    reason: z.string().optional().describe('Why the leader has abandoned the job.'),
    stalled: Stalled,
    absence: JobAbsence,
    retriedFrom: Count.optional().describe('Failures before this result segment do not count any more.'),
    leader: z.string().optional().describe('The only node that may lead a job with a fixed leader.'),
    parentId: z.string().optional().describe('The queued task that has started the job with `map`.'),
    handlerQueue: z.string().optional().describe('The only queue whose handlers run this job of a `map`.'),
  })
  .meta({ id: 'Job' })
export type JobDetails = z.infer<typeof JobDetails>

const TaskPlace = { index: Count, attempt: Count, workerId: z.string(), atMs: z.number() }

/** An event of a running task. */
export const EventDetails = z
  .discriminatedUnion('type', [
    z.object({ type: z.enum(['log', 'stdout', 'stderr']), text: z.string(), ...TaskPlace }),
    z.object({ type: z.literal('progress'), value: z.unknown(), ...TaskPlace }),
    z.object({ type: z.literal('dropped'), count: Count, workerId: z.string() }),
  ])
  .meta({ id: 'TaskEvent' })
export type EventDetails = z.infer<typeof EventDetails>

/** How a task ended. */
export const OutcomeDetails = z
  .discriminatedUnion('status', [
    z.object({
      status: z.literal('succeeded'),
      index: Count,
      value: z.unknown(),
      attempt: Count,
      workerId: z.string(),
      codeVersion: CodeVersion,
    }),
    z.object({
      status: z.literal('failed'),
      index: Count,
      error: z.object(ERROR_PARTS).loose(),
      attempt: Count,
      workerId: z.string(),
      codeVersion: CodeVersion,
    }),
    z.object({ status: z.literal('cancelled'), index: Count }),
  ])
  .meta({ id: 'TaskOutcome' })
export type OutcomeDetails = z.infer<typeof OutcomeDetails>

/** The failed tasks of a job, by the kind of their error. */
export const JobFailures = z
  .object({
    kinds: z.array(
      z.object({
        ...ERROR_PARTS,
        index: Count.describe('The task that failed in this way first.'),
        count: Count,
      }),
    ),
    indexes: z.array(Count).describe('The first 1,000 tasks that failed.'),
    isComplete: z.boolean().describe('`false` if the job has so many results that only the first were read.'),
  })
  .meta({ id: 'JobFailures' })
export type JobFailures = z.infer<typeof JobFailures>
