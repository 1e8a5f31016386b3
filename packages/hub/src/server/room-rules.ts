// Which writes pass while a hub is short of memory or disk. New work stops first, then the results of jobs. The queues and the secrets
// never stop, so that an operator can remove tasks and revoke.

import { HUB_ACCESS_PATH } from '@conclave/cluster'
import type { Fullness, MemoryShares, RationedWrite } from '@conclave/server'

/**
 * The memory for the code, the threads and the garbage between two collections. It is fixed, because a share
 * of a small machine would not cover it.
 */
const FIXED_BYTES = 128 * 1024 * 1024
/** Locks, elections and the records that end a job stay below this. */
export const SMALL_WRITE_BYTES = 2_048

/**
 * Under these paths, the hub's own writes and all small writes pass even without room. The queues and the
 * audit lines have limits of their own, and applications cannot write there.
 */
const BOUNDED = /^\/conclave\/[^/]+\/(queues|audit)(\/|$)/

export interface Room {
  readonly memory: Fullness
  readonly disk: Fullness
}

/** With the budgets of large values and calls, these keep a hub below three quarters of its memory. */
export function memorySharesOf(memoryBytes: number): MemoryShares {
  return { alive: 0.45 * Math.max(0.5, 1 - FIXED_BYTES / memoryBytes), resident: 0.65 }
}

/** Returns what the embedded server lacks for a write. */
export function shortageFor(write: RationedWrite, { memory, disk }: Room): keyof Room | undefined {
  if (memory === 'roomy' && disk === 'roomy') return undefined
  const { path, bytes, isGrowing, isInProcess } = write
  const isSmall = bytes <= SMALL_WRITE_BYTES
  if (path === HUB_ACCESS_PATH || (BOUNDED.test(path) ? isSmall || isInProcess : isSmall && isInProcess))
    return undefined
  if (isGrowing && (memory === 'full' || (memory === 'nearly' && !isInProcess))) return 'memory'
  return disk === 'full' || (disk === 'nearly' && !isInProcess && !isSmall) ? 'disk' : undefined
}
