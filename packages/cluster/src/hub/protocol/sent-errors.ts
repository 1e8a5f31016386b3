import { ConnectionLossError } from '@conclave/client'
import { ConclaveError, messageOf, NewerFormatError, TimeoutError, UsageError } from '@conclave/core'
import { CallFailedError, CallLostError, NoTaskNodeError } from '../../calls/call-errors.ts'
import { OverloadedError } from '../../base/tasks/overloaded-error.ts'
import { CorruptJobError } from '../../jobs/job-record.ts'
import { JobStateError } from '../../jobs/job.ts'
import { JobNotFoundError } from '../../jobs/result-reader.ts'
import { QueueFullError, StoreUnavailableError } from '../../queues/model/errors.ts'
import { CorruptScheduleError } from '../../schedules/schedule-record.ts'
import { ScheduleNotFoundError } from '../../schedules/schedules.ts'
import { JobInputError } from '../../base/tasks/job-input.ts'
import { reviveError } from '../../base/tasks/step-errors.ts'
import { describeThrown, type TaskError } from '../../base/tasks/task-error.ts'
import { ValueLostError } from '../../storage/values/value-client.ts'
import { ValueStorageError } from '../../storage/values/value-files.ts'
import { CorruptSegmentError } from '../../base/znodes/segment.ts'

/** An error on its way from a hub. */
export interface PackedError {
  readonly message: string
  /** With `name`, `code`, `outcome` and `retryable`. */
  readonly fields: Readonly<Record<string, unknown>>
  readonly cause?: TaskError | undefined
}

/** Programs test for these classes. Any other error arrives as a `ConclaveError` with its name and code. */
const CLASSES: Readonly<Record<string, { readonly prototype: ConclaveError }>> = {
  CallFailedError,
  CallLostError,
  ConnectionLossError,
  CorruptJobError,
  CorruptScheduleError,
  CorruptSegmentError,
  JobInputError,
  JobNotFoundError,
  JobStateError,
  NewerFormatError,
  NoTaskNodeError,
  OverloadedError,
  QueueFullError,
  ScheduleNotFoundError,
  StoreUnavailableError,
  TimeoutError,
  UsageError,
  ValueLostError,
  ValueStorageError,
}

export function packError(error: unknown): PackedError {
  if (!(error instanceof ConclaveError)) {
    const fields = { code: 'HUB_FAILED', outcome: 'unknown' }
    return { message: `the hub has failed: ${messageOf(error)}`, fields }
  }
  const fields = JSON.stringify(error, (_name, value: unknown) =>
    typeof value === 'bigint' ? undefined : value,
  )
  const cause = error.cause === undefined ? undefined : describeThrown(error.cause)
  return { message: error.message, fields: JSON.parse(fields) as PackedError['fields'], cause }
}

export function unpackError({ message, fields, cause }: PackedError): ConclaveError {
  const error = Object.assign(
    new ConclaveError(message, { code: 'HUB_FAILED', cause: cause && reviveError(cause) }),
    fields,
  )
  if (Object.hasOwn(CLASSES, error.name)) Object.setPrototypeOf(error, CLASSES[error.name]!.prototype)
  return error
}
