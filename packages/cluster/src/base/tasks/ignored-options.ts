import { checkOptions, unknownOptionError, warnOnce } from '@conclave/core'

type Names = Readonly<Record<string, true>>

/** Programs pass one object with these fields to all their calls. The context of a step has `attempt` beside its `signal`. */
const SHARED = ['signal', 'timeoutMs', 'attempt']

/** Throws like `checkOptions`, and warns of the fields that `checkOptions` lets pass. */
export function reviewOptions(call: string, options: object, known: Names): void {
  checkOptions(call, options, known)
  warnOfIgnored(call, options, known)
}

/** For options that earlier releases have ignored, and that therefore must not throw. */
export function warnOfIgnored(
  call: string,
  options: unknown,
  known: Names = { signal: true, timeoutMs: true },
): void {
  if (options === undefined || options === null) return
  if (typeof options !== 'object')
    return warnOnce(`${call} ignores its ${typeof options}; pass an object of options`)
  // A lease, a request or the context of a task stands for its `signal`.
  if ('signal' in options && ('fencingToken' in options || options.constructor?.name !== 'Object')) return
  for (const [name, value] of Object.entries(options))
    if (value !== undefined && known[name] !== true && !SHARED.includes(name))
      warnOnce(`an option is ignored: ${unknownOptionError(call, name, Object.keys(known)).message}`)
}
