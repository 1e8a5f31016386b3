import { NoNodeError, type Watcher, type ZooKeeper } from '@conclave/client'
import { childPath } from '@conclave/protocol'
import { decodeAssignment, follow, type Assignment } from '@conclave/recipes'
import { decodeMember, decodeSettings, type MemberRecord, type ShardPaths } from './shard-records.ts'

/** Who should own each shard. It says nothing about the locks, so an owner may still wait for its predecessor. */
export class ShardMap {
  /** `undefined` until a replica has served the shards. */
  readonly count: number | undefined
  readonly owners: Assignment
  /** Grows with each change of `owners`. */
  readonly version: number
  /** By name, oldest first. */
  readonly members: ReadonlyMap<string, MemberRecord>

  constructor(fields: Pick<ShardMap, 'count' | 'owners' | 'version' | 'members'>) {
    this.count = fields.count
    this.owners = fields.owners
    this.version = fields.version
    this.members = fields.members
  }

  /** Returns the name of the shard's owner, unless that member leaves or has gone. */
  ownerOf(shard: number): string | undefined {
    const name = this.owners[shard]
    return (this.members.get(name ?? '')?.state ?? 'leaving') === 'leaving' ? undefined : name
  }

  /** Whether another member has working shards to spare for this member. Rebalancing feeds no unready member. */
  hasSpareFor(name: string): boolean {
    if (this.members.get(name)?.state === 'unready') return false
    const workingAt = (member: string): number =>
      this.owners.filter(owner => owner === member).length - (this.members.get(member)?.failing?.length ?? 0)
    const own = Math.max(0, workingAt(name))
    return [...this.members.keys()].some(other => workingAt(other) - own > 1)
  }

  get isComplete(): boolean {
    return Array.from({ length: this.count ?? 1 }, (_, shard) => this.ownerOf(shard)).every(Boolean)
  }
}

/** Reads the `ShardMap` of a service, once or after each change. It rereads only the znodes that have changed. */
export class ShardMapReader {
  readonly #zk: ZooKeeper
  readonly #paths: ShardPaths
  /** The decoded znodes whose watches have not fired. */
  readonly #cache = new Map<string, Promise<unknown>>()
  #wake: Watcher | undefined

  constructor(zk: ZooKeeper, paths: ShardPaths) {
    this.#zk = zk
    this.#paths = paths
  }

  /** Ends with the client or the signal. */
  follow(signal?: AbortSignal): AsyncIterable<ShardMap> {
    const read = (wake: Watcher): Promise<ShardMap> => {
      this.#wake = wake
      return this.read()
    }
    return follow(this.#zk, signal, { read, isSame: () => false })
  }

  /** Makes `follow` yield the map once more. */
  repeat(): void {
    this.#wake?.({ type: 'nodeDataChanged', path: this.#paths.folder })
  }

  /** Sets watches only during `follow`. Throws `NewerFormatError`, and `UsageError` for corrupt settings. */
  async read(): Promise<ShardMap> {
    const zk = this.#zk
    const { folder, settings, members } = this.#paths
    const [count, assignment, names = []] = await Promise.all([
      this.#cached(settings, async watch =>
        decodeSettings((await zk.getData(settings, { watch })).data, settings),
      ),
      this.#cached(folder, async watch => {
        const { data, stat } = await zk.getData(folder, { watch })
        return { owners: decodeAssignment(data, folder), version: stat.version }
      }),
      this.#cached(members, async watch => (await zk.getChildren(members, { watch })).children),
    ])
    const found = await Promise.all(names.map(name => this.#readMember(name)))
    const oldestFirst = found.flatMap(member => member ?? []).sort((a, b) => Number(a.czxid - b.czxid))
    return new ShardMap({
      count,
      ...(assignment ?? { owners: [], version: 0 }),
      members: new Map(oldestFirst.map(({ name, record }) => [name, record])),
    })
  }

  #readMember(name: string): Promise<{ name: string; czxid: bigint; record: MemberRecord } | undefined> {
    const path = childPath(this.#paths.members, name)
    return this.#cached(path, async watch => {
      const { data, stat } = await this.#zk.getData(path, { watch })
      const record = decodeMember(data)
      return record && { name, czxid: stat.czxid, record }
    })
  }

  readonly #onChange: Watcher = event => {
    if (event.type === 'sessionLost') this.#cache.clear()
    else this.#cache.delete(event.path)
    this.#wake?.(event)
  }

  /** Resolves with `undefined` for a missing znode. */
  #cached<Value>(
    path: string,
    read: (watch: Watcher | undefined) => Promise<Value>,
  ): Promise<Value | undefined> {
    const known = this.#cache.get(path) as Promise<Value | undefined> | undefined
    if (known !== undefined) return known
    const reading = this.#readIfPresent(path, read)
    this.#cache.set(path, reading)
    const forget = (): void => void (this.#cache.get(path) === reading && this.#cache.delete(path))
    reading.then(value => value === undefined && forget(), forget)
    return reading
  }

  async #readIfPresent<Value>(
    path: string,
    read: (watch: Watcher | undefined) => Promise<Value>,
  ): Promise<Value | undefined> {
    const watch = this.#wake && this.#onChange
    // A member that has gone needs no watch, because the list of members shows its return.
    const awaitsCreation = watch !== undefined && !path.startsWith(`${this.#paths.members}/`)
    for (;;) {
      try {
        return await read(watch)
      } catch (error) {
        if (!(error instanceof NoNodeError)) throw error
      }
      if (!awaitsCreation || (await this.#zk.exists(path, { watch })) === null) return undefined
    }
  }
}
