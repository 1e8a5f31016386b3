import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, Turns, warnAloud } from '@conclave/core'
import type { Lease } from '@conclave/recipes'
import { messageWithCause } from '../fetch-failure.ts'
import type { Term } from '../service/term.ts'
import type { OwnedShard, ShardOptions } from './shards.ts'

/** Calls the user's `unload` once for each loaded state. Each of its waits ends after the drain timeout. */
export class Unloader<State> {
  readonly #zk: ZooKeeper
  readonly #unload: ShardOptions<State>['unload']
  readonly #drainTimeoutMs: number
  /** Many shards can end at once, and each unload may compute. */
  readonly #turns = new Turns()
  /** The shard of each state that is not unloaded yet. */
  readonly #pending = new Map<Promise<void>, number>()

  constructor(zk: ZooKeeper, unload: ShardOptions<State>['unload'], drainTimeoutMs: number) {
    this.#zk = zk
    this.#unload = unload
    this.#drainTimeoutMs = drainTimeoutMs
  }

  /** Unloads the state once the term has ended and its requests have finished. Never rejects. */
  async unloadAfter(term: Term<Lease>, owned: OwnedShard<State>): Promise<void> {
    if (this.#unload === undefined) return
    const unloading = this.#run(term, owned)
    this.#pending.set(unloading, owned.shard)
    await unloading
    this.#pending.delete(unloading)
  }

  /** Without an argument, waits for all shards. */
  async untilUnloaded(shard?: number): Promise<void> {
    for (const [unloading, own] of this.#pending) if (own === (shard ?? own)) await unloading
  }

  async #run(term: Term<Lease>, owned: OwnedShard<State>): Promise<void> {
    await new Promise<void>(resolve => term.onEnd(resolve))
    await this.#finishesInTime(term.untilIdle())
    await this.#turns.next()
    const warn = (message: string, reason?: string): void =>
      warnAloud(shutdownOf(this.#zk).settings.logger, message, { path: term.path, reason })
    const unloading = (async () => this.#unload!(owned))().catch((error: unknown) =>
      warn('a shard cannot be unloaded', messageWithCause(error)),
    )
    if (!(await this.#finishesInTime(unloading))) warn('the unload of a shard has exceeded drainTimeoutMs')
  }

  async #finishesInTime(work: Promise<unknown>): Promise<boolean> {
    const { promise, resolve } = deferred<boolean>()
    const timer = shutdownOf(this.#zk).settings.clock.setTimer(this.#drainTimeoutMs, () => resolve(false))
    void work.then(() => resolve(true))
    return promise.finally(() => timer.cancel())
  }
}
