import type { Fullness } from '@conclave/server'

const MIB = 1024 * 1024
/**
 * The free space that the log needs until the next look at the disk. The embedded server resumes only when
 * 4 MiB are free.
 */
const WORKING_BYTES = 6 * MIB

export interface DiskSpace {
  readonly totalBytes: number
  readonly freeBytes: number
  /** The present size of the reserve's file. */
  readonly heldBytes: number
}

export interface ReservePlan {
  /** The size that the file should have. */
  readonly heldBytes: number
  readonly fullness: Fullness
}

/** The size of the whole reserve. */
export function reserveBytesOf(totalBytes: number): number {
  return wholeMib(Math.min(32 * MIB, totalBytes / 4))
}

/** New work stops when less than this is free beside the reserve. */
export function marginOf(totalBytes: number): number {
  return Math.min(64 * MIB, Math.max(WORKING_BYTES, totalBytes / 32))
}

/** The reserve shrinks only as far as the log needs, because another program may take whatever is free. */
export function planReserve({ totalBytes, freeBytes, heldBytes }: DiskSpace, before: Fullness): ReservePlan {
  const reserveBytes = reserveBytesOf(totalBytes)
  const roomBytes = freeBytes + heldBytes
  // A shortage must not end and begin again with each write.
  const marginBytes = marginOf(totalBytes) * (before === 'roomy' ? 1 : 1.5)
  return {
    heldBytes: Math.max(0, Math.min(reserveBytes, wholeMib(roomBytes - WORKING_BYTES))),
    fullness:
      roomBytes >= reserveBytes + marginBytes ? 'roomy' : roomBytes >= reserveBytes ? 'nearly' : 'full',
  }
}

function wholeMib(bytes: number): number {
  return Math.floor(bytes / MIB) * MIB
}
