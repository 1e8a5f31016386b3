import { inspect } from 'node:util'
import { checkDuration, outsideRequests, shutdownOf, type ZooKeeper } from '@conclave/client'
import { checkOptions, reportToAgent, UsageError, type OptionNames } from '@conclave/core'
import { amended, NotLeaderError } from '../errors.ts'
import { mayStart, resignAtShutdown, untilRequestsDrained, type Candidacy } from '../service/candidacy.ts'
import { senderOf } from '../service/leader-address.ts'
import { runEnclosing } from '../service/nested-call.ts'
import { NOT_LOADED_HEADER } from '../service/term-route.ts'
import { checkCount, checkKey, shardOf } from './shard-key.ts'
import { lockOf, type ShardPaths } from './shard-records.ts'
import type { ShardSlot } from './shard-slot.ts'
import { ShardTenure } from './shard-tenure.ts'
import type { ShardLease, ShardOptions, ShardServeOptions, OwnedShard, Shards } from './shards.ts'

const OPTIONS: OptionNames<ShardServeOptions> = { signal: true, drainTimeoutMs: true, preferReachable: true }

export interface ShardOwnerOptions<State> extends ShardOptions<State> {
  readonly paths: ShardPaths
  readonly serviceName: string
  readonly count: number
  readonly load: (lease: ShardLease) => State | PromiseLike<State>
  /** Returns `undefined` until the instance has registered. */
  readonly candidacy: () => Candidacy | undefined
}

/** See `Shards`. Like a leader, it resigns in the first step of a shutdown, while its port is still open. */
export class ShardOwner<State> implements Shards<State> {
  readonly count: number
  readonly #zk: ZooKeeper
  readonly #options: ShardOwnerOptions<State>
  #tenure: ShardTenure<State> | undefined

  /** Throws `UsageError`. */
  constructor(zk: ZooKeeper, options: ShardOwnerOptions<State>) {
    checkCount(options.count)
    if (typeof options.load !== 'function')
      throw new UsageError(
        'shards needs a function that loads a shard: pass () => {} if there is nothing to load',
      )
    const { unload, maxConcurrentLoads: limit = Infinity } = options
    if (unload !== undefined && typeof unload !== 'function')
      throw new UsageError('unload must be a function')
    if (limit !== Infinity && !(Number.isInteger(limit) && limit >= 1))
      throw new UsageError(
        `maxConcurrentLoads must be an integer from 1, or Infinity, but it is ${inspect(limit)}`,
      )
    this.count = options.count
    this.#zk = zk
    this.#options = options
    reportToAgent({ type: 'shardsDeclared', path: options.paths.folder })
  }

  get isServing(): boolean {
    return this.#tenure !== undefined
  }

  shardOf(key: string): number {
    checkKey('shardOf', key)
    return shardOf(key, this.count)
  }

  async serve(options: ShardServeOptions = {}): Promise<void> {
    checkOptions('serve', options, OPTIONS)
    checkDuration('drainTimeoutMs', options.drainTimeoutMs)
    const { preferReachable = true } = options
    if (typeof preferReachable !== 'boolean') throw new UsageError('preferReachable must be true or false')
    const zk = this.#zk
    const { serviceName } = this.#options
    const { signal, drainTimeoutMs = shutdownOf(zk).settings.drainTimeoutMs } = options
    const candidacy = this.#options.candidacy()
    if (candidacy === undefined)
      throw new UsageError(
        `await register before serve, because the callers of ${serviceName} need each owner's address`,
      )
    if (!mayStart(zk, serviceName, signal)) return
    if (this.isServing) throw new UsageError(`this connection already serves the shards of ${serviceName}`)
    const tenure = new ShardTenure({ ...this.#options, zk, candidacy, drainTimeoutMs, preferReachable })
    const running = outsideRequests(() => tenure.run())
    const stop = (): boolean => {
      const hadShards = tenure.slots.size > 0
      tenure.stop()
      return hadShards
    }
    const forget = resignAtShutdown(zk, running, candidacy.noticeMs, stop)
    signal?.addEventListener('abort', stop)
    this.#tenure = tenure
    try {
      await running
    } finally {
      this.#tenure = undefined
      forget()
      signal?.removeEventListener('abort', stop)
    }
    await untilRequestsDrained(zk, signal)
  }

  async asOwner<Result>(
    key: string,
    work: (owned: OwnedShard<State>) => Result | Promise<Result>,
  ): Promise<Result> {
    checkKey('asOwner', key)
    if (typeof work !== 'function') throw new UsageError('asOwner needs a key and a function')
    const shard = shardOf(key, this.count)
    const slot = this.#tenure?.slots.get(shard)
    if (slot !== undefined && slot.phase !== 'serving') await slot.untilDecided()
    const admitting = slot?.admitting
    if (admitting === undefined) throw this.#refusal(shard, slot)
    const { term, owned } = admitting
    return term.track(() => runEnclosing(term, this.#titleOf(shard), () => work(owned)))
  }

  #titleOf(shard: number): string {
    return `shard ${shard} of ${this.#options.serviceName}`
  }

  #refusal(shard: number, slot: ShardSlot<State> | undefined): Error {
    const { paths, candidacy } = this.#options
    const address = candidacy()?.address
    const what = `${this.#titleOf(shard)}${slot?.isFailing ? ', because it cannot load that shard' : ''}`
    const error = new NotLeaderError(what, address && senderOf(lockOf(paths, shard), address))
    if (slot?.isFailing)
      Object.assign(error.headers, { [NOT_LOADED_HEADER]: slot.isCorrupt ? 'again' : 'true' })
    return amended(error, { message: `this process is not the owner of ${what}` })
  }
}
