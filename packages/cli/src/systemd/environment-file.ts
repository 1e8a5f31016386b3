/** Replaces or removes these variables in the text of an `EnvironmentFile`, and keeps all other lines. */
export function withVariables(text: string, variables: ReadonlyMap<string, string | undefined>): string {
  const lines = text === '' ? [] : text.replace(/\n$/, '').split('\n')
  const kept = lines.filter(line => !variables.has(line.split('=')[0]!.trim()))
  const added = [...variables].flatMap(([name, value]) =>
    value === undefined ? [] : `${name}="${value.replaceAll(/["\\`$]/g, '\\$&')}"`,
  )
  return [...kept, ...added].map(line => `${line}\n`).join('')
}
