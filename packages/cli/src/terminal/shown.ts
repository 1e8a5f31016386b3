import { styleText } from 'node:util'
import { forOneLine } from '@conclave/core'

/** The status that the colour of a text conveys. */
export type Tone = 'good' | 'warning' | 'bad' | 'quiet' | 'news'

const FORMATS = { good: 'green', warning: 'yellow', bad: 'red', quiet: 'dim', news: 'cyan' } as const

/** Text that is ready for a terminal: each escape sequence and line end in it is Conclave's own, not a user's. */
export interface Shown {
  readonly escaped: string
}

/** A template whose values become harmless, unless they are `Shown` already. */
export function shown(parts: TemplateStringsArray, ...values: readonly (Shown | string | number)[]): Shown {
  return { escaped: String.raw({ raw: parts }, ...values.map(escapedOf)) }
}

/** Joins texts as `shown` does. */
export function joinShown(parts: readonly (Shown | string)[], separator: string): Shown {
  return { escaped: parts.map(escapedOf).join(separator) }
}

/** Whether standard output is a terminal with colours. The variable `NO_COLOR` disables colours. */
export function hasColors(): boolean {
  return process.stdout.isTTY && process.stdout.hasColors()
}

/** Shows a text in the colour of its tone. By default, it has a colour only on a terminal. */
export function paint(text: string, tone: Tone | undefined, isColored: boolean = hasColors()): Shown {
  const escaped = forOneLine(text)
  if (tone === undefined || !isColored || text === '') return { escaped }
  return { escaped: styleText(FORMATS[tone], escaped, { validateStream: false }) }
}

function escapedOf(value: Shown | string | number): string {
  return typeof value === 'object' ? value.escaped : forOneLine(String(value))
}
