import { ConclaveError, UsageError } from '@conclave/core'
import { isUnrecoverable, type TaskError } from './task-error.ts'
import { UnrecoverableError } from './unrecoverable-error.ts'

/** No event has arrived within the `timeoutMs` of `waitFor`. */
export class EventTimeoutError extends ConclaveError {
  override readonly name = 'EventTimeoutError'
  constructor(message: string) {
    super(message, { code: 'EVENT_TIMEOUT' })
  }
}

/** A run of a step took longer than the step's `timeoutMs`. */
export class StepTimeoutError extends ConclaveError {
  override readonly name = 'StepTimeoutError'
  constructor(message: string) {
    super(message, { code: 'STEP_TIMEOUT' })
  }
}

/** A task has used one name for two steps, children, sleeps or waits. It fails without a further attempt. */
export class DuplicateStepError extends ConclaveError {
  override readonly name = 'DuplicateStepError'
  constructor(message: string) {
    super(message, { code: 'DUPLICATE_STEP' })
  }
}

/** A name means something else in the task's code than in its journal. The task fails without a further attempt. */
export class JournalMismatchError extends ConclaveError {
  override readonly name = 'JournalMismatchError'
  constructor(message: string) {
    super(message, { code: 'JOURNAL_MISMATCH' })
  }
}

/** The journal of a task has no room for an entry or a value. The task fails without a further attempt. */
export class JournalLimitError extends ConclaveError {
  override readonly name = 'JournalLimitError'
  constructor(message: string) {
    super(message, { code: 'JOURNAL_LIMIT' })
  }
}

const CLASSES = new Map<string, new (message: string) => Error>(
  Object.entries({
    EventTimeoutError,
    StepTimeoutError,
    DuplicateStepError,
    JournalMismatchError,
    JournalLimitError,
    UsageError,
    TypeError,
    RangeError,
    SyntaxError,
    ReferenceError,
  }),
)

/** Describes an error of the cluster itself. Its stack would say nothing about the task. */
export function withoutStack({ name, message, code }: ConclaveError): TaskError {
  return { name, message, code }
}

/** Builds an error that can be thrown. The classes of a program are not known here, so their errors only keep the `name`. */
export function reviveError(described: TaskError): Error {
  const { name, message, stack, code, cause, errors, fields } = described
  const error =
    errors === undefined
      ? new (isUnrecoverable(described) ? UnrecoverableError : (CLASSES.get(name) ?? Error))(message)
      : new AggregateError(errors.map(reviveError), message)
  const define = (key: string, value: unknown, enumerable: boolean): void => {
    if (value !== undefined)
      Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true })
  }
  for (const [key, value] of Object.entries({ ...fields, ...(code !== undefined && { code }) }))
    define(key, value, true)
  define('name', name, false)
  define('stack', stack ?? `${name}: ${message}`, false)
  define('cause', cause && reviveError(cause), false)
  return error
}
