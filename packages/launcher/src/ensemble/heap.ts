import { UsageError } from '@conclave/core'

/**
 * The most that one cluster keeps on each server, in MiB. These are the rows of docs/guides/capacity.md, which a test of the
 * package `cluster` derives from the limits of queues and jobs.
 */
export const CLUSTER_MIB = {
  tasks: 768,
  endedTasks: 64,
  log: 128,
  outcomes: 64,
  inbox: 72,
  valueCopies: 64,
  jobs: 1_024,
} as const

/** How many replies to reads a server caches. With Apache's default of 400, large znodes would take another 400 MiB. */
export const CACHED_REPLIES = 32

/** Apache keeps this many transactions for followers that lag, and refuses a lower `commitLogCount`. */
const CACHED_TRANSACTIONS = 500
/** It keeps each of them as the request, as the transaction, and as the packet for followers. */
const COPIES = 3

/** What Apache ZooKeeper caches besides the znodes, in MiB. A transaction and a reply have at most 1 MiB. */
export const CACHE_MIB: number = COPIES * CACHED_TRANSACTIONS + CACHED_REPLIES

/** The garbage collector needs free memory, too. */
const HEADROOM = 1.1

/** The heap of a generated server, in GiB. It holds one cluster that is at all its limits at once. */
export const HEAP_GIB: number = Math.ceil(
  (HEADROOM * Object.values(CLUSTER_MIB).reduce((sum: number, mib) => sum + mib, CACHE_MIB)) / 1_024,
)

/** The pinned release keeps one copy fewer of each transaction. */
const PINNED_CACHE_MIB = CACHE_MIB - CACHED_TRANSACTIONS
const MIN_MEMORY_MIB = 2_048

/** @internal */
export interface HeapPlan {
  readonly javaOptions: string
  /** How much the server holds beside full caches. */
  readonly znodesMib: number
}

/** Plans a server of the pinned release on a machine with this memory. Throws `UsageError`. @internal */
export function planHeap(memoryBytes: number): HeapPlan {
  const memoryMib = memoryBytes / 2 ** 20
  if (memoryMib < MIN_MEMORY_MIB) {
    throw new UsageError(
      "--memory must be at least 2GB, because Apache's cache of transactions can take half of that",
    )
  }
  const heapMib = Math.floor((memoryMib * 2) / 3)
  // In a small heap, G1 rounds each large znode up to whole regions, which can double its size.
  const collector = heapMib < HEAP_GIB * 1_024 ? ' -Xmn32m -XX:+UseSerialGC' : ''
  return {
    javaOptions: `-Xmx${heapMib}m${collector}`,
    znodesMib: Math.floor(heapMib / HEADROOM) - PINNED_CACHE_MIB,
  }
}
