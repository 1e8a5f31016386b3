import { closeSync, fchmodSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { codeOf, messageOf, UsageError } from '@conclave/core'
import { parseVariables } from './env-syntax.ts'

/** Appends lines to a file of variables, which only its owner can read afterwards. It replaces no variable. Throws `UsageError`. */
export function addVariables(path: string, lines: readonly string[]): void {
  let file: number | undefined
  try {
    file = openSync(path, 'a+', 0o600)
    const present = readFileSync(file, 'utf8')
    if (present.includes('\0')) throw new UsageError(`${path} is not UTF-8: save it in that encoding first`)
    const names = new Set(Array.from(parseVariables(present), ([name]) => name))
    const [taken] = [...parseVariables(lines.join('\n'))].find(([name]) => names.has(name)) ?? []
    if (taken !== undefined)
      throw new UsageError(`${path} has ${taken} already: remove it, or choose another file`)
    fchmodSync(file, 0o600)
    const lineEnd = present.includes('\r\n') ? '\r\n' : '\n'
    const start = present === '' || present.endsWith('\n') ? '' : lineEnd
    writeFileSync(file, start + lines.map(line => line + lineEnd).join(''))
  } catch (error) {
    if (error instanceof UsageError) throw error
    throw new UsageError(
      `the variables cannot be added to ${path} (${codeOf(error) ?? messageOf(error)})`,
      error,
    )
  } finally {
    if (file !== undefined) closeSync(file)
  }
}
