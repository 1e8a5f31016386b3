import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CHECKSUMS_FILE } from './pinned.ts'

export function hashOfFile(algorithm: 'sha256' | 'sha512', path: string): string {
  return createHash(algorithm).update(readFileSync(path)).digest('hex')
}

/** Lists files of a folder in the format of `sha256sum`. */
export function listChecksums(folder: string, names: readonly string[]): string {
  return names.map(name => `${hashOfFile('sha256', join(folder, name))}  ${name}\n`).join('')
}

/** Returns the first file that is missing, or that differs from the folder's list of checksums. */
export function findDamagedFile(folder: string): string | undefined {
  const list = join(folder, CHECKSUMS_FILE)
  const lines = existsSync(list) ? [...readFileSync(list, 'utf8').matchAll(/^(\w{64}) {2}(.+)$/gm)] : []
  if (lines.length === 0) return CHECKSUMS_FILE
  return lines.find(([, sha256, name]) => {
    const path = join(folder, name!)
    return !existsSync(path) || hashOfFile('sha256', path) !== sha256
  })?.[2]
}
