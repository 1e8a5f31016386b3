import { ConclaveError, definedOf, isCount, isRecord } from '@conclave/core'
import type { ScheduleTimes } from '@conclave/recipes'
import { hasJobOptions, type JobOptions, toStored, fromStored } from '../jobs/job-options.ts'
import { decodeRecord, encodeRecord, RecordFormat } from '../base/znodes/record-format.ts'
import { hasQueueTarget, type StoredKeys } from './queue-target.ts'
import { decodeValue, encodeValue } from '../base/tasks/value-encoding.ts'

/**
 * Returns the times of a cron expression. The package `conclave` has one: `cron`. `isStored` marks an expression that was
 * accepted earlier, and must go on.
 */
export type CronParser = ((
  expression: string,
  options: { readonly timeZone: string; readonly isStored?: boolean },
) => ScheduleTimes) & {
  /** Returns the URL of a module that exports this function as `cron`. Workers lead in a thread, which imports it. */
  readonly module?: () => URL
}

/** The content of a schedule's znode. */
export interface StoredSchedule {
  /** A cron expression. */
  readonly times: string
  /** The time zone of the expression, such as `Europe/Berlin`. */
  readonly timeZone: string
  /** Present if the declaration names no time zone, so that `timeZone` is that of the first machine that declared it. */
  readonly hasDefaultZone?: true | undefined
  /** The task that each run calls, `module#function` or only `function`. */
  readonly task: string
  readonly input: unknown
  /** The options of the job of each run, or of its task in the `queue`. */
  readonly options: JobOptions
  /** Present if each run is a task in this queue, instead of a job. */
  readonly queue?: string | undefined
  /** The keys of each task in the `queue`. */
  readonly keys?: StoredKeys | undefined
  /** How many missed runs to make up for. */
  readonly maxMissed: number
  readonly isPaused: boolean
  /**
   * Only runs after this time are due. This is the time of the latest run, or when the schedule was created, resumed or given other times.
   */
  readonly after: string
  /** The job of the newest run. */
  readonly lastJobId?: string | undefined
  /** The task of the newest run, if that run went into a queue. */
  readonly lastTaskId?: string | undefined
}

/** One of these replaces `input` in the newer format versions. */
interface EncodedInputs {
  readonly richInput?: string
  readonly queuedInput?: string
}

/** The znode of a schedule contains something that Conclave did not write. */
export class CorruptScheduleError extends ConclaveError {
  override readonly name = 'CorruptScheduleError'
  constructor(path: string) {
    super(`${path} does not hold a schedule: remove it`, { code: 'CORRUPT_SCHEDULE' })
  }
}

export function encodeSchedule(given: StoredSchedule): Buffer {
  const schedule = { ...given, options: toStored(given.options) }
  // Without `input`, a leader of format version 2 reports an error instead of submitting a wrong job.
  const { input, ...rest } = withLimitsApart(schedule)
  const { encoding } = schedule.options
  if (schedule.queue !== undefined) {
    const format = schedule.keys?.expiresInMs === undefined ? RecordFormat.queues : RecordFormat.deadlines
    return encodeRecord({ ...rest, queuedInput: encodeValue(input, 'input', encoding) }, format)
  }
  if (encoding !== 'rich') return encodeRecord(schedule)
  return encodeRecord({ ...rest, richInput: encodeValue(input, 'input', 'rich') }, RecordFormat.richValues)
}

/** The stored format has some of the `keys` beside the others. */
function withLimitsApart(
  schedule: StoredSchedule,
): StoredSchedule & Pick<StoredKeys, 'maxLosses' | 'retentionMs' | 'deadLetterMs'> {
  const { maxLosses, retentionMs, deadLetterMs, ...keys } = schedule.keys ?? {}
  return schedule.keys === undefined ? schedule : { ...schedule, keys, maxLosses, retentionMs, deadLetterMs }
}

/** Throws `CorruptScheduleError` and `NewerFormatError`. */
export function decodeSchedule(data: Uint8Array | null, path: string): StoredSchedule {
  const value = decodeRecord(data, path)
  if (!isSchedule(value)) throw new CorruptScheduleError(path)
  const { richInput, queuedInput, maxLosses, retentionMs, deadLetterMs, ...stored } = value as ReturnType<
    typeof withLimitsApart
  > &
    EncodedInputs
  const rest = { ...stored, options: fromStored(stored.options) }
  const limits = definedOf({ maxLosses, retentionMs, deadLetterMs })
  const schedule = rest.keys === undefined ? rest : { ...rest, keys: { ...rest.keys, ...limits } }
  const encoded = queuedInput ?? richInput
  try {
    return encoded === undefined ? schedule : { ...schedule, input: decodeValue(encoded) }
  } catch {
    throw new CorruptScheduleError(path)
  }
}

function isSchedule(value: unknown): value is StoredSchedule {
  if (!isRecord(value)) return false
  const { times, timeZone, task, options, maxMissed, isPaused, after } = value
  return (
    isRecord(options) &&
    hasJobOptions(options) &&
    hasQueueTarget(value) &&
    [times, timeZone, task, after].every(text => typeof text === 'string') &&
    isCount(maxMissed) &&
    typeof isPaused === 'boolean' &&
    !Number.isNaN(Date.parse(String(after)))
  )
}
