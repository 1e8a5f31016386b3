import { setMaxListeners } from 'node:events'
import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, warnAloud, orAborted, TimeoutError, type Deferred, type Timer } from '@conclave/core'
import type { Lease, OwnedPartition } from '@conclave/recipes'
import { messageWithCause } from '../fetch-failure.ts'
import { nameOf } from '../service/candidacy.ts'
import { Term } from '../service/term.ts'
import { FailureMark } from './failure-mark.ts'
import type { LoadQueue, LoadTurn } from './load-queue.ts'
import { lockOf, type ShardPaths } from './shard-records.ts'
import type { OwnedShard, ShardLease } from './shards.ts'
import type { Unloader } from './unloader.ts'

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
  readonly queue: LoadQueue
  readonly unloader: Unloader<State>
  readonly onChange: () => void
  /** The slowest successful load of any replica. No load hangs while this is `undefined`. */
  readonly slowestLoadMs: () => number | undefined
  readonly onLoaded: (durationMs: number) => void
  /** The load has thrown or hangs, although the shard's previous load had worked. The text is for the agent. */
  readonly onNewFailure: (failure: string) => void
}

interface Serving<State> {
  readonly term: Term<Lease>
  readonly owned: OwnedShard<State>
}

/** One shard at one replica, from its assignment until it moves away. Each lease in this time has its own term and its own load. */
export class ShardSlot<State> {
  /** A shard is `waiting` for its lock, and then `queued` behind other loads. `failed` lasts through the retries, until a load succeeds. */
  phase: 'waiting' | 'queued' | 'loading' | 'slow' | 'hung' | 'failed' | 'serving' | 'moved' = 'waiting'
  readonly shard: number
  readonly #context: SlotContext<State>
  #serving: Serving<State> | undefined
  #turn: LoadTurn | undefined
  /** Whether a request has asked for the shard since it last served. */
  #isWanted = false
  /** Runs during the first `LOCK_WAIT_MS`. */
  #lockTimer: Timer | undefined
  /** Whether the shard had failed at its previous owner, and has not loaded since. `undefined` until that is known. */
  #wasBroken: boolean | undefined
  /** The requests that wait for the next phase. */
  readonly #waiters = new Set<Deferred<void>>()

  constructor(context: SlotContext<State>, shard: number) {
    this.#context = context
    this.shard = shard
    this.#lockTimer = context.zk.platform.clock.setTimer(LOCK_WAIT_MS, () => {
      this.#lockTimer = undefined
      context.onChange()
    })
  }

  /** Whether the outcome of the load is open. A restart does not wait for a shard that was already too slow for its previous owner. */
  get isLoading(): boolean {
    return this.phase === 'waiting' || this.#isAboutToServe || (this.phase === 'slow' && !this.#wasBroken)
  }

  /** Whether the shard holds up the next shards of a planned move. A long drain does not, because many drains would add up. */
  get isArriving(): boolean {
    return this.phase === 'waiting' ? this.#lockTimer !== undefined : this.isLoading
  }

  get #isAboutToServe(): boolean {
    return this.phase === 'queued' || this.phase === 'loading'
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
  get admitting(): Serving<State> | undefined {
    return this.#serving?.term.isAdmitting === true ? this.#serving : undefined
  }

  /** Waits while the shard is about to serve. */
  async untilDecided(): Promise<void> {
    this.#isWanted = true
    this.#turn?.want()
    if (this.phase === 'waiting') await this.#untilChanged(LOCK_WAIT_MS)
    // A queue can stall under `maxConcurrentLoads`, and the request then returns to its caller.
    if (this.phase === 'queued') await this.#untilChanged(SLOW_LOAD_MS)
    while (this.phase === 'loading') await this.#untilChanged(SLOW_LOAD_MS)
  }

  onMoved(): void {
    this.#enter('moved')
  }

  /** Resolves when the lease may be released. Rejects if the load fails. */
  async own({ lease, signal }: OwnedPartition): Promise<void> {
    if (signal.aborted) return
    const { zk, paths } = this.#context
    const term = new Term(zk, lockOf(paths, this.shard), lease)
    const end = (): void => {
      term.end(shutdownOf(zk).hasBegun('leave') ? 'closed' : 'released')
      this.#serving = undefined
      if (this.phase !== 'failed') this.#enter('waiting')
    }
    // The term passes on the reason of a lease that has ended, so its listener must come first.
    const serving = term.serve(held => this.#serve(term, held))
    if (signal.aborted) end()
    signal.addEventListener('abort', end)
    // A load that outlives its lease must not keep this replica from asking for the lock again.
    await orAborted(serving, lease.signal).finally(() => signal.removeEventListener('abort', end))
  }

  /** Waits for the shard's turn, loads it, and resolves once it is unloaded. `held.signal` aborts when the term ends. */
  async #serve(term: Term<Lease>, held: Lease): Promise<void> {
    const { zk, paths, queue, unloader } = this.#context
    const mark = new FailureMark(zk, paths, this.shard, term.leadership)
    void mark.existed.then(existed => (this.#wasBroken ??= existed))
    // Each stream of the shard listens to this signal.
    setMaxListeners(0, held.signal)
    const isRetry = this.phase === 'failed'
    if (!isRetry) this.#enter('queued')
    // After a lost lease, the previous state may still hold a file or a device.
    await orAborted(unloader.untilUnloaded(this.shard), held.signal)
    const turn = queue.add({ isRetry, isWanted: this.#isWanted })
    this.#turn = turn
    try {
      await orAborted(turn.started, held.signal)
      if (!held.signal.aborted) await this.#load(term, held, turn, mark)
    } finally {
      turn.end('dropped')
    }
  }

  async #load(term: Term<Lease>, held: Lease, turn: LoadTurn, mark: FailureMark): Promise<void> {
    const { zk, paths, load, unloader, slowestLoadMs, onLoaded, onNewFailure } = this.#context
    const { clock } = zk.platform
    const shard = this.shard
    if (this.phase !== 'failed') this.#enter('loading')
    const startMs = clock.nowMs()
    const watch = this.#watchLoad(term, turn, mark)
    const loading = (async (): Promise<OwnedShard<State>> => {
      const state = await load({ ...held, shard })
      // An abandoned load still waits in line for a pool, so its success is progress for the loads behind it.
      turn.end('loaded')
      const durationMs = clock.nowMs() - startMs
      if (!held.signal.aborted || durationMs < hangLimitMs(slowestLoadMs() ?? 0)) onLoaded(durationMs)
      return { ...term.leadership, shard, state, moveSignal: held.signal }
    })()
    // An abandoned load may still succeed, and then needs its unload too.
    const unloaded = loading.then(
      owned => unloader.unloadAfter(term, owned),
      () => {},
    )
    try {
      const owned = await orAborted(loading, watch.abandoned).finally(watch.cancel)
      if (held.signal.aborted) return await unloaded
      this.#serving = { term, owned }
      this.#wasBroken = false
      this.#isWanted = false
      this.#enter('serving')
      await mark.clear()
      await unloaded
    } catch (error) {
      if (held.signal.aborted) return
      turn.end('dropped')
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

  /** Marks a running load as slow, and then as hung. A move abandons a slow load, because the load may never end. */
  #watchLoad(
    term: Term<Lease>,
    turn: LoadTurn,
    mark: FailureMark,
  ): { readonly abandoned: AbortSignal; readonly cancel: () => void } {
    const { zk, slowestLoadMs, onNewFailure } = this.#context
    const { clock } = zk.platform
    const abandoning = new AbortController()
    // The limit grows with each slower load that succeeds, so loads that wait in line for a pool do not hang.
    const checkForHang = (elapsedMs: number): void => {
      const slowestMs = slowestLoadMs()
      if (slowestMs === undefined) return
      const limitMs = hangLimitMs(slowestMs)
      if (elapsedMs < limitMs) {
        timer = clock.setTimer(limitMs - elapsedMs, () => checkForHang(limitMs))
        return
      }
      turn.end('dropped')
      // A shard that was too slow for its previous owner stays here, so that its load can finish.
      if (this.phase !== 'slow' || this.#wasBroken !== false) return
      onNewFailure(
        `the load of shard ${this.shard} has not finished in ${limitMs / 1_000} s, although earlier loads took at most ${slowestMs / 1_000} s`,
      )
      this.#enter('hung')
    }
    const onSlow = (): void => {
      term.onEnd(() => abandoning.abort())
      if (!term.isAdmitting) return
      if (this.phase === 'loading') this.#enter('slow')
      void mark.set(new TimeoutError(`the load of shard ${this.shard}`, SLOW_LOAD_MS))
      checkForHang(SLOW_LOAD_MS)
    }
    // The session keeps the process alive while this timer matters.
    let timer = clock.setTimer(SLOW_LOAD_MS, onSlow, { unref: true })
    return { abandoned: abandoning.signal, cancel: () => timer.cancel() }
  }

  #enter(phase: ShardSlot<State>['phase']): void {
    if (this.phase === 'moved' || this.phase === phase) return
    this.phase = phase
    this.#lockTimer?.cancel()
    this.#lockTimer = undefined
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

function hangLimitMs(slowestLoadMs: number): number {
  return Math.max(HUNG_LOAD_MS, HUNG_LOAD_FACTOR * slowestLoadMs)
}
