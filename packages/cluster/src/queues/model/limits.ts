const MIB = 1024 * 1024

/** The leader's memory for one task, not counting its strings. */
export const TASK_BYTES = 96

/** The limits of all queues together, beyond which adds are refused. Other limits derive from these. */
export interface Capacity {
  readonly bytes: number
  readonly tasks: number
}

export const CAPACITY: Capacity = { bytes: 512 * MIB, tasks: 2_000_000 }
/** Children, steps and the inbox may exceed the capacity by this factor, so a full cluster can drain. */
export const RESERVE = 1.25
/** A queue below this share of the capacity takes tasks even if other queues have filled the cluster. */
export const SMALL_QUEUE_SHARE = 1 / 128
/** The share of the capacity that the outcomes of all queues may take in addition. */
export const OUTCOME_SHARE = 1 / 8
/** The share of the capacity that ended tasks may still take in the pages of a full cluster. */
export const WASTE_SHARE = 1 / 16
/**
 * Adds, attempts and timers wait while the log and the changed tasks exceed this share of the capacity. A
 * fold blocks the leader while it packs them, the servers hold them twice meanwhile, and a takeover must
 * replay the log.
 */
export const FOLD_SHARE = 1 / 16

export const MAX_QUEUES = 1_000
/** How many kinds with fixed options a task name may have. Tasks with further options share a mixed kind. */
export const MAX_VARIANTS = 16
/** Each combination of queue, task name and labels has at least one kind. */
export const MAX_KINDS = 10_000

export const TOO_MANY_QUEUES: string = `the cluster has ${MAX_QUEUES} queues with tasks or settings`

export const TOO_MANY_KINDS: string = `the cluster has tasks with ${MAX_KINDS} different combinations of queue, name and labels`

export const MALFORMED_ADD = 'the hub has refused the options of this task: pass them as plain values'

/** Why an add is refused. Waiting helps only if the kind is `room`. */
export type RefusalKind = 'room' | 'queues' | 'kinds' | 'malformed'

const REFUSAL_KINDS = new Map<string, RefusalKind>([
  [TOO_MANY_QUEUES, 'queues'],
  [TOO_MANY_KINDS, 'kinds'],
  [MALFORMED_ADD, 'malformed'],
])

/**
 * Derives the kind of a refusal from its reason. A leader sends each refusal as `full` with a reason, because
 * 0.10.0 producers know no other form. So the texts of these reasons must never change.
 */
export function refusalKindOf(reason: string): RefusalKind {
  return REFUSAL_KINDS.get(reason) ?? 'room'
}

/** The target size of a frame, a commit and a page. One more item still fits the servers' limit of 1 MB. */
export const BATCH_BYTES = 256 * 1024
/** The servers refuse a request of 1 MiB. The rest is for the paths and the access lists of a transaction. */
export const MAX_RECORD_BYTES = 1_000_000

export function jsonBytes(value: unknown): number {
  return value === undefined ? 0 : Buffer.byteLength(JSON.stringify(value))
}

/** The capacity of a leader that may keep this many bytes of tasks. */
export function capacityOf(bytes: number): Capacity {
  return bytes < CAPACITY.bytes
    ? { bytes, tasks: Math.floor((CAPACITY.tasks * bytes) / CAPACITY.bytes) }
    : CAPACITY
}
