import { mayBeHidden } from './random-operations.ts'
import type { CallResult, RawEvent, RawSession } from '@conclave/testing'

/** Lists whose order does not matter. */
const UNORDERED: ReadonlySet<string> = new Set(['children', 'ephemerals', 'clientInfo', 'acl'])

/**
 * Converts a result to text that must be equal on both servers. Session ids are replaced by their order,
 * times are omitted, and unordered lists are sorted.
 */
export function comparable(result: CallResult<unknown>, sessions: readonly RawSession[]): string {
  return JSON.stringify(
    { zxid: Number(result.zxid), errorCode: result.errorCode, response: result.response ?? null },
    (key, value: unknown) => {
      if (key === 'ctime' || key === 'mtime') return 'some time'
      if (key === 'ephemeralOwner') return ownerName(value as bigint, sessions)
      if (typeof value === 'bigint') return Number(value)
      if (UNORDERED.has(key) && Array.isArray(value)) return value.map(item => JSON.stringify(item)).sort()
      if (key === 'data' && isBufferJson(value)) return Buffer.from(value.data).toString('latin1')
      return value
    },
  )
}

function isBufferJson(value: unknown): value is { data: number[] } {
  return typeof value === 'object' && value !== null && 'type' in value && value.type === 'Buffer'
}

function ownerName(owner: bigint, sessions: readonly RawSession[]): string {
  const at = sessions.findIndex(({ sessionId }) => sessionId === owner)
  return owner === 0n ? 'nobody' : at === -1 ? `unknown ${owner}` : `session ${at}`
}

/**
 * Converts events to comparable text, with the number of replies before them. Omits znodes that may be
 * hidden.
 */
export function comparableEvents(events: readonly RawEvent[]): string[] {
  return events
    .filter(({ path }) => !mayBeHidden(path))
    .map(({ type, state, path, afterReplies }) => `${afterReplies} ${type} ${state} ${path}`)
    .sort()
}
