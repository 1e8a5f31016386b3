import { codeOf } from '@conclave/core'

/** Returns a handler for `catch` that turns the errors with these codes into `undefined`. */
export function ignoring(...codes: readonly string[]): (error: unknown) => undefined {
  return error => {
    if (!codes.includes(codeOf(error) ?? '')) throw error
    return undefined
  }
}
