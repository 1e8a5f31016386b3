import { inspect, types } from 'node:util'
import type { Ending } from './outcome.ts'
import { extendsUnrecoverable } from './unrecoverable-error.ts'

/** What a task threw, as far as JSON can represent it. */
export interface TaskError {
  readonly name: string
  readonly message: string
  readonly stack?: string | undefined
  /** Such as `ECONNREFUSED`. */
  readonly code?: string | number | undefined
  readonly cause?: TaskError | undefined
  /** The parts of an `AggregateError`. */
  readonly errors?: readonly TaskError[] | undefined
  /**
   * All other properties, such as `status`. A value that JSON cannot represent appears as text. Credentials such as
   * `password` and `authorization` appear as `[hidden]`.
   */
  readonly fields?: Readonly<Record<string, unknown>> | undefined
  /** Set for a subclass of `UnrecoverableError` that has another `name`. */
  readonly isUnrecoverable?: true | undefined
}

/** The limit for each text of an error: enough for people, and little compared to a segment. */
const MAX_TEXT_CHARS = 8_192
/** The limit for a whole error. A character takes up to six bytes as JSON, and the error must fit into a segment. */
const MAX_ERROR_CHARS = 48_000
/** What each value costs besides its text. So the limit above also bounds the number of values. */
const VALUE_CHARS = 16
const MAX_CAUSES = 8
const MAX_FIELD_DEPTH = 4
const MAX_ITEMS = 50
const OMITTED = '[omitted]'
/** HTTP and database clients attach their whole configuration to errors. */
const CREDENTIAL = /authorization|cookie|passw|secret|credential|api[-_]?key|token$|^auth$/i
const STANDARD = new Set(['name', 'message', 'stack', 'cause'])

/** Describes whatever was thrown, within a bounded size. Never throws. */
export function describeThrown(thrown: unknown): TaskError {
  return new Description().ofError(thrown, 0)
}

/** Whether this describes an `UnrecoverableError`, or an instance of a subclass. */
export function isUnrecoverable(error: TaskError): boolean {
  return error.name === 'UnrecoverableError' || error.isUnrecoverable === true
}

/** Returns the end of an attempt that has failed with this error. */
export function failureOf(error: TaskError): Ending {
  // After a deadlock, the attempts of nested tasks would multiply.
  const isFinal = isUnrecoverable(error) || error.name === 'TaskDeadlockError'
  return {
    end: isFinal ? 'unrecoverable' : 'failed',
    json: JSON.stringify(error),
  }
}

/** Returns one line with the messages and codes of an error and its causes. @internal */
export function summaryOf({ name, message, code, cause, errors }: TaskError): string {
  const own = `${name}${message === '' ? '' : `: ${message}`}${code === undefined ? '' : ` (${code})`}`
  const reason = cause ?? errors?.[0]
  return reason === undefined ? own : `${own}, caused by ${summaryOf(reason)}`
}

class Description {
  #leftChars = MAX_ERROR_CHARS
  readonly #seen = new Set<unknown>()

  ofError(thrown: unknown, depth: number): TaskError {
    try {
      return this.#ofReadable(thrown, depth)
    } catch {
      return { name: 'Error', message: this.#text('the task threw a value that cannot be read') }
    }
  }

  #ofReadable(thrown: unknown, depth: number): TaskError {
    if (typeof thrown !== 'object' || thrown === null)
      return { name: 'Error', message: this.#text(String(thrown)) }
    this.#seen.add(thrown)
    const [name, message, stack, code, cause, errors] = [
      'name',
      'message',
      'stack',
      'code',
      'cause',
      'errors',
    ].map(key => read(thrown, key))
    const isNew = (part: unknown): boolean =>
      depth < MAX_CAUSES && this.#leftChars > 0 && !this.#seen.has(part)
    const hasCode = typeof code === 'string' || Number.isFinite(code)
    // Validation libraries keep plain data in `errors`. The parts of an `AggregateError` can be anything.
    const hasErrors =
      Array.isArray(errors) &&
      errors.length > 0 &&
      (thrown instanceof AggregateError || errors.every(isError))
    // The order is that of importance, because the later parts get the characters that are left.
    const error: { -readonly [Key in keyof TaskError]: TaskError[Key] } = {
      name: typeof name === 'string' ? this.#text(name) : 'Error',
      message: typeof message === 'string' ? this.#text(message) : '',
    }
    if (name !== 'UnrecoverableError' && extendsUnrecoverable(thrown)) error.isUnrecoverable = true
    if (hasCode) error.code = typeof code === 'string' ? this.#text(code) : (code as number)
    if (typeof stack === 'string') error.stack = this.#text(stack)
    if (cause !== undefined && isNew(cause)) error.cause = this.ofError(cause, depth + 1)
    if (hasErrors)
      error.errors = errors
        .slice(0, MAX_ITEMS)
        .flatMap(part => (isNew(part) ? [this.ofError(part, depth + 1)] : []))
    // `outcome` and `retryable` describe a request, and would mislead in the error that ends a task.
    const isOwn = isUnrecoverable(error) || name === 'TaskModuleError'
    const keys = Object.keys(thrown).filter(
      key =>
        !STANDARD.has(key) &&
        !(isOwn && (key === 'outcome' || key === 'retryable')) &&
        !(key === 'code' && hasCode) &&
        !(key === 'errors' && hasErrors),
    )
    if (keys.length > 0) error.fields = this.#ofFields(thrown, keys, 0)
    if (typeof message !== 'string')
      error.message = this.#text(JSON.stringify(error.fields) ?? textOf(thrown))
    return error
  }

  #ofFields(object: object, keys: readonly string[], depth: number): Record<string, unknown> {
    const entries: [string, unknown][] = []
    for (const key of keys.slice(0, MAX_ITEMS)) {
      if (this.#leftChars <= 0) break
      const name = this.#text(key)
      entries.push([name, CREDENTIAL.test(key) ? '[hidden]' : this.#ofProperty(object, key, depth)])
    }
    return Object.fromEntries(entries)
  }

  #ofItems(array: readonly unknown[], depth: number): unknown[] {
    const items: unknown[] = []
    while (items.length < Math.min(array.length, MAX_ITEMS) && this.#leftChars > 0)
      items.push(this.#ofProperty(array, String(items.length), depth))
    return items
  }

  /** One value that cannot be read, such as a revoked proxy, must not cost the rest of the error. */
  #ofProperty(object: object, key: string, depth: number): unknown {
    try {
      return this.#ofValue(read(object, key), depth)
    } catch {
      return OMITTED
    }
  }

  #ofValue(value: unknown, depth: number): unknown {
    this.#leftChars -= VALUE_CHARS
    if (value === undefined || value === null || typeof value === 'boolean' || Number.isFinite(value))
      return value
    if (this.#leftChars <= 0) return OMITTED
    if (typeof value === 'string') return this.#text(value)
    if (typeof value !== 'object') return this.#text(inspect(value))
    if (this.#seen.has(value) || depth >= MAX_FIELD_DEPTH) return OMITTED
    if (isError(value)) return this.ofError(value, MAX_CAUSES - 1)
    if (Array.isArray(value)) return this.#ofItems(value, depth + 1)
    const prototype: unknown = Object.getPrototypeOf(value)
    const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null
    return isPlain ? this.#ofFields(value, Object.keys(value), depth + 1) : this.#text(textOf(value))
  }

  #text(text: string): string {
    const max = Math.min(MAX_TEXT_CHARS, Math.max(this.#leftChars, 100))
    this.#leftChars -= Math.min(text.length, max) + VALUE_CHARS
    return text.length <= max ? text : `${text.slice(0, max)} ... (${text.length} characters)`
  }
}

/** Shows the content of built-in values, and only the class of others: a socket or a request can contain credentials. */
function textOf(value: object): string {
  const isData =
    types.isDate(value) || types.isRegExp(value) || types.isSet(value) || types.isTypedArray(value)
  return inspect(value, { depth: isData ? 0 : -1, customInspect: isData, breakLength: Infinity })
}

/** Also recognises the errors of another realm, such as Jest's sandbox. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value)
}

/** A getter may throw. */
function read(object: object, key: string): unknown {
  try {
    return (object as Record<string, unknown>)[key]
  } catch {
    return undefined
  }
}
