import { types } from 'node:util'
import { ConclaveError } from '@conclave/core'
import { fromTagged, toTagged } from './rich-values.ts'

/**
 * How the inputs and results of tasks travel. `json` carries what JSON can represent. `rich` also carries bytes, dates,
 * maps, sets, big integers, `undefined`, `NaN` and infinities. Both refuse a value that would arrive changed.
 */
export type ValueEncoding = 'json' | 'rich'

export function isValueEncoding(value: unknown): value is ValueEncoding {
  return value === 'json' || value === 'rich'
}

/** No JSON text begins like this. So a process that knows only JSON fails, and never reads a tagged value as data. */
const RICH_PREFIX = 'rich:'

/** A part of an input or a result cannot travel. */
export class ValueEncodingError extends ConclaveError {
  override readonly name = 'ValueEncodingError'
  /** Where the part is, such as `result.rows[3].seen`. */
  readonly field: string
  constructor(field: string, problem: string) {
    super(`${field} ${problem}`, { code: 'VALUE_ENCODING' })
    this.field = field
  }
}

/**
 * Returns one line of text. `name` begins the field in a `ValueEncodingError`. In JSON, a value that is `undefined` as a
 * whole becomes `null`.
 */
export function encodeValue(value: unknown, name: string, encoding: ValueEncoding = 'json'): string {
  if (encoding === 'rich') return RICH_PREFIX + new ValueWriter(name, true).write(value)
  if (value === undefined) return 'null'
  return isPlainJson(value, 0) ? JSON.stringify(value) : new ValueWriter(name, false).write(value)
}

/** Reads a text of either encoding. */
export function decodeValue(text: string): unknown {
  return encodingOf(text) === 'json'
    ? JSON.parse(text)
    : fromTagged(JSON.parse(text.slice(RICH_PREFIX.length)))
}

/** A task's result travels in the encoding of its input. */
export function encodingOf(text: string): ValueEncoding {
  return text.startsWith(RICH_PREFIX) ? 'rich' : 'json'
}

/** The quick check cannot recognize a cycle, so it gives up at this depth. */
const MAX_QUICK_DEPTH = 32

/** A quick check that keeps no path. `true` proves that `JSON.stringify` writes what `ValueWriter` would write. */
function isPlainJson(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0)
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true
  if (typeof value !== 'object' || depth === MAX_QUICK_DEPTH) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Array.prototype) {
    for (const item of value as unknown[]) if (!isPlainJson(item, depth + 1)) return false
    return !hasNamedFields(value as unknown[])
  }
  if (prototype === Date.prototype) return !Number.isNaN((value as Date).getTime())
  if (prototype !== Object.prototype) return false
  for (const key in value) {
    const field = (value as Record<string, unknown>)[key]
    if (field !== undefined && !isPlainJson(field, depth + 1)) return false
  }
  return true
}

/** Whether this plain object has only fields that both encodings write as JSON does. */
function isFlatJson(value: object): boolean {
  for (const key in value) {
    const field = (value as Record<string, unknown>)[key]
    if ((typeof field === 'object' && field !== null) || !isPlainJson(field, 0)) return false
  }
  return true
}

function hasNamedFields(array: readonly unknown[]): boolean {
  // `Object.keys` would create a string for each index.
  return Object.values(array).length > array.length
}

/** Writes one value, and knows at each moment where in the value it is. */
class ValueWriter {
  readonly #name: string
  readonly #isRich: boolean
  readonly #path: (string | number)[] = []
  readonly #ancestors = new Set<object>()
  /** Caches `inheritedDataOf`, because a list often contains many instances of one class. */
  readonly #inherited = new Map<object, readonly string[]>()

  constructor(name: string, isRich: boolean) {
    this.#name = name
    this.#isRich = isRich
  }

  write(value: unknown): string {
    const isTagged = this.#isRich && toTagged(value) !== undefined
    if (isTagged || !hasToJson(value)) return this.#writeOwnForm(value)
    if (types.isDate(value) && Number.isNaN(value.getTime())) throw this.#refusal(value, 'an invalid Date')
    return this.#writeOwnForm(value.toJSON(String(this.#path.at(-1) ?? '')), value)
  }

  /** `origin` is the value whose `toJSON` has returned this form. */
  #writeOwnForm(value: unknown, origin: unknown = value): string {
    if (typeof value === 'string' || typeof value === 'boolean' || value === null)
      return JSON.stringify(value)
    if (Number.isFinite(value)) return Object.is(value, -0) ? '-0' : JSON.stringify(value)
    const tagged = this.#isRich ? toTagged(value) : undefined
    if (tagged === undefined && typeof value !== 'object') throw this.#refusal(value, describe(value))
    if (this.#ancestors.has(origin as object)) throw this.#error('is a circular reference')
    this.#ancestors.add(origin as object)
    const text =
      tagged === undefined ? this.#writeObject(value as object) : this.#writeItems(tagged.items(), tagged.tag)
    this.#ancestors.delete(origin as object)
    return text
  }

  #writeObject(value: object): string {
    if (Array.isArray(value)) {
      if (!hasNamedFields(value)) return this.#writeItems(value, this.#isRich ? 'Array' : undefined)
      throw this.#error('is a named field of an array, and would be lost', Object.keys(value).at(-1))
    }
    this.#checkFields(value)
    // The copy reads each getter once, and leaves out a `toJSON` that is not enumerable.
    const copy = { ...value }
    if (isFlatJson(copy)) return JSON.stringify(copy)
    const fields: string[] = []
    for (const [key, field] of Object.entries(copy)) {
      if (field === undefined && !this.#isRich) continue
      fields.push(`${JSON.stringify(key)}:${this.#writeAt(key, field)}`)
    }
    return `{${fields.join(',')}}`
  }

  #writeItems(items: readonly unknown[], tag: string | undefined): string {
    const texts = tag === undefined ? [] : [`"${tag}"`]
    for (let index = 0; index < items.length; index++) texts.push(this.#writeAt(index, items[index]))
    return `[${texts.join(',')}]`
  }

  #writeAt(key: string | number, value: unknown): string {
    this.#path.push(key)
    const text = this.write(value)
    this.#path.pop()
    return text
  }

  /** An instance of a class arrives as a plain object. So its own fields must be all of its data. */
  #checkFields(value: object): void {
    if (Object.prototype.toString.call(value) !== '[object Object]')
      throw this.#refusal(value, describe(value))
    const prototype = Object.getPrototypeOf(value) as object | null
    if (prototype === null || isRootPrototype(prototype)) return
    if (!this.#inherited.has(prototype)) this.#inherited.set(prototype, inheritedDataOf(prototype))
    const lost = this.#inherited.get(prototype)!.find(key => !Object.hasOwn(value, key))
    if (lost !== undefined)
      throw this.#error('is a getter or inherited, and would be lost; copy it into a plain object', lost)
    if (Object.keys(value).length === 0)
      throw this.#refusal(value, `${describe(value)} without public fields`)
  }

  #refusal(value: unknown, what: string): ValueEncodingError {
    const advice =
      toTagged(value) === undefined
        ? 'convert it to plain data'
        : "convert it, or use the option encoding: 'rich'"
    return this.#error(`is ${what}, which cannot travel as JSON; ${advice}`)
  }

  #error(problem: string, key?: string): ValueEncodingError {
    const path = key === undefined ? this.#path : [...this.#path, key]
    const steps = path.map(step =>
      /^[A-Za-z_$][\w$]*$/.test(String(step)) ? `.${step}` : `[${JSON.stringify(step)}]`,
    )
    return new ValueEncodingError(this.#name + steps.join(''), problem)
  }
}

function hasToJson(value: unknown): value is { toJSON(key: string): unknown } {
  return typeof (value as { toJSON?: unknown } | null | undefined)?.toJSON === 'function'
}

/** Whether this is `Object.prototype`, possibly of another realm. */
function isRootPrototype(prototype: object): boolean {
  return Object.getPrototypeOf(prototype) === null
}

/** Returns the names of the getters and of the shared fields that the instances of a class inherit. */
function inheritedDataOf(prototype: object): readonly string[] {
  if (isRootPrototype(prototype)) return []
  const keys = Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(
      ([, { get, enumerable, value }]) =>
        get !== undefined || (enumerable === true && typeof value !== 'function'),
    )
    .map(([key]) => key)
  return [...keys, ...inheritedDataOf(Object.getPrototypeOf(prototype) as object)]
}

function describe(value: unknown): string {
  if (value === undefined || typeof value === 'number') return String(value)
  if (typeof value !== 'object' || value === null) return `a ${typeof value}`
  const name = (value.constructor as { name?: string } | undefined)?.name
  return `an instance of ${name || Object.prototype.toString.call(value).slice(8, -1)}`
}
