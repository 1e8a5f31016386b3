import { isRecord, parseDuration, parseSize, MAX_TIMER_MS, UsageError } from '@conclave/core'

/** The keys of one object in an ecosystem file. It remembers which of them were read, so that the rest can be reported. */
export class Fields {
  readonly warnings: string[] = []
  readonly #values: Readonly<Record<string, unknown>>
  readonly #place: string
  readonly #read = new Set<string>()

  /** `place` begins each message, as in `ecosystem.config.js, app web`. */
  constructor(values: Readonly<Record<string, unknown>>, place: string) {
    this.#values = values
    this.#place = place
  }

  get unread(): readonly string[] {
    return Object.keys(this.#values).filter(key => !this.#read.has(key))
  }

  /** The error never quotes a value, which may be a secret. */
  error(sentence: string): UsageError {
    return new UsageError(`${this.#place}: ${sentence}`)
  }

  warn(sentence: string): void {
    this.warnings.push(`${this.#place}: ${sentence}`)
  }

  /** Returns a value that still counts as unread. */
  peek(key: string): unknown {
    return this.#values[key]
  }

  /** Returns the value of the first of these aliases that has one. */
  any(...keys: readonly string[]): unknown {
    for (const key of keys) this.#read.add(key)
    return keys
      .map(key => this.#values[key])
      .find(value => value !== undefined && value !== null && value !== '')
  }

  text(...keys: readonly string[]): string | undefined {
    return this.#typed(keys, 'a string', value => (isWord(value) ? String(value) : undefined))
  }

  flag(key: string): boolean | undefined {
    return this.#typed([key], 'true or false', value =>
      /^(true|false|yes|no|on|off)$/i.test(String(value))
        ? /^(true|yes|on)$/i.test(String(value))
        : undefined,
    )
  }

  /** Reads a list, or a string with its words. */
  words(...keys: readonly string[]): readonly string[] {
    const read = (value: unknown): readonly string[] | undefined =>
      Array.isArray(value)
        ? value.every(isWord)
          ? value.map(String)
          : undefined
        : isWord(value)
          ? splitWords(String(value))
          : undefined
    return this.#typed(keys, 'a string or a list of strings', read) ?? []
  }

  milliseconds(key: string): number | undefined {
    return this.#typed([key], 'a number of milliseconds, up to 24 days', value => {
      const valueMs = isWord(value) ? parseDuration(String(value), 'ms') : undefined
      return valueMs !== undefined && valueMs <= MAX_TIMER_MS ? valueMs : undefined
    })
  }

  /** A number without a unit means bytes, and 0 means no limit. */
  memoryBytes(key: string): number | undefined {
    const bytes = this.#typed([key], "a size from 1 MB, such as '512M'; a number means bytes", value => {
      const size = isWord(value) ? parseSize(String(value)) : undefined
      return size === 0 || (size ?? 0) >= 2 ** 20 ? size : undefined
    })
    return bytes || undefined
  }

  record(key: string): Readonly<Record<string, unknown>> | undefined {
    return this.#typed([key], 'an object of names and values', value => (isRecord(value) ? value : undefined))
  }

  #typed<Value>(
    keys: readonly string[],
    expected: string,
    read: (value: unknown) => Value | undefined,
  ): Value | undefined {
    const given = this.any(...keys)
    if (given === undefined) return undefined
    const value = read(given)
    if (value !== undefined) return value
    throw this.error(`${keys.find(key => this.#values[key] === given)} must be ${expected}`)
  }
}

function isWord(value: unknown): value is string | number | boolean {
  return ['string', 'number', 'boolean'].includes(typeof value)
}

/** Splits at white space outside quotes. As under pm2, only quotes around a whole word are removed, so `--a="b c"` keeps its quotes. */
export function splitWords(text: string): string[] {
  return [...text.matchAll(/(["'])(.*?)\1|[^\s"'=]+=(["']).*?\3|\S+/gs)]
    .map(([word, , quoted]) => quoted ?? word)
    .filter(word => word.trim() !== '')
}
