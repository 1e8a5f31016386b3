const MIB = 1024 * 1024

/** What the leader needs in memory for each task, besides its texts. */
export const TASK_BYTES = 96

/** What all queues together may hold. Beyond it, the leader refuses adds. The other sizes of a cluster follow from it. */
export interface Capacity {
  readonly bytes: number
  readonly tasks: number
}

export const CAPACITY: Capacity = { bytes: 512 * MIB, tasks: 2_000_000 }
/** Children, steps and the inbox may exceed the capacity by this factor. Otherwise a full cluster could never drain. */
export const RESERVE = 1.25
/** A queue below this share of the capacity takes tasks even if other queues have filled the cluster. */
export const SMALL_QUEUE_SHARE = 1 / 128
/** The share of the capacity that the outcomes of all queues may take in addition. */
export const OUTCOME_SHARE = 1 / 8
/** The share of the capacity that ended tasks may still take in the pages of a full cluster. */
export const WASTE_SHARE = 1 / 16
/**
 * Adds, attempts and timers wait while the log and the changed tasks exceed this share of the capacity. A fold blocks the leader
 * while it packs them, the servers hold them twice meanwhile, and a takeover must replay the log.
 */
export const FOLD_SHARE = 1 / 16

export const MAX_QUEUES = 1_000
/** A task name has up to this many kinds with fixed options. Its further tasks share a mixed kind, and keep their own options. */
export const MAX_VARIANTS = 16
/** Each combination of queue, task name and labels has at least one kind. */
export const MAX_KINDS = 10_000

/** A frame, a commit and a page end at this size. With one more item, each stays below the servers' limit of 1 MB. */
export const BATCH_BYTES = 256 * 1024
/** The servers refuse a request of 1 MiB. The rest is for the paths and the access lists of a transaction. */
export const MAX_RECORD_BYTES = 1_000_000
