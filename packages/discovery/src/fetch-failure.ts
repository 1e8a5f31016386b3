import { messageOf } from '@conclave/core'

/** Whether no byte was sent, because there was no connection. `fetch` reports the reason as the cause. */
export function isFailureToConnect(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined
  if (!(cause instanceof Error)) return false
  // Several errors mean that several addresses of the host were tried.
  const errors: readonly unknown[] = cause instanceof AggregateError ? cause.errors : [cause]
  return errors.every(each => {
    const { syscall, code } = each as NodeJS.ErrnoException
    return syscall === 'connect' || syscall === 'getaddrinfo' || code === 'UND_ERR_CONNECT_TIMEOUT'
  })
}

/** Returns why `fetch` failed. The error's own message omits the cause. */
export function reasonOf(error: unknown): string {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error
  return messageOf(cause instanceof AggregateError ? cause.errors[0] : cause)
}
