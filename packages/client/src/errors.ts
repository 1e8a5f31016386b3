import { ClosedError, ConclaveError, type Outcome } from '@conclave/core'

/** Which request an error is about. */
export interface ErrorContext {
  readonly operation?: string | undefined
  readonly path?: string | undefined
  /** Default `not-applied`. */
  readonly outcome?: Outcome | undefined
  readonly cause?: unknown
}

/** What all errors of a class have in common. */
interface ErrorKind {
  readonly code: string
  /** What happened. The message puts operation and path before it. */
  readonly what: string
  readonly retryable?: boolean
}

/** The base of every error of a ZooKeeper request. */
export class ZooKeeperError extends ConclaveError {
  override readonly name: string = 'ZooKeeperError'
  /** The operation that failed, such as `getData`. */
  readonly operation: string | undefined
  /** The path as the caller wrote it. */
  readonly path: string | undefined

  constructor(kind: ErrorKind, context: ErrorContext = {}) {
    const subject = [context.operation, context.path].filter(part => part !== undefined).join(' ')
    super(subject === '' ? kind.what : `${subject}: ${kind.what}`, {
      code: kind.code,
      outcome: context.outcome ?? 'not-applied',
      retryable: kind.retryable ?? false,
      cause: context.cause,
    })
    this.operation = context.operation
    this.path = context.path
  }
}

/** The connection was lost before the reply, or no server could be reached. `outcome` is `unknown` if the request was sent. */
export class ConnectionLossError extends ZooKeeperError {
  override readonly name = 'ConnectionLossError'
  constructor(context?: ErrorContext, what: string = 'the connection to the server was lost') {
    super({ code: 'CONNECTION_LOSS', what, retryable: true }, context)
  }
}

/** The session of the request has expired, and its ephemeral znodes are gone. */
export class SessionExpiredError extends ZooKeeperError {
  override readonly name = 'SessionExpiredError'
  constructor(context?: ErrorContext) {
    super({ code: 'SESSION_EXPIRED', what: 'the session has expired' }, context)
  }
}

/**
 * Whether the same request may succeed later, without any change by the caller: no server could be reached, the server was
 * overloaded or out of disk space, or the session expired and the client makes a new one.
 */
export function isTransient(error: unknown): error is ZooKeeperError {
  return error instanceof SessionExpiredError || (error instanceof ZooKeeperError && error.retryable)
}

/** The client was closed before the reply. */
export class ClientClosedError extends ZooKeeperError {
  override readonly name = 'ClientClosedError'
  constructor(context?: ErrorContext) {
    super({ code: 'CLIENT_CLOSED', what: 'the client is closed' }, context)
  }
}

/** Returns the error of a call on a closed cluster connection. @internal */
export function closedClusterError(outcome?: Outcome, cluster?: string): ClosedError {
  return new ClosedError(
    `the connection to ${cluster === undefined ? 'the cluster' : `cluster ${cluster}`}`,
    outcome,
  )
}

/** The caller's signal has aborted the call. `cause` is its reason. `outcome` is `unknown` if a write was sent. */
export class AbortedError extends ZooKeeperError {
  override readonly name = 'AbortedError'
  constructor(context?: ErrorContext) {
    super({ code: 'ABORTED', what: 'aborted by the caller' }, context)
  }
}

/** The request is larger than the servers accept (`jute.maxbuffer`). The client did not send it. */
export class RequestTooLargeError extends ZooKeeperError {
  override readonly name = 'RequestTooLargeError'
  /** The size of the request, without its four-byte length. */
  readonly sizeBytes: number
  /** `ConnectOptions.maxFrameBytes`. */
  readonly maxBytes: number
  constructor(sizeBytes: number, maxBytes: number, context?: ErrorContext) {
    const what = `the request has ${sizeBytes} bytes, servers take ${maxBytes} (jute.maxbuffer)`
    super({ code: 'REQUEST_TOO_LARGE', what }, context)
    this.sizeBytes = sizeBytes
    this.maxBytes = maxBytes
  }
}

/** The client could not decode the reply, and closed the connection. It does not repeat the request. */
export class UnreadableReplyError extends ZooKeeperError {
  override readonly name = 'UnreadableReplyError'
  constructor(context?: ErrorContext) {
    super({ code: 'UNREADABLE_REPLY', what: 'the answer of the server cannot be read' }, context)
  }
}
