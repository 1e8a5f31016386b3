import type { ZooKeeper } from '@conclave/client'
import { ClosedError } from '@conclave/core'
import type { ServiceRequest } from '../provider/service-request.ts'
import { TermRoute } from '../service/term-route.ts'
import { endWithOwner } from './event-stream.ts'
import { OwnerLosses } from './owner-losses.ts'
import { OwnerWatch } from './owner-watch.ts'
import { shardOf } from './shard-key.ts'
import { ShardMapReader, type ShardMap } from './shard-map.ts'
import { lockOf, type ShardPaths } from './shard-records.ts'
import type { OwnerAddress } from './shards.ts'

/** Sends the calls that have waited for the count on to their shard. */
const COUNT_KNOWN = Symbol('the count is known')

interface Entry {
  readonly route: TermRoute
  owner: string | undefined
}

/** Follows the owners of a service's shards, and sends requests to them. It watches no lock, so its cost does not grow with the count. */
export class ShardRoute {
  readonly #zk: ZooKeeper
  readonly #paths: ShardPaths
  readonly #name: string
  /** Each shard has its own route, so a shard that moves or fails holds up no other. */
  readonly #entries = new Map<number, Entry>()
  readonly #owners: OwnerWatch
  readonly #losses: OwnerLosses
  /** Calls wait on this route, which never has a holder, while the count is unknown. */
  #lobby: TermRoute | undefined
  #map: ShardMap | undefined
  /** After a failure, the next request starts afresh. */
  #isFollowing = false

  constructor(zk: ZooKeeper, paths: ShardPaths, name: string) {
    this.#zk = zk
    this.#paths = paths
    this.#name = name
    this.#owners = new OwnerWatch(zk, paths, name)
    this.#losses = new OwnerLosses(zk, paths)
  }

  findOwner(key: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<OwnerAddress> {
    this.#keepFollowing()
    return this.#owners.find(key, timeoutMs, signal)
  }

  fetch(key: string, request: ServiceRequest): Promise<Response> {
    this.#keepFollowing()
    const count = this.#map?.count
    if (count !== undefined) return this.#routeTo(shardOf(key, count)).fetch(request)
    this.#lobby ??= this.#newRoute(this.#paths.folder, 'the shard', 'no replica has served its shards yet')
    return this.#lobby.fetch(request).catch((error: unknown) => {
      if (error !== COUNT_KNOWN) throw error
      return this.fetch(key, request)
    })
  }

  #routeTo(shard: number): TermRoute {
    let entry = this.#entries.get(shard)
    if (entry === undefined) {
      const route = this.#newRoute(
        lockOf(this.#paths, shard),
        `shard ${shard}`,
        `shard ${shard} has no owner`,
      )
      entry = { route, owner: undefined }
      this.#entries.set(shard, entry)
      this.#update(shard, entry, this.#map!)
    }
    return entry.route
  }

  #newRoute(path: string, shard: string, whenVacant: string): TermRoute {
    return new TermRoute(this.#zk, {
      path,
      serviceName: this.#name,
      title: `the owner of ${shard} of ${this.#name}`,
      holder: `the owner of ${shard}`,
      whenVacant,
      whenDeclined: `${shard} is moving`,
    })
  }

  #update(shard: number, entry: Entry, map: ShardMap): void {
    const owner = map.ownerOf(shard)
    if (owner === entry.owner) return
    entry.owner = owner
    if (owner === undefined) return entry.route.setHolder(undefined)
    // A member keeps its znode until it has finished its requests.
    const isReplaced = (): boolean => entry.owner !== undefined && this.#map?.members.has(owner) === false
    // A stream may outlast `asOwner`, and thus the membership.
    const isLost = this.#losses.watch(owner)
    const follow = (response: Response): Response =>
      endWithOwner(response, this.#zk.platform.clock, () => isReplaced() && isLost())
    entry.route.setHolder({
      address: map.members.get(owner)!.address,
      isReplaced,
      isLost,
      follow,
    })
  }

  #keepFollowing(): void {
    if (!this.#isFollowing) this.#follow().catch((error: unknown) => this.#fail(error))
  }

  async #follow(): Promise<never> {
    this.#isFollowing = true
    for await (const map of new ShardMapReader(this.#zk, this.#paths).follow()) {
      this.#map = map
      this.#owners.update(map)
      this.#losses.update(map.members)
      for (const [shard, entry] of this.#entries) this.#update(shard, entry, map)
      if (map.count !== undefined) this.#emptyLobby(COUNT_KNOWN)
    }
    throw new ClosedError(`the connection of the service ${this.#name}`)
  }

  #fail(error: unknown): void {
    this.#isFollowing = false
    this.#map = undefined
    this.#emptyLobby(error)
    this.#owners.fail(error)
    for (const { route } of this.#entries.values()) route.fail(error)
    this.#entries.clear()
  }

  #emptyLobby(reason: unknown): void {
    this.#lobby?.fail(reason)
    this.#lobby = undefined
  }
}
