// Bash passes the line as it was typed, and inserts a candidate as it is. zsh and fish handle the quotes themselves.

type Quote = "'" | '"' | undefined

/** The words of an unfinished command without their quotes. The last word is at the cursor, and may be empty. */
export function splitBashLine(line: string): { readonly words: readonly string[]; readonly quote: Quote } {
  const words: string[] = []
  let word: string | undefined
  let quote: Quote
  for (let i = 0; i < line.length; i++) {
    const character = line[i]!
    const next = line[i + 1] ?? ''
    if (quote === undefined && /[ \t\n]/.test(character)) {
      if (word !== undefined) words.push(word)
      word = undefined
      continue
    }
    word ??= ''
    if (character === quote) quote = undefined
    else if (quote === undefined && (character === "'" || character === '"')) quote = character
    else if (character === '\\' && (quote === undefined || (quote === '"' && '$`"\\'.includes(next)))) {
      word += next
      i++
    } else word += character
  }
  return { words: [...words, word ?? ''], quote }
}

/**
 * What bash must insert so that the last word of `line` becomes `candidate`. Bash replaces only `replaced`: the end of
 * the line after an open quote, or after a character such as `:` or `=`.
 */
export function bashReplacement(candidate: string, line: string, replaced: string): string {
  const { words, quote } = splitBashLine(line.slice(0, line.length - replaced.length))
  const rest = candidate.slice(words.at(-1)!.length)
  // Backslashes keep the common start of the candidates, which single quotes would hide.
  if (quote === undefined) return rest.replace(/[^\w%+,./\u0080-\uffff-]/g, '\\$&')
  const escaped =
    quote === "'" ? rest.replaceAll("'", "'\\''") : rest.replace(/[$`"\\]/g, '\\$&').replaceAll('!', '"\\!"')
  // Bash takes a quote at either end for the one that it would supply itself.
  return `${escaped.startsWith(quote) ? quote : ''}${escaped}${escaped.endsWith(quote) ? quote : ''}`
}
