import { isRecord, UsageError } from '@conclave/core'
import type { JobOptions, Optional } from '../jobs/job-options.ts'
import {
  checkQueueName,
  checkTaskOptions,
  kindOf,
  type ExpiryOptions,
  type QueuedTaskOptions,
} from '../base/tasks/queue-options.ts'

const KEY_NAMES = ['orderKey', 'key', 'dedupKey', 'dedupMs', 'debounceKey', 'maxLosses'] as const
const ONLY_FOR_JOBS = ['deadlineMs', 'distribution'] as const
const QUEUE_SETTINGS = ['concurrency', 'rateLimit'] as const

/** The options of a task in a queue that a job does not have. */
export type ScheduleKeys = Pick<QueuedTaskOptions, (typeof KEY_NAMES)[number] | 'deadLetterMs'> &
  Pick<ExpiryOptions, 'expiresInMs'>

/** With a queue, `retentionMs` belongs to the task. It has no default there, so it stays out of the options of jobs. */
export type StoredKeys = ScheduleKeys & Pick<QueuedTaskOptions, 'retentionMs'>

/** Where the runs of a schedule go. Both fields are absent if each run is a job. */
interface QueueTarget {
  readonly queue?: string | undefined
  readonly keys?: StoredKeys | undefined
}

/** Separates the queue and its keys from the options that jobs have too. Throws `UsageError` for options that do not go together. */
export function splitTarget(
  task: string,
  given: Optional<JobOptions> & ScheduleKeys & Pick<QueueTarget, 'queue'>,
): QueueTarget & { readonly options: Optional<JobOptions> } {
  const {
    queue,
    orderKey,
    key,
    dedupKey,
    dedupMs,
    debounceKey,
    maxLosses,
    deadLetterMs,
    expiresInMs,
    ...options
  } = given
  const firstOf = (names: readonly (keyof typeof given)[]): string | undefined =>
    names.find(name => given[name] !== undefined)
  const [keyName, jobOption, setting] = [KEY_NAMES, ONLY_FOR_JOBS, QUEUE_SETTINGS].map(firstOf)
  if (queue === undefined) {
    if (maxLosses !== undefined)
      throw new UsageError('maxLosses needs a queue; in a job, each loss uses an attempt')
    if (deadLetterMs !== undefined)
      throw new UsageError('deadLetterMs needs a queue; a job has no dead letters')
    if (expiresInMs !== undefined) throw new UsageError('expiresInMs needs a queue; a job has deadlineMs')
    if (keyName !== undefined) throw new UsageError(`${keyName} needs a queue; a job has no keys`)
    return { options }
  }
  checkQueueName(queue)
  if (jobOption !== undefined)
    throw new UsageError(`${jobOption} is an option of jobs, so it excludes a queue`)
  if (setting !== undefined)
    throw new UsageError(`${setting} holds for the whole queue; configure the queue '${queue}' with it`)
  const { retentionMs, ...shared } = options
  const keys = {
    orderKey,
    key,
    dedupKey,
    dedupMs,
    debounceKey,
    maxLosses,
    retentionMs,
    deadLetterMs,
    expiresInMs,
  }
  checkTaskOptions('schedule', { ...options, ...keys })
  kindOf(queue, task, options)
  return {
    queue,
    keys: (keyName ?? retentionMs ?? deadLetterMs ?? expiresInMs) === undefined ? undefined : keys,
    options: shared,
  }
}

/** Whether a stored schedule has no queue, or a queue with valid keys. */
export function hasQueueTarget({
  queue,
  keys = {},
  maxLosses,
  retentionMs,
  deadLetterMs,
}: Readonly<Record<string, unknown>>): boolean {
  if (queue === undefined) return true
  if (!isRecord(keys)) return false
  try {
    checkQueueName(queue as string)
    checkTaskOptions('schedule', { ...keys, maxLosses, retentionMs, deadLetterMs } as StoredKeys)
    return true
  } catch {
    return false
  }
}
