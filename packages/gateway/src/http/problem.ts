import { CallFailedError, PartlyAddedError } from '@conclave/cluster'
import { ConclaveError, messageOf, UsageError } from '@conclave/core'
import { z } from 'zod'
import { AddedTask } from '../contract/queued-tasks.ts'
import { ErrorDetails } from '../contract/task-error.ts'

/** The body of every failed request (RFC 9457). */
export const Problem = z
  .object({
    status: z.int().describe('The HTTP status.'),
    title: z.string().describe('What the status means.'),
    detail: z.string().describe('What happened, and what to do.'),
    code: z.string().optional().describe('The code of the error, as docs/errors.md lists it.'),
    outcome: z
      .enum(['not-applied', 'unknown'])
      .optional()
      .describe('Whether a write may have been applied although the request failed.'),
    taskError: ErrorDetails.optional().describe('What the task of a failed call threw.'),
    added: z.array(AddedTask).optional().describe('The first tasks of a bulk add, which are durable.'),
  })
  .meta({ id: 'Problem' })
export type Problem = z.infer<typeof Problem>

const TITLES: Readonly<Record<number, string>> = {
  400: 'The request is wrong',
  401: 'A token is missing',
  403: 'This is not allowed',
  404: 'There is no such thing',
  409: 'Somebody else has changed this',
  413: 'The request is too large',
  422: 'The value is invalid',
  429: 'Too many requests',
  499: 'The client has gone',
  500: 'The gateway has failed',
  502: 'The task has failed',
  503: 'The servers or nodes cannot be reached',
  504: 'This took too long',
  507: 'Only some tasks were added',
}

/** A request that the gateway refuses. */
export class HttpError extends ConclaveError {
  override readonly name = 'HttpError'
  /** The HTTP status of the answer. */
  readonly status: number
  constructor(status: number, message: string) {
    super(message, { code: 'HTTP' })
    this.status = status
  }
}

/** The status for errors with these codes. Other errors mean that the gateway has failed. */
const STATUSES: Readonly<Record<string, number>> = {
  USAGE: 400,
  JOB_INPUT: 400,
  INVALID_INPUT: 400,
  VALUE_ENCODING: 400,
  BAD_ARGUMENTS: 400,
  INVALID_ACL: 400,
  NO_AUTH: 403,
  FORBIDDEN: 403,
  NO_NODE: 404,
  JOB_NOT_FOUND: 404,
  SCHEDULE_NOT_FOUND: 404,
  TASK_NOT_FOUND: 404,
  JOB_STATE: 409,
  RESTART_FAILED: 409,
  NEWER_FORMAT: 409,
  BAD_VERSION: 409,
  NODE_EXISTS: 409,
  NOT_EMPTY: 409,
  NO_CHILDREN_FOR_EPHEMERALS: 409,
  QUOTA_EXCEEDED: 409,
  REQUEST_TOO_LARGE: 413,
  TEXT_TOO_LARGE: 413,
  CONFIG_INVALID: 422,
  THROTTLED: 429,
  OVERLOADED: 429,
  QUEUE_FULL: 429,
  ABORTED: 499,
  CALL_FAILED: 502,
  CALL_LOST: 502,
  NO_TASK_NODE: 503,
  TIMEOUT: 504,
  CONNECTION_LOSS: 503,
  SESSION_EXPIRED: 503,
  CLIENT_CLOSED: 503,
  CLOSED: 503,
  NO_QUEUE_LEADER: 503,
  STORE_UNAVAILABLE: 503,
  ADD_UNKNOWN: 503,
  ANSWER_LOST: 503,
  HUB_UNREACHABLE: 503,
  HUB_BUSY: 503,
  // Many clients repeat a request after 429 or 503, which would add the first tasks twice.
  PARTLY_ADDED: 507,
}

/** Describes an error for the client of the API. */
export function problemOf(error: unknown): Problem {
  const status = statusOf(error)
  const title = TITLES[status] ?? 'The request has failed'
  const detail = messageOf(error)
  if (!(error instanceof ConclaveError) || error instanceof HttpError) return { status, title, detail }
  const problem = { status, title, detail, code: error.code, outcome: error.outcome }
  if (error instanceof PartlyAddedError)
    return { ...problem, added: error.added.map(({ id, isDuplicate }) => ({ id, isDuplicate })) }
  return error instanceof CallFailedError ? { ...problem, taskError: error.error } : problem
}

function statusOf(error: unknown): number {
  if (error instanceof HttpError) return error.status
  if (error instanceof UsageError) return 400
  return error instanceof ConclaveError ? (STATUSES[error.code] ?? 500) : 500
}
