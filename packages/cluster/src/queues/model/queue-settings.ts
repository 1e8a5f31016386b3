import type { RateLimit } from '../../base/tasks/task-options.ts'

/** The settings of a queue. The servers store them, so they hold in the whole cluster. */
export interface QueueSettings {
  /** A paused queue accepts tasks, and hands out none. */
  readonly isPaused: boolean
  /** How many tasks of the queue may run at a time. Default: no limit. */
  readonly concurrency?: number | undefined
  /** How many tasks of the queue may start in a period. Default: no limit. */
  readonly rateLimit?: RateLimit | undefined
  /** How many tasks with the same `key` may run at a time. Default: no limit. */
  readonly keyConcurrency?: number | undefined
  /** How many tasks with the same `key` may start in a period. Default: no limit. */
  readonly keyRateLimit?: RateLimit | undefined
  /**
   * For how many milliseconds an absent worker of a hub keeps the queue's running tasks, if the hub's lease is shorter. Choose it
   * for long and costly tasks. Default: the hub's lease, and only for exclusive tasks.
   */
  readonly leaseMs?: number | undefined
  /** The limit for the size of the queue's tasks, dead letters and remembered keys. Default 256 MiB. */
  readonly maxBytes: number
  /**
   * How long the outcome of a task can be read, in milliseconds. Without a store, all queues share 64 MiB for
   * this. With 0, only a waiting `result()` gets the outcome. A change also applies to the outcomes that exist.
   * Default one hour.
   */
  readonly retentionMs: number
  /**
   * How many milliseconds a dead letter stays. With 0, a failure is a plain outcome. A change also applies to the
   * dead letters that exist. Default 14 days.
   */
  readonly deadLetterMs: number
  /** The queue keeps only this many outcomes. The older ones expire a moment later. Default: no limit. */
  readonly maxOutcomes?: number | undefined
  /** Like `maxOutcomes`, for dead letters. Default: no limit. */
  readonly maxDeadLetters?: number | undefined
  /** Whether outcomes also keep the input, and each attempt's times, worker and logs. Default `false`. */
  readonly keepDetails?: boolean | undefined
  /** Whether tasks with different names or options take turns, instead of beginning in the order of their adds. Default `false`. */
  readonly namesTakeTurns?: boolean | undefined
  /**
   * The task to add when a task of this queue fails for good, in the same commit. Its input is a `FailedTask`, and its own failure
   * adds no further task. `queue` defaults to this queue. Default: no task.
   */
  readonly failureTask?: { readonly task: string; readonly queue?: string | undefined } | undefined
}

/** `null` restores the default. */
export type QueueChanges = { readonly [Name in keyof QueueSettings]?: QueueSettings[Name] | null | undefined }

export const DEFAULT_SETTINGS: QueueSettings = Object.freeze({
  isPaused: false,
  maxBytes: 256 * 1024 * 1024,
  retentionMs: 3_600_000,
  deadLetterMs: 14 * 24 * 3_600_000,
})

/** Returns the settings that differ from the defaults after these changes. */
export function withChanges(stored: Partial<QueueSettings>, changes: QueueChanges): Partial<QueueSettings> {
  const all = Object.entries({ ...stored, ...changes })
  return Object.fromEntries(
    all.filter(([name, value]) => value !== null && value !== DEFAULT_SETTINGS[name as keyof QueueSettings]),
  )
}

/** Whether the tasks that workers hold in advance could break the new settings. */
export function isStricter(after: QueueSettings, before: QueueSettings): boolean {
  const isLower = (name: 'concurrency' | 'keyConcurrency'): boolean =>
    (after[name] ?? Infinity) < (before[name] ?? Infinity)
  const isNew = (name: 'rateLimit' | 'keyRateLimit'): boolean =>
    after[name] !== undefined &&
    (after[name].max !== before[name]?.max || after[name].durationMs !== before[name].durationMs)
  return (
    after.isPaused ||
    after.namesTakeTurns !== before.namesTakeTurns ||
    isLower('concurrency') ||
    isLower('keyConcurrency') ||
    isNew('rateLimit') ||
    isNew('keyRateLimit')
  )
}
