import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, warnAloud, orAborted, TimeoutError, type Deferred, type Timer } from '@conclave/core'
import type { Lease, OwnedPartition } from '@conclave/recipes'
import { messageWithCause } from '../fetch-failure.ts'
import { nameOf } from '../service/candidacy.ts'
import { Term } from '../service/term.ts'
import { FailureMark } from './failure-mark.ts'
import { lockOf, type ShardPaths } from './shard-records.ts'
import type { OwnedShard, ShardLease } from './shards.ts'

/** The next owner holds a request this long while it waits for the lock. The caller's backoff would lengthen the pause. */
export const LOCK_WAIT_MS = 1_000

/** A load that takes longer is a problem, and its requests wait at their callers. The load itself continues. */
export const SLOW_LOAD_MS = 10_000

/** A load hangs after this time, which leaves half of the default timeout of `fetchOwner` to the next owner. */
export const HUNG_LOAD_MS = 15_000

/** A load does not hang before it has taken this many times as long as the slowest successful load. */
const HUNG_LOAD_FACTOR = 1.5

export interface SlotContext<State> {
  readonly zk: ZooKeeper
  readonly paths: ShardPaths
  readonly load: (lease: ShardLease) => State | PromiseLike<State>
  readonly onChange: () => void
  /** The slowest successful load of any replica. No load hangs while this is `undefined`. */
  readonly slowestLoadMs: () => number | undefined
  readonly onLoaded: (durationMs: number) => void
  /** The load has thrown or hangs, although the shard's previous load had worked. The text is for the agent. */
  readonly onNewFailure: (failure: string) => void
}

/** One shard at one replica, from its assignment until it moves away. Each lease in this time has its own term and its own load. */
export class ShardSlot<State> {
  /** `failed` lasts through the retries, until a load succeeds. */
  phase: 'waiting' | 'loading' | 'slow' | 'hung' | 'failed' | 'serving' | 'moved' = 'waiting'
  readonly #context: SlotContext<State>
  readonly #shard: number
  #serving: { readonly term: Term<Lease>; readonly owned: OwnedShard<State> } | undefined
  /** Whether the shard had failed at its previous owner, and has not loaded since. `undefined` until that is known. */
  #wasBroken: boolean | undefined
  /** The requests that wait for the next phase. */
  readonly #waiters = new Set<Deferred<void>>()

  constructor(context: SlotContext<State>, shard: number) {
    this.#context = context
    this.#shard = shard
  }

  /** Whether the outcome of the load is open. A restart does not wait for a shard that was already too slow for its previous owner. */
  get isLoading(): boolean {
    return this.phase === 'waiting' || this.phase === 'loading' || (this.phase === 'slow' && !this.#wasBroken)
  }

  get isFailing(): boolean {
    return this.phase === 'slow' || this.needsOtherOwner
  }

  get needsOtherOwner(): boolean {
    return this.phase === 'hung' || this.phase === 'failed'
  }

  /** Whether the load throws here, and had failed at the previous owner too. */
  get isCorrupt(): boolean {
    return this.phase === 'failed' && this.#wasBroken === true
  }

  /** Set while the shard admits requests. */
  get admitting(): { readonly term: Term<Lease>; readonly owned: OwnedShard<State> } | undefined {
    return this.#serving?.term.isAdmitting === true ? this.#serving : undefined
  }

  /** Waits while the shard is about to serve. */
  async untilDecided(): Promise<void> {
    if (this.phase === 'waiting') await this.#untilChanged(LOCK_WAIT_MS)
    while (this.phase === 'loading') await this.#untilChanged(SLOW_LOAD_MS)
  }

  onMoved(): void {
    this.#enter('moved')
  }

  /** Resolves when the lease may be released. Rejects if the load fails. */
  async own({ lease, signal }: OwnedPartition): Promise<void> {
    if (signal.aborted) return
    const { zk, paths } = this.#context
    const term = new Term(zk, lockOf(paths, this.#shard), lease)
    const end = (): void => {
      term.end(shutdownOf(zk).hasBegun('leave') ? 'closed' : 'released')
      this.#serving = undefined
      if (this.phase !== 'failed') this.#enter('waiting')
    }
    // The term passes on the reason of a lease that has ended, so its listener must come first.
    const serving = term.serve(held => this.#load(term, held))
    if (signal.aborted) end()
    signal.addEventListener('abort', end)
    // A load that outlives its lease must not keep this replica from asking for the lock again.
    await orAborted(serving, lease.signal).finally(() => signal.removeEventListener('abort', end))
  }

  async #load(term: Term<Lease>, held: Lease): Promise<void> {
    const { zk, paths, load, onLoaded, onNewFailure } = this.#context
    const { clock } = zk.platform
    const shard = this.#shard
    const mark = new FailureMark(zk, paths, shard, term.leadership)
    void mark.existed.then(existed => (this.#wasBroken ??= existed))
    if (this.phase !== 'failed') this.#enter('loading')
    const startMs = clock.nowMs()
    // A move does not wait for a slow load, because the load may never end.
    const abandoning = new AbortController()
    let timer: Timer | undefined = clock.setTimer(SLOW_LOAD_MS, () => {
      if (!term.isAdmitting) return
      if (this.phase === 'loading') this.#enter('slow')
      void mark.set(new TimeoutError(`the load of shard ${shard}`, SLOW_LOAD_MS))
      term.onEnd(() => abandoning.abort())
      timer = this.#watchForHang()
    })
    held.signal.addEventListener('abort', () => timer?.cancel())
    try {
      const state = await orAborted(Promise.resolve(load({ ...held, shard })), abandoning.signal)
      timer?.cancel()
      if (held.signal.aborted) return
      this.#serving = { term, owned: { ...term.leadership, shard, state } }
      this.#wasBroken = false
      onLoaded(clock.nowMs() - startMs)
      this.#enter('serving')
      await mark.clear()
    } catch (error) {
      timer?.cancel()
      if (held.signal.aborted) return
      await mark.set(error)
      if (this.phase !== 'failed') {
        warnAloud(shutdownOf(zk).settings.logger, 'a shard cannot be loaded', {
          path: lockOf(paths, shard),
          reason: messageWithCause(error),
        })
        if (!this.#wasBroken) onNewFailure(`the load of shard ${shard} has thrown ${nameOf(error)}`)
      }
      this.#enter('failed')
      throw error
    }
  }

  /** Starts when the load becomes slow. A shard that was too slow for its previous owner stays here, so that its load can finish. */
  #watchForHang(): Timer | undefined {
    const { zk, slowestLoadMs, onNewFailure } = this.#context
    const slowestMs = slowestLoadMs()
    if (slowestMs === undefined || this.#wasBroken !== false) return undefined
    const limitMs = Math.max(HUNG_LOAD_MS, HUNG_LOAD_FACTOR * slowestMs)
    return zk.platform.clock.setTimer(limitMs - SLOW_LOAD_MS, () => {
      if (this.phase !== 'slow') return
      onNewFailure(
        `the load of shard ${this.#shard} has not finished in ${limitMs / 1_000} s, although earlier loads took at most ${slowestMs / 1_000} s`,
      )
      this.#enter('hung')
    })
  }

  #enter(phase: ShardSlot<State>['phase']): void {
    if (this.phase === 'moved' || this.phase === phase) return
    this.phase = phase
    for (const { resolve } of this.#waiters) resolve()
    this.#context.onChange()
  }

  async #untilChanged(maxMs: number): Promise<void> {
    const waiter = deferred()
    const timer = this.#context.zk.platform.clock.setTimer(maxMs, waiter.resolve)
    this.#waiters.add(waiter)
    await waiter.promise
    this.#waiters.delete(waiter)
    timer.cancel()
  }
}
