import { UsageError } from '@conclave/core'

/** No operation takes nearly as many. */
const MAX_WORDS = 100

/**
 * Splits a line into words as `zkCli` does. A word that begins with a quotation mark ends at the next one. Other quotation
 * marks belong to their word, so that `set /a {"b":1}` works. A line that begins with `#` is a comment.
 */
export function splitWords(line: string): string[] {
  if (line.trimStart().startsWith('#')) return []
  const words: string[] = []
  for (const [, double, single, plain] of line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)) {
    if (words.push(double ?? single ?? plain!) <= MAX_WORDS) continue
    throw new UsageError(`the line has more than the limit of ${MAX_WORDS} words: put the data in quotes`)
  }
  return words
}

/** The word at the end of an unfinished line, with and without its quotation marks. */
export function lastWordOf(line: string): { readonly typed: string; readonly word: string } {
  const last = [...line.matchAll(/"([^"]*)"?|'([^']*)'?|\S+/g)].at(-1)
  if (last === undefined || last.index + last[0].length < line.length) return { typed: '', word: '' }
  return { typed: last[0], word: last[1] ?? last[2] ?? last[0] }
}

/** Quotes a word for `splitWords`. There is no way to write a word with a space and both kinds of quotation marks. */
export function quoteWord(word: string, preferredMark?: string): string | undefined {
  const mark = (preferredMark === '"' ? ['"', "'"] : ["'", '"']).find(each => !word.includes(each))
  if (mark !== undefined) return `${mark}${word}${mark}`
  return /\s/.test(word) ? undefined : word
}
