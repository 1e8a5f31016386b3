import { UsageError } from './errors.ts'
import { similarName } from './similar-name.ts'

/** The names of all options of a type. The compiler notices a missing one. @internal */
export type OptionNames<Options> = { readonly [Name in keyof Options]-?: true }

type Names = Readonly<Record<string, true>>

/** Programs pass one object with these options to all their calls. */
const SHARED: ReadonlySet<string> = new Set(['signal', 'timeoutMs'])

/** Some of these resemble options. */
const CONTEXT_FIELDS: ReadonlySet<string> = new Set(
  `jobId index attempt workerId fencingToken leaderToken task queue taskId restarts maxAttempts addedAtMs ownId key orderKey
  dedupKey debounceKey progress log isLastAttempt step spawn map sleep restart waitFor toJSON`.split(/\s+/),
)

/** What other libraries call some options. */
const FOREIGN_NAMES: ReadonlyMap<string, string> = new Map([
  ['abortSignal', 'signal'],
  ['acls', 'acl'],
  ['createMode', 'mode'],
  ['ephemeral', 'mode'],
  ['flags', 'mode'],
  ['sequence', 'mode'],
  ['sequential', 'mode'],
  ['watcher', 'watch'],
])

const UNITS: ReadonlySet<string> = new Set(['in', 'ms', 'millis', 's', 'sec', 'secs', 'seconds'])

/** Throws the error of `optionsError`. @internal */
export function checkOptions(call: string, options: object, known: Names): void {
  const error = optionsError(call, options, known)
  if (error !== undefined) throw error
}

/**
 * Returns the error for an unknown option of `call`. TypeScript lets a program pass an object with further fields, such
 * as the context of a task for its `signal`. So an unknown field counts as a mistake only if it resembles an option
 * that is not set, or if the object has no known option.
 *
 * @internal
 */
export function optionsError(call: string, options: object, known: Names): UsageError | undefined {
  if (typeof options !== 'object' || options === null) {
    return new UsageError(`the options of ${call} must be an object`)
  }
  const { signal } = options as { readonly signal?: Partial<AbortSignal> | null }
  if (
    known['signal'] === true &&
    (signal ?? undefined) !== undefined &&
    typeof signal!.addEventListener !== 'function'
  )
    return new UsageError(`the signal of ${call} must be an AbortSignal, such as controller.signal`)
  for (const name in options) {
    if (known[name] === true || SHARED.has(name) || Reflect.get(options, name) === undefined) continue
    if (isTaskContext(options) && CONTEXT_FIELDS.has(name)) continue
    const unset = Object.keys(known).filter(option => !(option in options))
    if (unset.length === Object.keys(known).length || meantOption(name, unset) !== undefined) {
      return unknownOptionError(call, name, Object.keys(known))
    }
  }
  return undefined
}

function isTaskContext(options: object): boolean {
  return 'isLastAttempt' in options
}

/** Returns an error that names the option that was probably meant, or else all options. @internal */
export function unknownOptionError(call: string, name: string, known: readonly string[]): UsageError {
  const meant = meantOption(name, known)
  const all = known.length === 0 ? 'it takes none' : `it takes ${known.join(', ')}`
  return new UsageError(`${call} has no option '${name}'; ${meant === undefined ? all : `use '${meant}'`}`)
}

/** People misspell a name, or leave out some of its words: `timeout` for `timeoutMs`, `version` for `expectedVersion`. */
function meantOption(name: string, known: readonly string[]): string | undefined {
  const words = wordsOf(name)
  const hasAllWords = (option: string): boolean => words.every(word => wordsOf(option).includes(word))
  return (
    known.find(option => option === FOREIGN_NAMES.get(name)) ??
    similarName(name, known) ??
    (words.length === 0 ? undefined : known.find(hasAllWords))
  )
}

function wordsOf(name: string): string[] {
  return name
    .split(/[_-]|(?=[A-Z])/)
    .map(word => word.toLowerCase())
    .filter(word => word !== '' && !UNITS.has(word))
}
