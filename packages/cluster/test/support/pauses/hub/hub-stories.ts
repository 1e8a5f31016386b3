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
  /** Lanes that name one queue share it. */
  readonly queue?: string
  readonly options?: {
    readonly attempts?: number
    readonly maxLosses?: number
    readonly expiresInMs?: number
    readonly backoff?: { readonly delayMs: number }
  }
  /** Each task has a shorter delay than the task before it, by this much. So they start in reverse. */
  readonly delayStepMs?: number
  /** The first attempt at each task throws. */
  readonly failsOnce?: true
  /** The producer adds the tasks only after this time. */
  readonly addAfterMs?: number
  readonly ignoresSignal?: true
  /** The producer cancels the first task this long after the adds. */
  readonly cancelAfterMs?: number
}

export interface HubStory {
  readonly title: string
  /** Of each worker, in each queue. */
  readonly slots: number
  /** How long a task may wait for a slot. `Infinity`: the story checks no waits. */
  readonly slotWaitMs?: number
  /** Makes each handler `batched`. */
  readonly batches?: { readonly size: number; readonly waitMs: number }
  /** The network latency of each worker. */
  readonly latenciesMs?: readonly number[]
  readonly lanes: Readonly<Record<string, LaneScript>>
}

export const WORKERS = ['a', 'b', 'c'] as const
const ONCE = { attempts: 1 }
const free = (count: number, runMs: number | 'long') => ({
  tasks: Array(count).fill(runMs),
  concurrency: Infinity,
})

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
  deadlines: {
    title: 'tasks expire, or come during a fault',
    slots: 2,
    latenciesMs: [1, 5, 30],
    slotWaitMs: Infinity,
    lanes: {
      overdue: { ...free(3, 5_000), options: { expiresInMs: 2_000 } },
      urgent: { ...free(6, 100), options: { expiresInMs: 2_000 }, addAfterMs: 1_500 },
      keyed: { tasks: [4_000, 100], options: { expiresInMs: 3_000 } },
      later: { ...free(6, 100), options: ONCE, addAfterMs: 6_000 },
    },
  },
  batches: {
    title: 'batches mix all kinds of tasks',
    slots: 2,
    batches: { size: 4, waitMs: 3_000 },
    slotWaitMs: Infinity,
    lanes: {
      first: { tasks: [20_000, 100] },
      second: { tasks: [20_000, 100] },
      once: { ...free(6, 20_000), queue: 'q', options: ONCE },
      retried: { ...free(3, 1_000), queue: 'q', options: { attempts: 4 } },
      urgent: { ...free(2, 100), options: { expiresInMs: 2_000 } },
    },
  },
  retries: {
    title: 'tasks start in another order than that of their adds',
    slots: 1,
    latenciesMs: [30, 5, 1],
    slotWaitMs: Infinity,
    lanes: {
      costly: {
        tasks: [100, 100, 100, 100, 100, 'long', 'long', 'long'],
        concurrency: Infinity,
        leaseMs: 22_000,
        delayStepMs: 50,
      },
      last: { ...free(8, 6_000), failsOnce: true, options: { attempts: 2, backoff: { delayMs: 800 } } },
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
