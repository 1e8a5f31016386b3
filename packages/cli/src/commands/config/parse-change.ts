import { forShell, isJsonText, parseJsonText, TEXT_LIMITS, UsageError } from '@conclave/core'

/** A word of `config set`, such as `rate.burst=20`. */
export interface Change {
  readonly names: readonly string[]
  readonly value: unknown
  /** Tells the user that the value will not read as it was typed. */
  readonly notice?: string
}

/** The start of an object or a list. `[::1]:80`, `{name}` and `{{name}}` are texts. */
const STRUCTURE = /^\s*(?:[[{]\s*["']|\[\s*\{|\[\s*-?[\d.]+\s*,)/

/** A short commit hash can look like a number with an exponent. */
const HASH = /^(?=.{7})\d+e\d+$/

/** Whether a word is meant as the whole value, even if it is faulty JSON. */
export function isWholeValue(word: string): boolean {
  return /^\s*[[{]/.test(word) || isJsonText(word)
}

/** The value is JSON if it reads as JSON without a loss, and otherwise the text as typed. Throws `UsageError`. */
export function parseChange(word: string): Change {
  const [, field, text] = /^([^=]+)=(.*)$/s.exec(word) ?? []
  if (isWholeValue(word)) {
    throw new UsageError(
      `'${word}' is a whole value among other words: put all the JSON in one pair of single quotes`,
    )
  }
  if (field === undefined || text === undefined) {
    throw new UsageError(`'${word}' is neither JSON nor a field with its value, such as maxUsers=200`)
  }
  const names = field.split('.')
  if (names.length > TEXT_LIMITS.maxDepth || names.some(name => name === '' || name !== name.trim())) {
    throw new UsageError(
      `'${field}' is no field: write names with dots and without spaces between them, such as rate.burst`,
    )
  }
  const source = `the value of ${field}`
  if (!isJsonText(text) && !STRUCTURE.test(text)) return { names, value: text }
  if (!/^\s*[-\d]/.test(text)) return { names, value: parseJsonText(text, source) }
  const value = HASH.test(text) ? undefined : exactNumber(text)
  if (value === undefined) return { names, value: text }
  if (String(value) === text.trim()) return { names, value }
  const quoted = forShell(`${field}=${JSON.stringify(text)}`)
  return { names, value, notice: `${field} is the number ${value}. To store the text, write ${quoted}.` }
}

function exactNumber(text: string): number | undefined {
  try {
    return parseJsonText(text, 'the number') as number
  } catch {
    return undefined
  }
}
