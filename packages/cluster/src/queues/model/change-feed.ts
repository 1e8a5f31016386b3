import { deferred, type Clock } from '@conclave/core'
import type { Change, Changes, FeedPosition } from './questions.ts'

/** A reader that is further behind misses changes. */
export const FEED_LENGTH = 65_536
export const FEED_CHARS = 16 * 1024 * 1024
const PER_ANSWER = { changes: 8_192, chars: 1024 * 1024 }
/** How long a request for changes waits. The leader does not learn that its reader has left. */
const POLL_MS = 10_000

/** The latest changes of one topic. Readers ask for them, so a slow reader costs no more than a fast reader. */
export class ChangeFeed {
  readonly #id: number
  /** A ring: the change with the number `n` is at `n % FEED_LENGTH`. */
  readonly #changes: (Change | undefined)[] = []
  readonly #waiters = new Set<() => void>()
  #oldest = 0
  #next = 0
  #chars = 0

  constructor(id: number) {
    this.#id = id
  }

  push(change: Change): void {
    this.#chars += charsOf(change)
    for (; this.#next - this.#oldest === FEED_LENGTH || this.#chars > FEED_CHARS; this.#oldest++) {
      this.#chars -= charsOf(this.#changes[this.#oldest % FEED_LENGTH]!)
      this.#changes[this.#oldest % FEED_LENGTH] = undefined
    }
    this.#changes[this.#next++ % FEED_LENGTH] = change
    this.wake()
  }

  /** Without a position, the reader starts at the present. */
  read(from: FeedPosition | undefined): Changes {
    const wanted = from === undefined ? this.#next : from.feed === this.#id ? from.next : -1
    const changes: Change[] = []
    let next = Math.max(this.#oldest, wanted)
    const end = Math.min(this.#next, next + PER_ANSWER.changes)
    for (let chars = 0; next < end && chars < PER_ANSWER.chars; chars += charsOf(changes.at(-1)!))
      changes.push(this.#changes[next++ % FEED_LENGTH]!)
    return { feed: this.#id, next, hasMissed: wanted < this.#oldest, changes }
  }

  /** Like `read`, but a reader that has seen everything waits some seconds for a change. */
  async poll(from: FeedPosition | undefined, clock: Clock): Promise<Changes> {
    if (from?.feed === this.#id && from.next === this.#next) {
      const { promise, resolve } = deferred<void>()
      const timer = clock.setTimer(POLL_MS, resolve, { unref: true })
      this.#waiters.add(resolve)
      await promise
      timer.cancel()
      this.#waiters.delete(resolve)
    }
    return this.read(from)
  }

  /** Ends the waits of `poll`. */
  wake(): void {
    for (const resolve of this.#waiters) resolve()
  }
}

function charsOf({ 4: details }: Change): number {
  return (details?.failure?.error ?? details?.value ?? '').length + (details?.ownId?.length ?? 0)
}
