// A shard is a small leadership. `ShardOwner` is the side of a replica, and `ShardRoute` is the side of a caller. They use the `Term`
// and the `TermRoute` of a service's leader, and the locks of a `Partitioner`. Each replica publishes its state as a `ShardMember`.
// One replica at a time runs the `AssignmentMachine` on these states, and writes the list of owners that all others follow.

import type { Lease } from '@conclave/recipes'

/** The right to one shard. Its `fencingToken` grows with each owner of that shard. */
export interface ShardLease extends Lease {
  /** The number of the shard, from 0. */
  readonly shard: number
}

/** A shard that this process owns and has loaded. */
export interface OwnedShard<State> extends ShardLease {
  /** What the load function has returned for this shard. */
  readonly state: State
  /**
   * Aborts when the shard starts to move, or its lease is lost. End each event stream and WebSocket on it, so that the client
   * reconnects to the next owner. `signal` aborts only when the lease has ended.
   */
  readonly moveSignal: AbortSignal
}

/** The options of `Service.shards`. */
export interface ShardOptions<State> {
  /**
   * Frees what a load has opened. It runs once for each successful load, after the shard's requests have finished, and also after
   * a lost lease. A planned move waits for it, within `drainTimeoutMs`. Do not save state here, because a crash skips it.
   */
  readonly unload?: ((owned: OwnedShard<State>) => unknown) | undefined
  /**
   * How many loads this replica runs at once. `Infinity` starts all together. Under a limit, a load must not wait for another shard.
   * Default: 8, and more while the loads do not slow down, or hang.
   */
  readonly maxConcurrentLoads?: number | undefined
}

/** The options of `Service.findOwner`. */
export interface FindOwnerOptions {
  /** Ends the wait for an owner. */
  readonly signal?: AbortSignal | undefined
  /** How long to wait for an owner, in milliseconds. Default 30,000. */
  readonly timeoutMs?: number | undefined
}

/** Where the owner of a shard listens. */
export interface OwnerAddress {
  /** The registered address of the owner. */
  readonly host: string
  /** Its TLS port if it has one. */
  readonly port: number
  /** Such as `http://10.0.0.7:3000`. It starts with `https` for a TLS port. */
  readonly origin: string
  /**
   * Close your connection to the owner when this aborts: a second after the shard has started to move, at once when the owner has
   * lost its session, and when this process shuts down.
   */
  readonly signal: AbortSignal
}

/** The options of `Shards.serve`. */
export interface ShardServeOptions {
  /** Stops serving. The shards move to other replicas, as in a graceful shutdown. */
  readonly signal?: AbortSignal | undefined
  /**
   * How long a moving shard waits for its functions and for `unload`, in milliseconds. A function that takes longer overlaps the next owner.
   * Default: the connection's `drainTimeoutMs`.
   */
  readonly drainTimeoutMs?: number | undefined
  /**
   * Whether this replica gives up its shards while replicas on two other machines cannot connect to it, but reach another ready
   * replica. Pass `false` if moving a shard costs more than waiting for the network. Default `true`.
   */
  readonly preferReachable?: boolean | undefined
}

/** The shards of a service, as one of its replicas sees them. */
export interface Shards<State> {
  /** The number of shards. */
  readonly count: number
  /** Returns the CRC-32 of the key's UTF-8, modulo `count`. Throws `UsageError`. */
  shardOf(key: string): number
  /**
   * Lets the registered instance own shards. Resolves when the connection has drained, or `options.signal` aborts. Rejects with
   * `UsageError` if the service has another count. A shard that fails to load does not end this call.
   */
  serve(options?: ShardServeOptions): Promise<void>
  /**
   * Calls the function if this process owns the key's shard, once that shard has loaded. Otherwise it rejects with `NotLeaderError`.
   * The shard does not move until the function has returned, for at most `drainTimeoutMs`. Calls for one key may run concurrently.
   * A frozen process can resume the function after the shard has moved, so pass `fencingToken` to your storage.
   * Once the shard moves, a `fetchOwner` or `fetchLeader` inside the function stops waiting, and rejects with `ServiceUnavailableError`.
   * Put the whole request handler inside one call, because `fetchOwner` repeats the request after that error.
   */
  asOwner<Result>(key: string, work: (owned: OwnedShard<State>) => Result | Promise<Result>): Promise<Result>
}
