import type { Clock } from '@conclave/core'
import type { LogRecord } from '../../../src/queues/ledger/records.ts'
import type { QueuedTask } from '../../../src/queues/client/queued-task.ts'
import type { QueuedTaskOptions } from '../../../src/base/tasks/queue-options.ts'
import type { Plan } from './flow-plan.ts'

/** The input of a simulated task says what the task does. */
export interface Script {
  /** Unique, and rising in the order of the calls of `add`. */
  readonly serial: number
  readonly runMs: number
  /** The attempts up to this number throw. */
  readonly failures: number
  readonly padding?: string | undefined
  /** Only for a flow, which ignores the other fields. */
  readonly plan?: Plan | undefined
}

/** A call of `add`, and what its caller has learned. */
export interface Add {
  readonly script: Script
  readonly producer: string
  readonly queue: string
  readonly options: QueuedTaskOptions
  readonly atMs: number
  readonly calledTick: number
  /** `pending` remains if the producer dies. */
  state: 'pending' | 'added' | 'not-applied' | 'unknown'
  addedTick?: number
  task?: QueuedTask
  /** The value of `result()`, or the code of its error. */
  result?: unknown
}

/** An attempt that has begun on a worker. */
export interface Run {
  readonly taskId: string
  readonly serial: number
  readonly nodeId: string
  readonly attempt: number
  readonly assignedAtMs: number
  readonly startedAtMs: number
  readonly startTick: number
  /** The leader no longer counts an aborted attempt, although it takes a while to stop. */
  abortTick?: number
  endTick?: number
}

/** A durable record. */
export interface Logged {
  readonly record: LogRecord
  readonly text: string
  /** See `History.tick`. */
  readonly tick: number
}

/** Everything that one run of the simulation has observed. */
export class History {
  readonly adds: Add[] = []
  readonly runs: Run[] = []
  readonly log: Logged[] = []
  /** By task and name: the ticks at which a step has begun, and the values that the task has got. */
  readonly stepRuns = new Map<string, number[]>()
  readonly seen = new Map<string, Set<unknown>>()
  /** By the id of the job of a `map`: its task, and the tick of each complete submission, by the zxid of its creation. */
  readonly childJobs = new Map<string, { readonly parentId: string; readonly ticks: Map<bigint, number> }>()
  /** The ticks at which terms have begun. */
  readonly takeovers: number[] = []
  readonly problems: string[] = []
  /** How often each interesting thing has happened. A test can see whether its seeds reach it. */
  readonly counts = new Map<string, number>()
  readonly #events: string[] = []
  readonly #clock: Clock
  #ticks = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Orders events within one millisecond of virtual time. */
  tick(): number {
    return ++this.#ticks
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
  }

  tell(event: string, subject: string): void {
    this.count(event)
    this.#events.push(`${this.#clock.nowMs()} ms, tick ${this.tick()}: ${event}: ${subject}`)
  }

  readonly fail = (error: unknown): void => {
    this.problems.push(error instanceof Error ? error.stack! : String(error))
  }

  /** Throws an error with the first problems and all faults. */
  assertNoProblems(): void {
    if (this.problems.length > 0) throw new Error([...this.problems.slice(0, 3), ...this.#events].join('\n'))
  }
}
