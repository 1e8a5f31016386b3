// The logs and snapshots of an Apache server, and what a power failure leaves of them. Apache syncs its logs before it acknowledges
// a write, but syncs no snapshot of its own tree. `scripts/run-server.sh` has the rule for `snapshot.0` too.

import { closeSync, existsSync, openSync, readdirSync, readSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** A server writes this snapshot of an empty tree at its first start, before any election. */
const FIRST_SNAPSHOT = 'snapshot.0'
const FIRST_LOG = 'log.100000001'

/** Returns the names of the logs and snapshots in the data folder of a server. @internal */
export function dataFilesIn(data: string): readonly string[] {
  const version = join(data, 'version-2')
  return existsSync(version) ? readdirSync(version).filter(name => /^(log|snapshot)\./.test(name)) : []
}

/** @internal */
export function hasWrites(files: readonly string[]): boolean {
  return files.some(name => name !== FIRST_SNAPSHOT)
}

/**
 * Whether the server may replay its logs onto an empty tree if no snapshot is whole. Apache purges `snapshot.0` together with the
 * first log, so even a torn one proves that. A hub of 0.5.0 has removed a torn one, and then only the first log shows it.
 */
export function needsNoSnapshot(files: readonly string[]): boolean {
  if (files.includes(FIRST_SNAPSHOT)) return true
  return files.includes(FIRST_LOG) && files.every(name => /^log\.[\da-f]{9,}$/.test(name))
}

/** Apache's server does not start with the empty files that a full disk, a kill or a power failure leaves. @internal */
export function removeEmptyFiles(data: string): void {
  const version = join(data, 'version-2')
  for (const name of existsSync(version) ? readdirSync(version) : []) {
    const file = join(version, name)
    const isEmpty = name.startsWith('log.') ? hasOnlyZeros(file) : statSync(file).size === 0
    if (isEmpty && name !== FIRST_SNAPSHOT) rmSync(file)
  }
}

/** Apache fills a new log with zeros, which can reach the disk without its header. */
function hasOnlyZeros(file: string): boolean {
  const [chunk, zeros] = [Buffer.alloc(65_536), Buffer.alloc(65_536)]
  const descriptor = openSync(file, 'r')
  try {
    while (readSync(descriptor, chunk) > 0) if (!chunk.equals(zeros)) return false
    return true
  } finally {
    closeSync(descriptor)
  }
}
