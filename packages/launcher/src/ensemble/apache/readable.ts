import { chmodSync, lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Lets every user read a folder's content, like `chmod -R a+rX`. Root's umask must not lock out the user of a server.
 * It follows no link, and skips the files of other users.
 *
 * @internal
 */
export function makeTreeReadable(path: string): void {
  const stat = lstatSync(path)
  if (stat.isSymbolicLink() || stat.uid !== process.geteuid?.()) return
  const mode = stat.mode | (stat.mode & 0o100 ? 0o555 : 0o444)
  if (mode !== stat.mode) chmodSync(path, mode)
  if (stat.isDirectory()) for (const name of readdirSync(path)) makeTreeReadable(join(path, name))
}
