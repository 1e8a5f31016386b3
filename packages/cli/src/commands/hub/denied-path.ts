import { codeOf, isRecord, UsageError } from '@conclave/core'

/** Gives a remedy to the error of a file that this user may not write, as on a volume that root owns. */
export function explainDeniedPath(error: unknown): unknown {
  if (error instanceof UsageError) return error
  for (let each = error; isRecord(each); each = each['cause']) {
    const { path } = each
    if (codeOf(each) !== 'EACCES' || typeof path !== 'string') continue
    const user = process.getuid === undefined ? 'this user' : `user ${process.getuid()}`
    return new UsageError(
      `${user} may not write to ${path}: make that user the owner of its folder or volume`,
      error,
    )
  }
  return error
}
