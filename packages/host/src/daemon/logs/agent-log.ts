// The log of a detached agent is its standard output and error, which the replicas of an unnamed program inherit. They cannot
// reopen it, so a rotation copies the file and truncates it. All writers append, so they continue at its new end.

import { createHash } from 'node:crypto'
import { chmodSync, fstatSync, ftruncateSync, mkdirSync, openSync, readSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { codeOf, nodeClock, UsageError } from '@conclave/core'
import { agentsFolder } from '../entries/agent-entries.ts'

/** The log and its predecessor each hold about this much. */
export const MAX_LOG_BYTES = 10 * 1024 * 1024
const CHECK_INTERVAL_MS = 250
const CHECK_AFTER_BYTES = 256 * 1024

/** Opens the log for appending. The same name in the same folder continues the same log. Throws `UsageError`. */
export function openLog(name: string, folder: string): { readonly path: string; readonly file: number } {
  const hash = createHash('sha256').update(folder).digest('hex').slice(0, 8)
  const path = join(agentsFolder(), `${name.replace(/[^\w.-]+/g, '-').slice(0, 64)}-${hash}.log`)
  try {
    mkdirSync(agentsFolder(), { recursive: true, mode: 0o700 })
    const file = openSync(path, 'a', 0o600)
    chmodSync(path, 0o600)
    return { path, file }
  } catch (error) {
    throw new UsageError(
      `cannot write the log ${path} (${codeOf(error)}): set XDG_DATA_HOME to a writable folder`,
      error,
    )
  }
}

/** Returns up to the last `maxBytes` of an open file. */
export function tailOf(file: number, maxBytes: number): Buffer {
  const { size } = fstatSync(file)
  const buffer = Buffer.allocUnsafe(Math.max(0, Math.min(size, maxBytes)))
  return buffer.subarray(0, readSync(file, buffer, 0, buffer.length, size - buffer.length))
}

/** Keeps the log bounded from now on. Call the returned function after writing many bytes, so that a flood is caught early. */
export function rotateLog(path: string, maxBytes: number = MAX_LOG_BYTES): (bytes: number) => void {
  // This descriptor also bounds a log that somebody has deleted. Windows cannot truncate through a descriptor that appends.
  const file = openSync(path, 'r+')
  let uncheckedBytes = 0
  const check = (): void => {
    uncheckedBytes = 0
    if (fstatSync(file).size <= maxBytes) return
    const kept = tailOf(file, maxBytes + 2 * CHECK_AFTER_BYTES)
    try {
      ftruncateSync(file)
      writeFileSync(`${path}.old`, kept, { mode: 0o600 })
    } catch {
      // A full disk must not end the agent.
    }
  }
  const checkSoon = (): void =>
    void nodeClock.setTimer(CHECK_INTERVAL_MS, () => (check(), checkSoon()), { unref: true })
  checkSoon()
  return bytes => {
    uncheckedBytes += bytes
    if (uncheckedBytes >= CHECK_AFTER_BYTES) check()
  }
}
