// On Node.js 20, each call of `AbortSignal.any` leaves an entry in its sources for good. So a long-lived signal, such
// as a shutdown signal, must not be a source of each request's signal.

import { Cancellation } from './cancellation.ts'

type Follower = WeakRef<Cancellation>

const groups = new WeakMap<AbortSignal, FollowerGroup>()
const collected = new FinalizationRegistry<readonly [FollowerGroup, Follower]>(([group, follower]) =>
  group.remove(follower),
)

/** The result aborts with `source`, for as long as somebody holds the result. `source` may be a polyfill's. @internal */
export function followWeakly(source: AbortSignal): Cancellation {
  const cancellation = new Cancellation()
  if (!groups.has(source)) groups.set(source, new FollowerGroup(source))
  if (source.aborted) cancellation.abort(source.reason)
  else groups.get(source)!.add(cancellation)
  return cancellation
}

/** The followers of one signal share a listener, so that Node.js warns of no leak. */
class FollowerGroup {
  readonly #source: AbortSignal
  readonly #followers = new Set<Follower>()
  readonly #onAbort = (): void => {
    for (const follower of this.#followers) follower.deref()?.abort(this.#source.reason)
  }

  constructor(source: AbortSignal) {
    this.#source = source
  }

  add(cancellation: Cancellation): void {
    const follower = new WeakRef(cancellation)
    if (this.#followers.add(follower).size === 1) this.#source.addEventListener('abort', this.#onAbort)
    collected.register(cancellation, [this, follower])
  }

  remove(follower: Follower): void {
    this.#followers.delete(follower)
    if (this.#followers.size === 0) this.#source.removeEventListener('abort', this.#onAbort)
  }
}
