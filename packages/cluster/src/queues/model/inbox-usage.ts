import { createHash } from 'node:crypto'
import { NewerFormatError } from '@conclave/core'
import { CorruptQueueError } from './errors.ts'
import { encodeHeader, splitHeader } from './stored-lines.ts'

/*
 * Two records let producers keep the limits without a leader. The leader publishes the `Usage` of its ledger.
 * Producers add each frame to the `Tally`, in the transaction that writes the frame. Both list queues by
 * `digestOf` their names.
 */

export interface Usage {
  /** The ledger has all frames up to this serial of the tally. */
  readonly serial: number
  /** See `Load.fill`. */
  readonly fill: number
  readonly kinds: number
  /** Set if there are many queues, and a leader could forget some of them to make room for another. */
  readonly hasUnusedQueues?: true | undefined
  readonly queues: Readonly<Record<string, readonly [bytes: number, maxBytes: number]>>
}

export interface Tally {
  /** Counts the frames. */
  readonly serial: number
  readonly queues: Readonly<Record<string, Unread>>
}

/** One queue's share of the inbox. It shrinks only when a leader has read all frames of the queue. */
export interface Unread {
  /** The serial of the last frame for this queue. */
  serial: number
  tasks: number
  /** The size of the tasks in the inbox. */
  frameBytes: number
  /** The size that the tasks will count towards `maxBytes`. */
  bytes: number
  /** The digests of their kinds. */
  readonly kinds: string[]
  /** Set if a frame changes this setting. */
  maxBytes?: number
}

export const NO_USAGE: Usage = { serial: 0, fill: 0, kinds: 0, queues: {} }
export const NO_TALLY: Tally = { serial: 0, queues: {} }

/** Hashes a name, so that long names cannot inflate the usage and the tally. */
export function digestOf(name: string): string {
  return createHash('sha256').update(name).digest('base64').slice(0, 8)
}

export function encodeUsage(record: Usage | Tally): string {
  return encodeHeader(record)
}

/** An unreadable record counts as `empty`. No task is lost, because the record only limits the inbox. */
export function decodeUsage<Stored extends Usage | Tally>(
  data: Buffer | null | undefined,
  empty: Stored,
): Stored {
  if (data === undefined || data === null || data.length === 0) return empty
  try {
    return { ...empty, ...splitHeader<Stored>(data, '').header }
  } catch (error) {
    if (error instanceof CorruptQueueError || error instanceof NewerFormatError) return empty
    throw error
  }
}
