// The fencing token of a lock or an election is a zxid plus an offset. The offset is 0 until data move to servers whose zxids
// are behind. Recipes read it, and restores and imports raise it.

import { isRecord, parseJson } from '@conclave/core'

/** This znode is outside of any chroot, because clients with different chroots can share a lock. @internal */
export const TOKEN_OFFSET_PATH = '/zookeeper/conclave-tokens'

/** Its `mtime` is the time of the last restore that has lost locks. It is outside of any chroot, too. @internal */
export const LOCK_BLOCK_PATH = '/zookeeper/conclave-lock-block'

/** The content of `TOKEN_OFFSET_PATH`. @internal */
export interface TokenOffset {
  /** For the zxids after the write of this record. */
  readonly offset: bigint
  /** For earlier zxids, so that a token does not depend on when somebody reads the record. */
  readonly before: bigint
}

const EPOCH_MS = Date.UTC(2025, 0, 1)
/** Each election of an ensemble adds 2^32 to its zxids. This outruns one election per second, and fits into 63 bits until 2094. */
const TOKENS_PER_MS = 2n ** 22n

/** A missing or unreadable record has the offset 0. @internal */
export function decodeTokenOffset(data: Uint8Array | null): TokenOffset {
  const value = parseJson(data)
  const read = (name: string): bigint =>
    BigInt(/^\d{1,19}$/.exec(String(isRecord(value) && value[name]))?.[0] ?? 0)
  return { offset: read('offset'), before: read('before') }
}

/** @internal */
export function encodeTokenOffset({ offset, before }: TokenOffset): Buffer {
  return Buffer.from(JSON.stringify({ offset: String(offset), before: String(before) }))
}

/**
 * Returns the offset that puts the tokens after `zxid` above `above`, and above all tokens that any servers have given out until
 * `nowMs`. Only the clock can bound the tokens that lost servers gave out after their last backup.
 *
 * @internal
 */
export function raisedTokenOffset(
  offset: bigint,
  { zxid, nowMs, above }: { readonly zxid: bigint; readonly nowMs: number; readonly above: bigint },
): bigint {
  const byClock = BigInt(Math.floor(nowMs) - EPOCH_MS) * TOKENS_PER_MS
  return [byClock - zxid, above - zxid].reduce((a, b) => (a > b ? a : b), offset)
}
