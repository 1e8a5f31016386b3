/** Breaks a text at spaces. The first line begins with `prefix`, and the others are indented by its length. */
export function wrap(prefix: string, text: string, maxWidth: number): readonly string[] {
  const lines: string[] = []
  for (const word of text.split(' ')) {
    const last = lines.at(-1)
    if (last === undefined) lines.push(prefix + word)
    else if (last.length + 1 + word.length <= maxWidth) lines[lines.length - 1] = `${last} ${word}`
    else lines.push(' '.repeat(prefix.length) + word)
  }
  return lines
}
