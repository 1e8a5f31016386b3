import { oldGenerationBytes } from '@conclave/core'
import { OverloadedError } from '../../base/tasks/overloaded-error.ts'
import type { Entry } from './outbox.ts'

/** The most tasks that wait for their answer. Each needs about 1 KB besides its input. */
export const MAX_OPEN_TASKS = 1_000_000
/** As much as an empty queue takes by default. */
export const MAX_OPEN_BYTES = 256 * 1024 * 1024
/** A large heap raises the byte limit to this share, because busy, large or several queues take more than that. */
const HEAP_SHARE = 1 / 4

const ADVICE =
  'await each add, or pass an iterator to addMany, which reads it as fast as the queue takes tasks'

/** Bounds the memory of the tasks and events that wait in this process for their answer. */
export class OpenAdds {
  readonly #maxBytes: number
  #tasks = 0
  #bytes = 0
  /**
   * All refusals share this error. A loop without `await` may be refused a million times, and each new error
   * would keep a stack.
   */
  #refusal: Error | undefined

  constructor(heapBytes: number = oldGenerationBytes()) {
    this.#maxBytes = Math.max(MAX_OPEN_BYTES, heapBytes * HEAP_SHARE)
  }

  /** Throws `OverloadedError` at a limit. Below the limits, a call of any size is welcome. */
  assertRoom(): void {
    if (this.#tasks < MAX_OPEN_TASKS && this.#bytes < this.#maxBytes) return
    const what =
      this.#tasks < MAX_OPEN_TASKS ? `${Math.floor(this.#maxBytes / 2 ** 20)} MiB of` : MAX_OPEN_TASKS
    throw (this.#refusal ??= Object.assign(new OverloadedError('this process has'), {
      message: `${what} tasks and events already wait in this process for their queues; ${ADVICE}`,
    }))
  }

  /** Counts the tasks of one call until the returned function is called. A character counts as a byte. */
  hold(tasks: number, bytes: number): () => void {
    this.#count(1, tasks, bytes)
    return () => this.#count(-1, tasks, bytes)
  }

  /** Counts the only entry of a call until it has its answer. */
  track(entry: Entry): Entry {
    const { resolve, reject } = entry
    // Take the size now, because an upload replaces the line.
    const bytes = entry.line.length
    this.#count(1, 1, bytes)
    entry.resolve = (id, status) => (this.#count(-1, 1, bytes), resolve(id, status))
    entry.reject = error => (this.#count(-1, 1, bytes), reject(error))
    return entry
  }

  /** One call counts as at most half of a limit, so that a huge `addMany` locks out no other add. */
  #count(sign: 1 | -1, tasks: number, bytes: number): void {
    this.#tasks += sign * Math.min(tasks, MAX_OPEN_TASKS / 2)
    this.#bytes += sign * Math.min(bytes, this.#maxBytes / 2)
    this.#refusal = undefined
  }
}
