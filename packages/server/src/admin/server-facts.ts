import { codeOf, type Clock, type Disk, type Turns } from '@conclave/core'
import type { ClientConnection } from '../net/client-connection.ts'
import type { ServerState } from '../server-state.ts'
import type { DataFolder } from '../storage/data-folder.ts'
import type { ServerStats } from './server-stats.ts'

/**
 * The version that clients see, in the format that they parse. The number is the Apache release whose
 * behaviour this server has.
 */
export const VERSION = '3.9.5-conclave, built on 2026-11-21 00:00 UTC'

/** What the four-letter words and the admin pages can report. */
export interface ServerFacts {
  readonly state: ServerState
  readonly stats: ServerStats
  readonly clients: ReadonlySet<ClientConnection>
  readonly folder: DataFolder
  readonly clock: Clock
  readonly startedMs: number
  /** Throttles all long answers together to one slice per turn of the event loop. */
  readonly turns: Turns
  readonly settings: {
    readonly tickTimeMs: number
    readonly minSessionTimeoutMs: number
    readonly maxSessionTimeoutMs: number
    readonly maxClientCnxns: number
    readonly superDigest?: string | undefined
    readonly fourLetterWords?: readonly string[] | undefined
  }
  /** The port without TLS, once the server listens. */
  readonly clientPort: () => number
  /** The port with TLS, or -1. */
  readonly securePort: () => number
  /** Number of connections whose replies wait for the disk. */
  readonly outstanding: () => number
  readonly connectedSessions: () => number
  /** Number of failed attempts to authenticate. */
  readonly authFailedCount: () => number
  /** Whether writes are refused because the disk does not accept them. */
  readonly isReadOnly: () => boolean
}

/** Formats ids and zxids like Apache's server. */
export function hex(value: bigint | number): string {
  return `0x${BigInt.asUintN(64, BigInt(value)).toString(16)}`
}

/** Apache's server counts the root twice. */
export const nodeCount = ({ state }: ServerFacts): number => state.tree.size + 1

/** Returns the total size of the files in a folder whose names match. */
export async function folderBytes(
  { disk }: DataFolder,
  path: string,
  pattern: RegExp = /./,
): Promise<number> {
  let bytes = 0
  for (const name of await disk.list(path)) {
    if (pattern.test(name)) bytes += await fileBytes(disk, `${path}/${name}`)
  }
  return bytes
}

/** Returns 0 if the file was just removed or renamed, which can happen to logs and snapshots at any time. */
async function fileBytes(disk: Disk, path: string): Promise<number> {
  try {
    const file = await disk.open(path, 'existing')
    try {
      return await file.sizeBytes()
    } finally {
      await file.close()
    }
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error
    return 0
  }
}
