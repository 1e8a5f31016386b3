/** The tasks of one order key in the queue `q`, or of a queue of their own. */
export interface LaneScript {
  /** Each task runs for this time. A `long` task outlasts all faults. */
  readonly tasks: readonly (number | 'long')[]
  /** Makes the lane a queue with this limit. `Infinity`: its tasks have neither a key nor a limit. */
  readonly concurrency?: number
  /** The tasks share a `key`, and the limit is a `keyConcurrency`. */
  readonly isPerKey?: true
  /** The lease of that queue. */
  readonly leaseMs?: number
  readonly options?: { readonly attempts: number; readonly maxLosses?: number }
  readonly ignoresSignal?: true
  /** The producer cancels the first task this long after the adds. */
  readonly cancelAfterMs?: number
}

export interface HubStory {
  readonly title: string
  /** Of each worker, in each queue. */
  readonly slots: number
  /** How long a task may wait for a slot. */
  readonly slotWaitMs?: number
  readonly lanes: Readonly<Record<string, LaneScript>>
}

export const WORKERS = ['a', 'b', 'c'] as const
const ONCE = { attempts: 1 }

export const HUB_STORIES: Readonly<Record<string, HubStory>> = {
  keys: {
    title: 'tasks have order keys and limits',
    slots: 6,
    lanes: {
      long: { tasks: ['long', 100] },
      second: { tasks: [300, 'long', 100] },
      deaf: { tasks: ['long', 100], ignoresSignal: true },
      late: { tasks: [16_000, 'long', 100], ignoresSignal: true },
      short: { tasks: [700, 700, 700, 700] },
      single: { tasks: [500, 'long', 100], concurrency: 1 },
      pair: { tasks: ['long', 500, 'long', 100, 100], concurrency: 2 },
    },
  },
  once: {
    title: 'tasks have one attempt',
    slots: 6,
    lanes: {
      free: { tasks: [1_000, 2_000, 2_500, 'long'], concurrency: Infinity, options: ONCE },
      short: { tasks: [1_000, 1_000, 1_000], options: ONCE },
      long: { tasks: ['long', 100], options: ONCE },
      losable: { tasks: [500, 'long', 100], options: { attempts: 1, maxLosses: 2 } },
    },
  },
  cancel: {
    title: 'running tasks are cancelled',
    slots: 4,
    lanes: {
      early: { tasks: ['long', 'long', 100], cancelAfterMs: 1_000 },
      middle: { tasks: ['long', 1_000], cancelAfterMs: 3_000 },
      late: { tasks: ['long', 1_000], cancelAfterMs: 9_000 },
      single: { tasks: ['long', 1_000], concurrency: 1, cancelAfterMs: 3_000 },
    },
  },
  settings: {
    title: 'queues have leases of their own, and limits for keys',
    slots: 2,
    lanes: {
      costly: { tasks: [500, 'long', 100], concurrency: 1, leaseMs: 22_000 },
      dropped: { tasks: ['long', 1_000], concurrency: 1, leaseMs: 22_000, cancelAfterMs: 3_000 },
      perKey: { tasks: [500, 'long', 100], concurrency: 1, isPerKey: true },
      once: { tasks: ['long', 1_000], options: ONCE, cancelAfterMs: 3_000 },
      onceLimited: { tasks: [1_000, 'long', 100], concurrency: 1, options: ONCE },
    },
  },
  crowd: {
    title: 'workers fetch tasks ahead',
    slots: 1,
    slotWaitMs: 1_500,
    lanes: Object.fromEntries(
      Array.from({ length: 12 }, (_, at) => [`key${at}`, { tasks: [2, 2, 2, 2, 40, 40] }]),
    ),
  },
}
