import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { userDataFolder } from '@conclave/core'

/** The folder in which agents keep what their next start needs. @internal */
export function stateFolder(): string {
  return join(userDataFolder(), '.agents')
}

/** Replaces the file atomically. After this call, a power failure cannot bring the old content back. @internal */
export function writeStateFile(path: string, text: string): void {
  const draft = `${path}.${process.pid}`
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  try {
    writeFileSync(draft, text, { mode: 0o600, flush: true })
    renameSync(draft, path)
  } finally {
    rmSync(draft, { force: true })
  }
  flushFolder(dirname(path))
}

function flushFolder(path: string): void {
  let folder: number | undefined
  try {
    folder = openSync(path, 'r')
    fsyncSync(folder)
  } catch {
    // Windows and some network file systems cannot flush a folder.
  }
  if (folder !== undefined) closeSync(folder)
}
