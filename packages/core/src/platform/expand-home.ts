import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, sep } from 'node:path'

/**
 * Replaces a leading `~` with the home folder, because no shell does so in code, in a file of variables or after `--flag=`.
 * Releases up to 0.4.0 created a folder named `~`. A path that exists there has their data, and so keeps its meaning.
 *
 * @internal
 */
export function expandHome(path: string): string {
  const isAtHome = path === '~' || path.startsWith('~/') || path.startsWith(`~${sep}`)
  return isAtHome && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}
