import { forOneLine } from '@conclave/core'
import type { Command } from 'commander'
import { lastWordOf, quoteWord } from './words.ts'

/** The number of words that the tab key offers. */
const MAX_OFFERED = 200

/**
 * Completes the last word of a line: the name of an operation, an option, or a path. Returns the possible words, and the
 * word that they replace.
 */
export async function complete(
  line: string,
  commands: readonly Command[],
  childrenOf: (parent: string) => Promise<readonly string[]>,
): Promise<[string[], string]> {
  const { typed, word } = lastWordOf(line)
  const [name] = line.trimStart().split(/\s/)
  let candidates: readonly string[]
  if (line.trimStart() === typed) candidates = commands.map(command => command.name())
  else if (word.startsWith('/')) candidates = await childrenOf(word.slice(0, word.lastIndexOf('/')) || '/')
  else candidates = commands.filter(command => command.name() === name).flatMap(optionsOf)
  const fitting = candidates
    .filter(each => each.startsWith(word) && forOneLine(each) === each)
    .toSorted()
    .slice(0, MAX_OFFERED)
  // All words get quotes or none does, so that they keep a common start.
  const needQuotes = typed !== word || fitting.some(each => /\s/.test(each))
  return [needQuotes ? fitting.flatMap(each => quoteWord(each, typed[0]) ?? []) : fitting, typed]
}

function optionsOf({ options }: Command): string[] {
  return options.flatMap(({ short, long }) => [short, long].filter(flag => flag !== undefined))
}
