import { VirtualClock } from '@conclave/testing'
import type { TaskContext } from '../../../src/base/tasks/task.ts'
import { Batcher } from '../../../src/node/handlers/batcher.ts'

const WAIT_MS = 1

/** The real batcher of one worker. Its batch waits until a history lets it run. */
export class HeldBatch {
  readonly #clock = new VirtualClock()
  readonly #batcher = new Batcher(
    { run: ends => ends.map(resultOf), size: Infinity, waitMs: WAIT_MS },
    this.#clock,
  )

  /** `end` returns the result of the task, or throws its error. */
  join(end: () => unknown, signal: AbortSignal): Promise<unknown> {
    return this.#batcher.add(end, { signal } as TaskContext)
  }

  release(): void {
    void this.#clock.advance(WAIT_MS)
  }
}

function resultOf(end: unknown): unknown {
  try {
    return (end as () => unknown)()
  } catch (error) {
    return error
  }
}
