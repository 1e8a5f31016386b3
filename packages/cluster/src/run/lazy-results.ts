import type { Clock, Timer } from '@conclave/core'
import { LAZY_RESULTS_MS } from '../link/messages.ts'
import type { RunningThread } from './thread-handle.ts'

type Thread = Pick<RunningThread, 'memory' | 'look'>

/**
 * Lets shared threads leave results in their memory without waking the node, which collects them a moment later. A report of
 * each result would wake the node and the leader, and cost more than a short task.
 */
export class LazyResults {
  readonly #clock: Clock
  readonly #threads: ReadonlyMap<number, Thread>
  #timer: Timer | undefined

  constructor(clock: Clock, threads: ReadonlyMap<number, Thread>) {
    this.#clock = clock
    this.#threads = threads
  }

  /** Covers the attempt with this id and all later ones, until the next `collect`. */
  allowFrom(id: number): void {
    if (this.#timer !== undefined || this.#threads.size === 0) return
    this.#timer = this.#clock.setTimer(LAZY_RESULTS_MS, () => this.collect())
    for (const { memory } of this.#threads.values()) memory.promiseLook(id)
  }

  collect(): void {
    if (this.#timer === undefined) return
    this.#timer.cancel()
    this.#timer = undefined
    for (const thread of this.#threads.values()) {
      // In this order, each result is either read here or announced by its thread.
      thread.memory.promiseLook(undefined)
      thread.look(false)
    }
  }
}
