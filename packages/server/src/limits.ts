// All limits of the server that are not options. Apache ZooKeeper has only one: `jute.maxbuffer`, the largest
// request (`ServerOptions.maxFrameBytes`). A valid request below that can still take seconds or gigabytes.
// The limits here prevent this. Each is far above what applications need. The log names each refusal.

import { oldGenerationBytes, youngGenerationBytes } from '@conclave/core'

/** The client of a request. */
export interface Requester {
  /** Call this for each refusal that Apache's server would not make. Its error code does not tell the client why. */
  logRefusal(reason: string): void
}

/** Logs the reason, and returns the error code. */
export function refuse<Code extends number>(requester: Requester, code: Code, reason: string): Code {
  requester.logRefusal(reason)
  return code
}

/** Long work yields to other clients after this time. */
export const MAX_SLICE_MS = 5

/**
 * Size of the reply to a `multiRead`. The reply to a single read can be larger, because a znode or a list of
 * children can be.
 */
export const MAX_MULTI_READ_BYTES = 16 << 20

/** Entries of one access list. */
export const MAX_ACL_ENTRIES = 1_000

/**
 * Characters and levels of a new znode's path. Each write checks the watches and quotas of every ancestor.
 */
export const MAX_PATH_LENGTH = 4_096
export const MAX_PATH_LEVELS = 128

/** Identities of one connection. The entry `auth` in an access list stands for all of them. */
export const MAX_IDENTITIES = 100
/** Characters of one identity. */
export const MAX_IDENTITY_LENGTH = 4_096

/**
 * Memory for the data watches of one connection. Its child watches have the same limit. This is enough for
 * about 400,000 paths of usual length.
 */
export const MAX_WATCH_BYTES = 64 << 20
export const TOO_MANY_WATCHES = 'the connection holds too many watches'

/** While a connection has more unsent replies than this, its next requests wait. */
export const MAX_ANSWERED_BYTES = 256 << 10

/** A connection with more unsent watch events than this is closed. */
export const MAX_UNSENT_BYTES = 64 << 20

/**
 * Memory for incomplete requests, unsent replies and watches of all connections. Beyond this limit, the
 * connection that uses the most is closed. Watches end up in the old generation, so a large young generation must not
 * raise the limit.
 */
export const MAX_HELD_BYTES = Math.floor(
  (oldGenerationBytes() + Math.min(youngGenerationBytes(), 48 << 20)) / 4,
)

/**
 * Ephemeral znodes, and characters of their paths, that one transaction deletes when a session ends. In
 * UTF-8, the paths can take three times as many bytes. They must fit into a transaction.
 */
export const MAX_DELETED_AT_ONCE = 1_000
export const MAX_DELETED_PATH_LENGTH = 1 << 19

/**
 * The largest transaction that can be read: a record in a log, or a znode or access list in a snapshot. No
 * server writes larger ones, so recovery can read every acknowledged write.
 */
export const MAX_TRANSACTION_BYTES: number = 256 << 20

/** The minimum space in a transaction beyond the size of its request. */
const MIN_EXTRA_BYTES = 1024

/**
 * Returns the size of the largest transaction that is written. It is twice the largest request. The other
 * half is for what the server adds, above all the identities that replace `auth` in an access list. Apache
 * ZooKeeper can read the same size with the same `jute.maxbuffer`. (`BinaryInputArchive.checkLength`)
 */
export function maxTransactionBytes(maxFrameBytes: number): number {
  return Math.min(maxFrameBytes + Math.max(maxFrameBytes, MIN_EXTRA_BYTES), MAX_TRANSACTION_BYTES)
}

/**
 * Above this share of the heap, writes that need more memory are refused. A growing hash table briefly needs up
 * to a quarter of the heap.
 */
export const FULL_HEAP = 0.7
