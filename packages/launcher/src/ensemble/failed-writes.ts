// After a failed write, Apache's server rejoins its ensemble, and appends behind the torn record. Its next start reads the log only up
// to that record, and so loses writes that it has acknowledged. The process must therefore end at the failure, as in a power cut.

/** Java aborts in the thread that has failed, before any other thread can write to the log. */
export const ABORT_ON_FULL_DISK: readonly string[] = [
  '-XX:+IgnoreUnrecognizedVMOptions',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:AbortVMOnException=java.io.IOException',
  '-XX:AbortVMOnExceptionMessage=No space left on device',
  '-XX:+SuppressFatalErrorMessage',
  '-XX:-CreateCoredumpOnCrash',
]

/** Keeps the system's errors in English. */
export const UNTRANSLATED = { LANGUAGE: 'en' } as const

/** Whether these lines of the server's log report a failed write of another kind, such as an exceeded quota. @internal */
export function reportsFailedWrite(lines: string): boolean {
  return /Severe unrecoverable error, from thread : SyncThread/.test(lines)
}
