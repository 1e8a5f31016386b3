import { existsSync, statSync, type Stats } from 'node:fs'
import { UsageError } from '@conclave/core'

/**
 * The sorted paths of the files that the patterns match. A path is absolute if its pattern is. A folder stands for all
 * files below it. Throws `UsageError` if a pattern matches nothing.
 */
export async function matchFiles(patterns: readonly string[]): Promise<string[]> {
  const paths = new Set<string>()
  for (const pattern of patterns) {
    // Windows separates folders with backslashes, which the library would read as escapes.
    const found = await match(process.platform === 'win32' ? pattern.replaceAll('\\', '/') : pattern)
    if (found.length === 0) {
      throw new UsageError(
        `no file matches '${pattern}': check --input, and quote it so that the shell leaves it alone`,
      )
    }
    for (const path of found) {
      // Node.js replaces the invalid bytes of a name, so no task could open the file.
      if (path.includes('\uFFFD') && !existsSync(path)) {
        throw new UsageError(`the name of the file '${path}' is not UTF-8: rename the file`)
      }
      paths.add(path.replace(/^(?:\.\/+)+/, ''))
    }
  }
  return [...paths].sort()
}

async function match(pattern: string): Promise<readonly string[]> {
  if (statOf(pattern)?.isFile() === true) return [pattern]
  if (pattern === '') return []
  const { glob } = await import('./glob.ts')
  const { folder, rest } = splitAtFolder(pattern)
  let found = await glob(escapeBareParentheses(rest), folder)
  // Brackets and braces may be part of the names.
  if (found.length === 0) found = await glob(rest.replace(/[\\[\]{}()!+@|]/g, '\\$&'), folder)
  return found.map(path => folder + path)
}

/** Splits off the longest start that is a folder. Its name is literal, whatever characters it has. */
function splitAtFolder(pattern: string): { folder: string; rest: string } {
  if (statOf(pattern)?.isDirectory() === true) return { folder: pattern.replace(/\/?$/, '/'), rest: '**' }
  for (let end = pattern.length; end > 0; end--) {
    const folder = pattern.slice(0, end)
    if (folder.endsWith('/') && statOf(folder) !== undefined) return { folder, rest: pattern.slice(end) }
  }
  return { folder: '', rest: pattern }
}

/** The library reads `(1)` as a group. People mean a group only with `|`, or after one of `?*+@!`. */
function escapeBareParentheses(pattern: string): string {
  return pattern.replace(/(?<![?*+@!\\])\(([^()|]*)\)/g, '\\($1\\)')
}

function statOf(path: string): Stats | undefined {
  return existsSync(path) ? statSync(path) : undefined
}
