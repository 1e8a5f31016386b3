import { isCount, isRecord } from '@conclave/core'
import { CorruptQueueError } from './errors.ts'
import { isCommand, type Frame } from './messages.ts'
import { decodeLines } from './stored-lines.ts'

/** A frame's time is the creation time of its znode. A copied znode keeps the original time in `atMs`. */
export interface InboxFrame extends Frame {
  readonly atMs?: number | undefined
}

/** The name includes the frame's size, so that older producers can measure the inbox from a listing. */
export function inboxNameOf({ producer, number }: Frame, bytes: number): string {
  return `${producer}-${number}-${bytes}`
}

/** Returns `undefined` if no producer has written this znode. */
export function parseInboxName(
  name: string,
): { readonly producer: number; readonly number: number; readonly bytes: number } | undefined {
  const match = /^(\d+)-(\d+)-(\d+)$/.exec(name)
  return match === null
    ? undefined
    : { producer: Number(match[1]), number: Number(match[2]), bytes: Number(match[3]) }
}

/** Throws `CorruptQueueError` and `NewerFormatError`. */
export function decodeFrame(data: Buffer | null, path: string): { header: InboxFrame; lines: string[] } {
  const frame = decodeLines<InboxFrame>(data, path)
  if (isWhole(frame.header, frame.lines)) return frame
  throw new CorruptQueueError(path)
}

/** Validates a frame. A malformed frame would crash one leader after another. */
function isWhole({ producer, number, firstId, kinds, items }: Frame, lines: readonly string[]): boolean {
  if (![producer, number, firstId].every(isCount) || !Array.isArray(kinds) || items?.length !== lines.length)
    return false
  return items.every(item => {
    if (item !== null && isCommand(item)) return true
    const kind: unknown = kinds[typeof item === 'number' ? item : item?.[0]]
    return isRecord(kind) && typeof kind['queue'] === 'string' && typeof kind['task'] === 'string'
  })
}
