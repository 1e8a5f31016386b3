// Each waiter of a recipe needs the list of all waiters. If each read its own list, a burst of n waiters would cost n² names, and
// delay the other replies of the connection until its leases end.

import { deferred, orAborted, type Deferred } from '@conclave/core'
import type { Stat } from '@conclave/protocol'
import type { Operations } from '../operations.ts'
import { outsideRequests } from '../shedding/request-context.ts'
import type { Watcher } from '../watches/watched-event.ts'

type Client = Pick<Operations, 'getChildren' | 'forgetWatcher'>

/** Several callers get the same object, so nobody may modify it. */
interface Listing {
  readonly children: readonly string[]
  readonly stat: Stat
}

interface ListOptions {
  readonly watch?: Watcher | undefined
  /** Ends this caller's wait, and removes its watch. */
  readonly signal?: AbortSignal | undefined
}

/** By client and path, while a request is in flight: the round that follows that request, once a caller waits for it. */
const nextRounds = new WeakMap<Client, Map<string, Round | undefined>>()

/**
 * Like `getChildren`, but a client has at most one such request in flight for each path. All calls that arrive meanwhile share
 * the next request. A call never joins a request that is already sent, so its list shows all earlier writes of this client.
 * After an abort, it rejects with the signal's reason.
 *
 * @internal
 */
export function listShared(zk: Client, path: string, options: ListOptions = {}): Promise<Listing> {
  const rounds = nextRounds.get(zk) ?? new Map<string, Round | undefined>()
  nextRounds.set(zk, rounds)
  const send = (round: Round | undefined): void => {
    if (round === undefined) return void rounds.delete(path)
    rounds.set(path, undefined)
    void round.send().then(() => send(rounds.get(path)))
  }
  const round = rounds.get(path) ?? new Round(zk, path)
  const listing = round.join(options)
  if (rounds.has(path)) rounds.set(path, round)
  else send(round)
  return listing
}

/** Returns a function that calls `derive` once per list, however many waiters share that list. @internal */
export function oncePerList<T>(
  derive: (children: readonly string[]) => T,
): (children: readonly string[]) => T {
  const results = new WeakMap<readonly string[], T>()
  return children => {
    if (!results.has(children)) results.set(children, derive(children))
    return results.get(children)!
  }
}

/** One request, and the callers that share it. */
class Round {
  readonly #zk: Client
  readonly #path: string
  readonly #listing: Deferred<Listing> = deferred()
  /** Each watcher, with the function that stops following its signal. */
  readonly #watchers = new Map<Watcher, () => void>()

  constructor(zk: Client, path: string) {
    this.#zk = zk
    this.#path = path
  }

  join({ watch, signal }: ListOptions): Promise<Listing> {
    if (watch !== undefined && signal?.aborted !== true && !this.#watchers.has(watch)) {
      const leave = (): void => {
        this.#watchers.delete(watch)
        this.#forgetIfUnwatched()
      }
      signal?.addEventListener('abort', leave, { once: true })
      this.#watchers.set(watch, () => signal?.removeEventListener('abort', leave))
    }
    return orAborted(this.#listing.promise, signal)
  }

  /** Never rejects. */
  async send(): Promise<void> {
    const watch = this.#watchers.size === 0 ? undefined : this.#onEvent
    try {
      // Load shedding must not end the list with the HTTP request of one caller.
      this.#listing.resolve(await outsideRequests(() => this.#zk.getChildren(this.#path, { watch })))
      // The reply sets the watch, and it can come after the last watcher has left.
      if (watch !== undefined) this.#forgetIfUnwatched()
    } catch (error) {
      this.#takeWatchers()
      this.#listing.reject(error)
    }
  }

  readonly #onEvent: Watcher = event => {
    for (const watcher of this.#takeWatchers()) watcher(event)
  }

  #takeWatchers(): Watcher[] {
    const watchers = [...this.#watchers.keys()]
    for (const unfollow of this.#watchers.values()) unfollow()
    this.#watchers.clear()
    return watchers
  }

  #forgetIfUnwatched(): void {
    if (this.#watchers.size === 0) this.#zk.forgetWatcher(this.#path, this.#onEvent)
  }
}
