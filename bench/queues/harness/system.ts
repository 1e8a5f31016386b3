import type { Event } from '../tasks.ts'
import type { TimedEvent } from '../timed.ts'

/** The worker processes of every system. */
export { WORKERS } from '../../cluster/bench-cluster.ts'

/** How many tasks a worker runs at a time. */
export const SLOTS = 100

/** A system under test. */
export interface System<D extends Deployment = Deployment> {
  readonly name: string
  /** `rival` syncs each write, as Conclave does. The goals do not compare Conclave with a `reference`. A `broker` can only `add`. */
  readonly kind: 'conclave' | 'rival' | 'reference' | 'broker'
  /** Additional options of Node.js for the system's processes and its producers. */
  readonly execArgv?: readonly string[]
  /** Installs what is missing. Throws if the system cannot run on this machine. */
  install(): void
  /** `execArgv` contains the options of Node.js for the workers. */
  start(execArgv: readonly string[]): Promise<D>
}

/** The running server and workers of a system. */
export interface Deployment extends AsyncDisposable {
  /** A module whose function `connect(address)` resolves to a `Client`. */
  readonly client: URL
  readonly address: string
  pids(): Promise<Pids>
}

export interface Pids {
  readonly server: readonly number[]
  readonly leader: readonly number[]
  readonly workers: readonly number[]
}

export interface NewTask {
  readonly task: string
  readonly input: Event
  readonly orderKey?: string
  readonly delayMs?: number
}

/** One queue, as a producer sees it. */
export interface Client {
  /** Resolves when the task is durable. Only Conclave uses `names`. */
  add(
    task: string,
    input: TimedEvent,
    names?: { readonly id: string; readonly orderKey: string },
  ): Promise<unknown>
  /** Adds a task, and resolves to its result. */
  run(task: string, input: Event): Promise<unknown>
  addMany(tasks: readonly NewTask[]): Promise<unknown>
  drained(): Promise<unknown>
}

export interface Counts {
  readonly waiting: number
  readonly delayed: number
  readonly running: number
  readonly parked: number
  readonly dead: number
}

/** The additions for the rows that measure only Conclave. */
export interface ConclaveClient extends Client {
  runWithKey(task: string, input: Event, orderKey: string): Promise<unknown>
  pause(): Promise<unknown>
  resume(): Promise<unknown>
  stats(): Promise<Counts>
}
