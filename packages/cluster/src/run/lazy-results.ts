import type { Clock, Timer } from '@conclave/core'
import { LAZY_RESULTS_MS } from '../base/link/messages.ts'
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
  #fromId: number | undefined
  /** Further lazy attempts have come since the timer was set. */
  #isInUse = false

  constructor(clock: Clock, threads: ReadonlyMap<number, Thread>) {
    this.#clock = clock
    this.#threads = threads
  }

  /** Covers the attempt with this id and all later ones, until the next `collect`. */
  allowFrom(id: number): void {
    if (this.#threads.size === 0) return
    this.#isInUse = this.#fromId !== undefined
    if (this.#isInUse) return
    this.#planLook()
    this.#promise(id)
  }

  /** The attempts up to this id report their results at once. */
  collect(upToId = Infinity): void {
    if (this.#fromId === undefined || upToId < this.#fromId) return
    if (upToId === Infinity) this.#timer!.cancel()
    // In this order, each result is either read here or announced by its thread.
    this.#promise(upToId === Infinity ? undefined : upToId + 1)
    this.#look()
  }

  /** Under steady load the promise goes on, so that the attempts that run across a look stay silent too. */
  #planLook(): void {
    this.#isInUse = false
    this.#timer = this.#clock.setTimer(LAZY_RESULTS_MS, () => {
      if (!this.#isInUse) return this.collect()
      this.#planLook()
      this.#look()
    })
  }

  #promise(fromId: number | undefined): void {
    this.#fromId = fromId
    for (const { memory } of this.#threads.values()) memory.promiseLook(fromId)
  }

  #look(): void {
    for (const thread of this.#threads.values()) thread.look(false)
  }
}
