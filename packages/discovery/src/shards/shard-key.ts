import { inspect } from 'node:util'
import { crc32 } from 'node:zlib'
import { UsageError } from '@conclave/core'

/** Each shard costs its owner one lock, and every process rereads the list of owners after each move. */
export const MAX_SHARDS = 1_024

/** The hash is part of the stored format, because users store data by shard. */
export function shardOf(key: string, count: number): number {
  return crc32(key) % count
}

/** Names only the type, because a key may be personal data. Throws `UsageError`. */
export function checkKey(call: string, key: unknown): void {
  if (typeof key !== 'string')
    throw new UsageError(
      `the key of ${call} must be a string, but it is ${key === null ? 'null' : typeof key}`,
    )
}

export function isShardCount(count: unknown): count is number {
  return Number.isInteger(count) && (count as number) >= 1 && (count as number) <= MAX_SHARDS
}

/** Throws `UsageError`. */
export function checkCount(count: unknown): void {
  if (!isShardCount(count))
    throw new UsageError(
      `the number of shards must be an integer from 1 to ${MAX_SHARDS}, but it is ${inspect(count)}`,
    )
}
