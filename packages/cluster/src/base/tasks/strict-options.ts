import { optionsError, unknownOptionError, UsageError } from '@conclave/core'

type Names = Readonly<Record<string, true>>

const WAIT_OPTIONS: Names = { signal: true, timeoutMs: true }

/** Programs pass one object with these fields to all their calls. The context of a step has `attempt` beside its `signal`. */
const SHARED = ['signal', 'timeoutMs', 'attempt']

/** Throws like `checkOptions`, and also for the unknown fields that `checkOptions` lets pass. */
export function checkStrictly(call: string, options: object, known: Names): void {
  const error = optionsError(call, options, known) ?? unknownFieldError(call, options, known)
  if (error !== undefined) throw error
}

/** Returns the error for options that have more than `signal` and `timeoutMs`. */
export function waitOptionsError(call: string, options: unknown): UsageError | undefined {
  if (options === undefined || options === null) return undefined
  if (typeof options !== 'object') return new UsageError(`the options of ${call} must be an object`)
  return unknownFieldError(call, options, WAIT_OPTIONS)
}

/** A lease, a request or the context of a task stands for its `signal`, so its other fields are no options. */
export function standsForSignal(options: unknown): boolean {
  if (typeof options !== 'object' || options === null || !('signal' in options)) return false
  return 'fencingToken' in options || options.constructor?.name !== 'Object'
}

function unknownFieldError(call: string, options: object, known: Names): UsageError | undefined {
  if (standsForSignal(options)) return undefined
  const [name] =
    Object.entries(options).find(
      ([key, value]) => value !== undefined && known[key] !== true && !SHARED.includes(key),
    ) ?? []
  return name === undefined ? undefined : unknownOptionError(call, name, Object.keys(known))
}
