import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, messageOf, orAborted, TimeoutError, type Deferred } from '@conclave/core'
import type { Lease, OwnedPartition } from '@conclave/recipes'
import { Term } from '../service/term.ts'
import { FailureMark } from './failure-mark.ts'
import { lockOf, type ShardPaths } from './shard-records.ts'
import type { OwnedShard, ShardLease } from './shards.ts'

/** The next owner holds a request this long while it waits for the lock. The caller's backoff would lengthen the pause. */
export const LOCK_WAIT_MS = 1_000

/** A load that takes longer is a problem, and its requests wait at their callers. The load itself continues. */
export const SLOW_LOAD_MS = 10_000

export interface SlotContext<State> {
  readonly zk: ZooKeeper
  readonly paths: ShardPaths
  readonly load: (lease: ShardLease) => State | PromiseLike<State>
  readonly onChange: () => void
  /** The load has thrown, although the shard's previous load had worked. */
  readonly onNewFailure: (shard: number, error: unknown) => void
}

/** One shard at one replica, from its assignment until it moves away. Each lease in this time has its own term and its own load. */
export class ShardSlot<State> {
  /** `failed` lasts through the retries, until a load succeeds. */
  phase: 'waiting' | 'loading' | 'slow' | 'failed' | 'serving' | 'moved' = 'waiting'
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
    return this.phase === 'slow' || this.phase === 'failed'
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
    const { zk, paths, load, onNewFailure } = this.#context
    const shard = this.#shard
    const mark = new FailureMark(zk, paths, shard, term.leadership)
    void mark.existed.then(existed => (this.#wasBroken ??= existed))
    if (this.phase !== 'failed') this.#enter('loading')
    const timer = zk.platform.clock.setTimer(SLOW_LOAD_MS, () => {
      if (!term.isAdmitting) return
      if (this.phase === 'loading') this.#enter('slow')
      void mark.set(new TimeoutError(`the load of shard ${shard}`, SLOW_LOAD_MS))
    })
    held.signal.addEventListener('abort', () => timer.cancel())
    try {
      const state = await load({ ...held, shard })
      timer.cancel()
      if (held.signal.aborted) return
      this.#serving = { term, owned: { ...term.leadership, shard, state } }
      this.#wasBroken = false
      this.#enter('serving')
      await mark.clear()
    } catch (error) {
      timer.cancel()
      if (held.signal.aborted) return
      await mark.set(error)
      if (this.phase !== 'failed') {
        shutdownOf(zk).warn('a shard cannot be loaded', {
          path: lockOf(paths, shard),
          reason: messageOf(error),
        })
        if (!this.#wasBroken) onNewFailure(shard, error)
      }
      this.#enter('failed')
      throw error
    }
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
