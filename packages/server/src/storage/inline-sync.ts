import { BlockingFile, type Clock } from '@conclave/core'

/** A disk that takes longer on average gains little from the saved hops, and would keep requests waiting. */
const FAST_SYNC_MS = 2
/** Weight of a new sync in the average. After a sync of a second, the next fifty go to a thread. */
const AVERAGE_WEIGHT = 0.1

export interface InlineSyncOptions {
  readonly clock: Clock
  /** Whether the event loop has had nothing else to do since the last call. */
  readonly isQuiet: () => boolean
  /** The event loop has waited for a slow sync, and has read no requests meanwhile. */
  readonly onStalled: () => void
}

/** Syncs in the event loop while the server is quiet and its disk is fast. That saves two hops between threads for each write. */
export class InlineSync {
  readonly #options: InlineSyncOptions
  #averageMs = 0
  #startMs = 0

  constructor(options: InlineSyncOptions) {
    this.#options = options
  }

  /** Call this before each batch. Returns whether `sync` may follow. */
  begin(): boolean {
    this.#startMs = this.#options.clock.nowMs()
    return this.#options.isQuiet() && this.#averageMs < FAST_SYNC_MS
  }

  sync(descriptor: number): void {
    new BlockingFile(descriptor).sync()
    if (this.#elapsedMs * AVERAGE_WEIGHT >= FAST_SYNC_MS) this.#options.onStalled()
  }

  /** The batch is on the disk, in whichever way. */
  end(): void {
    this.#averageMs += (this.#elapsedMs - this.#averageMs) * AVERAGE_WEIGHT
  }

  get #elapsedMs(): number {
    return this.#options.clock.nowMs() - this.#startMs
  }
}
