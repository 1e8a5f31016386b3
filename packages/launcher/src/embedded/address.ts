import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { isUnixSocket } from '@conclave/core'
import type { ServerAddress } from '@conclave/server'
import { serverFile } from './folder.ts'

/**
 * Reads which process serves, or has served, a folder, and where it listens. Returns `undefined` if the file is missing
 * or invalid. The server writes the file atomically, but a power failure can leave anything.
 *
 * @internal
 */
export function readServerAddress(folder: string): ServerAddress | undefined {
  try {
    const found: unknown = JSON.parse(readFileSync(serverFile(folder, 'json'), 'utf8'))
    if (!isAddress(found)) return undefined
    // The server may know the folder under another path, and a copy of the folder must not lead to the original.
    return isUnixSocket(found) ? { ...found, host: resolve(serverFile(folder, 'sock')) } : found
  } catch {
    return undefined
  }
}

/** An invalid process id is dangerous: a signal to 0 or -1 goes to many processes. */
function isAddress(found: unknown): found is ServerAddress {
  const { pid, host, port } = (found ?? {}) as { readonly [name in keyof ServerAddress]?: unknown }
  return Number.isInteger(pid) && Number(pid) > 0 && typeof host === 'string' && Number.isInteger(port)
}
