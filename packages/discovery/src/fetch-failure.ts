import { types } from 'node:util'
import { codeOf, messageOf } from '@conclave/core'

export const UNREACHABLE_CODES: ReadonlySet<string | undefined> = new Set([
  'UND_ERR_CONNECT_TIMEOUT',
  'ETIMEDOUT',
  'EHOSTUNREACH',
  'ENETUNREACH',
])

/** Whether no byte was sent, because there was no connection. `fetch` reports the reason as the cause. */
export function isFailureToConnect(error: unknown): boolean {
  const cause = types.isNativeError(error) ? error.cause : undefined
  if (!types.isNativeError(cause)) return false
  return errorsOf(cause).every(each => {
    const { syscall, code } = each as NodeJS.ErrnoException
    return syscall === 'connect' || syscall === 'getaddrinfo' || code === 'UND_ERR_CONNECT_TIMEOUT'
  })
}

/** Whether nothing has answered the attempt to connect. A refusal is different, because a draining server still finishes its requests. */
export function isUnreachable(error: unknown): boolean {
  return isFailureToConnect(error) && UNREACHABLE_CODES.has(codeOf(causeOf(error)))
}

/** The Fetch standard blocks the ports of some other protocols, such as 6000. This error has no code. */
export function isBlockedPort(error: unknown): boolean {
  return messageOf(causeOf(error)) === 'bad port'
}

/** Whether the instance has sent bytes that are not HTTP/1.1. */
export function isMalformedResponse(error: unknown): boolean {
  const cause = causeOf(error) as Error | undefined
  return cause?.name === 'HTTPParserError' || codeOf(cause)?.startsWith('HPE_') === true
}

/** `fetch` and `node:http` have different codes for it. */
export function isHeaderOverflow(error: unknown): boolean {
  const code = codeOf(causeOf(error))
  return code === 'UND_ERR_HEADERS_OVERFLOW' || code === 'HPE_HEADER_OVERFLOW'
}

/** Returns why `fetch` failed. The error's own message omits the cause. */
export function reasonOf(error: unknown): string {
  if (isBlockedPort(error)) return 'the Fetch standard blocks this port ("bad port"), so choose another'
  return messageOf(causeOf(error)) || messageOf(error)
}

/** Adds the cause, because a network error's own message is often empty, or only says "fetch failed". */
export function messageWithCause(error: unknown): string {
  const [message, reason] = [messageOf(error), reasonOf(error)]
  if (message === '') return reason
  return message.includes(reason) ? message : `${message}: ${reason}`
}

export function causeOf(error: unknown): unknown {
  return errorsOf(types.isNativeError(error) && error.cause !== undefined ? error.cause : error)[0]
}

/** Several errors mean that several addresses of the host were tried. Under Jest, they belong to another realm. */
function errorsOf(cause: unknown): readonly unknown[] {
  return types.isNativeError(cause) && cause.name === 'AggregateError'
    ? (cause as AggregateError).errors
    : [cause]
}
