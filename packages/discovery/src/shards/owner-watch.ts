// A connection to a shard's owner can outlast the ownership. A frozen or unreachable owner cannot close its connections,
// so the caller's side must end them.

import { setMaxListeners } from 'node:events'
import { sheddable, shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, formatEndpoint, orAborted, TimeoutError, type Deferred } from '@conclave/core'
import { endpointOf } from '../provider/service-request.ts'
import { limitNestedWait } from '../service/nested-call.ts'
import { SHED_REQUEST } from '../service/shed-request.ts'
import { shardOf } from './shard-key.ts'
import type { ShardMap } from './shard-map.ts'
import { lockOf, type ShardPaths } from './shard-records.ts'
import type { OwnerAddress } from './shards.ts'

/** After a planned move, the former owner has this long to send its last messages and to close its connections itself. */
export const CLOSE_GRACE_MS = 1_000

interface Ownership {
  readonly shard: number
  readonly member: string
  readonly ended: AbortController
  isMoving: boolean
}

/** Finds the owners of keys in the maps of a `ShardRoute`, and says when an ownership has ended. */
export class OwnerWatch {
  readonly #zk: ZooKeeper
  readonly #paths: ShardPaths
  readonly #name: string
  /** The ownerships that `find` has returned. All calls for one shard share a signal, so a call leaves nothing behind. */
  readonly #ownerships = new Set<Ownership>()
  readonly #waiters = new Set<Deferred<void>>()
  #map: ShardMap | undefined
  #forgetShutdown: (() => void) | undefined

  constructor(zk: ZooKeeper, paths: ShardPaths, name: string) {
    this.#zk = zk
    this.#paths = paths
    this.#name = name
  }

  async find(key: string, timeoutMs: number, given: AbortSignal | undefined): Promise<OwnerAddress> {
    given?.throwIfAborted()
    const known = this.#lookUp(key)
    if (known !== undefined) return known
    const { clock } = this.#zk.platform
    const title = `the owner of a shard of ${this.#name}`
    const what = `the search for ${title}`
    const count = this.#map?.count
    const path = count === undefined ? this.#paths.folder : lockOf(this.#paths, shardOf(key, count))
    const nested = limitNestedWait(clock, { path, title })
    const deadline = new AbortController()
    const timer = clock.setTimer(timeoutMs, () => {
      const error = new TimeoutError(what, timeoutMs, 'not-applied')
      error.message += `; ${this.#obstacleOf(key)}`
      deadline.abort(error)
    })
    const signal = AbortSignal.any([deadline.signal, given ?? [], nested?.signal ?? []].flat())
    const call = { ...SHED_REQUEST, what, signal }
    try {
      return await sheddable(this.#zk, call, own => this.#untilOwned(key, own))
    } finally {
      timer.cancel()
      nested?.cancel()
    }
  }

  update(map: ShardMap): void {
    this.#map = map
    for (const ownership of this.#ownerships) {
      const { shard, member, isMoving } = ownership
      if (!map.members.has(member)) this.#end(ownership)
      else if (!isMoving && map.ownerOf(shard) !== member) {
        ownership.isMoving = true
        this.#zk.platform.clock.setTimer(CLOSE_GRACE_MS, () => this.#end(ownership), { unref: true })
      }
    }
    for (const { resolve } of this.#waiters) resolve()
  }

  /** Nothing follows the owners any more, so all ownerships count as ended. */
  fail(error: unknown): void {
    this.#map = undefined
    this.#endAll()
    for (const { reject } of this.#waiters) reject(error)
  }

  async #untilOwned(key: string, signal: AbortSignal | undefined): Promise<OwnerAddress> {
    for (;;) {
      const found = this.#lookUp(key)
      if (found !== undefined) return found
      const waiter = deferred()
      this.#waiters.add(waiter)
      await orAborted(waiter.promise, signal).finally(() => this.#waiters.delete(waiter))
    }
  }

  #lookUp(key: string): OwnerAddress | undefined {
    const map = this.#map
    if (map?.count === undefined) return undefined
    const shard = shardOf(key, map.count)
    const member = map.ownerOf(shard)
    if (member === undefined) return undefined
    const { address } = map.members.get(member)!
    const endpoint = endpointOf(address)
    const origin = `${address.sslPort === null ? 'http' : 'https'}://${formatEndpoint(endpoint)}`
    return { ...endpoint, origin, signal: this.#ownershipOf(shard, member).ended.signal }
  }

  #ownershipOf(shard: number, member: string): Ownership {
    for (const known of this.#ownerships) if (known.shard === shard && !known.isMoving) return known
    const ownership = { shard, member, ended: new AbortController(), isMoving: false }
    setMaxListeners(0, ownership.ended.signal)
    this.#ownerships.add(ownership)
    // A relayed connection would otherwise hold up the shutdown until the drain timeout.
    this.#forgetShutdown ??= shutdownOf(this.#zk).add('finish', () => this.#endAll())
    return ownership
  }

  #obstacleOf(key: string): string {
    const count = this.#map?.count
    if (this.#zk.state !== 'connected') return 'no coordination server can be reached'
    return count === undefined
      ? 'no replica has served its shards yet'
      : `shard ${shardOf(key, count)} has no owner`
  }

  #end(ownership: Ownership): void {
    this.#ownerships.delete(ownership)
    ownership.ended.abort()
  }

  #endAll(): void {
    this.#forgetShutdown?.()
    this.#forgetShutdown = undefined
    for (const ownership of [...this.#ownerships]) this.#end(ownership)
  }
}
