// A `Service` joins three recipes under one name. The registry lists the instances, a provider calls them, and an election
// chooses their leader. `ServiceLeader` is the leader's side of that election, and `LeaderRoute` is the caller's side.

import type { Server } from 'node:net'
import type { Leadership, WaitOptions } from '@conclave/recipes'
import type { InstanceResponse } from '../provider/service-fetch.ts'
import type { ServiceProviderOptions } from '../provider/service-provider.ts'
import type { ServiceRequestInit } from '../provider/service-request.ts'
import type { Registration } from '../registration.ts'
import type { ServiceDescription } from '../service-description.ts'
import type { ServiceRegistryOptions } from '../service-registry.ts'
import type { FindOwnerOptions, OwnerAddress, ShardLease, ShardOptions, Shards } from '../shards/shards.ts'

/** The options of `cluster.service`: those of its provider and of its registry. */
export interface ServiceOptions extends ServiceProviderOptions, ServiceRegistryOptions {
  /**
   * `'http'` sends calls with `node:http`, which needs much less CPU time. It bypasses the global `fetch`, with its stubs,
   * dispatcher and proxy, so pass `'fetch'` if you rely on them. A call with an option that only `fetch` supports still uses `fetch`.
   * Default `'http'`, or `'fetch'` if you pass the option `fetch`.
   */
  readonly transport?: 'fetch' | 'http' | undefined
}

/** Describes the instance. The port defaults to the server's. `signal` and `timeoutMs` limit the wait for the listing. */
export interface ServiceRegisterOptions<Payload = null>
  extends Omit<ServiceDescription<Payload>, 'serviceName' | 'address'>, WaitOptions {
  /** Default: the server's address, or `reachableAddress` if the server listens on all interfaces. */
  readonly address?: string | undefined
  /** How long the server keeps serving during a shutdown while callers notice its departure, in milliseconds. Default 1,000. */
  readonly noticeMs?: number | undefined
  /** Whether all processes see the instance before it first passes its agent's `--check`. Default `false`. */
  readonly listWhileStarting?: boolean | undefined
}

/** The options of `Service.lead`. */
export interface ServiceLeadOptions {
  /** Stops campaigning. A leader resigns as in a graceful shutdown. */
  readonly signal?: AbortSignal | undefined
  /**
   * How long a resigning leader waits for its functions, in milliseconds. A function that takes longer overlaps the next
   * leader. Default: the connection's `drainTimeoutMs`.
   */
  readonly drainTimeoutMs?: number | undefined
  /**
   * Whether this replica leads only while it is ready, or no other candidate is. It is unready while the health check of
   * `register` or the `--check` of its agent fails. A leader then hands over after one check interval. It also hands over
   * if replicas on two other machines cannot connect to it, but reach a ready candidate. Pass `false` if a handover costs more than
   * waiting. Default `true`.
   */
  readonly preferReady?: boolean | undefined
}

/** The options of a service's `fetch`, `fetchAll` and `fetchLeader`. */
export interface ServiceFetchInit extends ServiceRequestInit {
  /** The time until the response must begin, in milliseconds, including retries and the wait for a leader. Default 30,000. */
  readonly timeoutMs?: number | undefined
  /**
   * Whether `fetchAll` also calls the replicas that only their agent's `--check` holds back, and returns their responses. Default:
   * they get an unsafe method such as POST in the background, and their failures log a warning.
   */
  readonly includeUnready?: boolean | undefined
}

/**
 * The replicas of an HTTP service. They find each other, elect a leader, and can divide keys among themselves.
 * A process that only calls the service need not register.
 *
 * @example
 * const shop = cluster.service('shop')
 * await shop.register(server)
 * await shop.lead()
 */
export interface Service {
  /** The name in the registry. */
  readonly name: string
  /**
   * Lists a listening HTTP or HTTPS server as an instance. When the connection closes, the instance leaves the registry, and the
   * server drains its requests and closes. Throws `UsageError`.
   */
  register<Payload = null>(
    server: Server,
    options?: ServiceRegisterOptions<Payload>,
  ): Promise<Registration<Payload>>
  /** Sends a request to one instance, with the load balancing and retries of `ServiceProvider.fetch`. Also rejects with `TimeoutError`. */
  fetch(path: string, init?: ServiceFetchInit): Promise<Response>
  /**
   * Sends a request once to every instance, including this process. Resolves with one response or error for each. While
   * another replica is ready, a replica that has not passed its `--check` counts as unready, even in its own calls.
   */
  fetchAll(path: string, init?: ServiceFetchInit): Promise<InstanceResponse[]>
  /**
   * Sends a request to the leader, and waits through a failover. It repeats a request that is not idempotent only if no
   * instance can have processed it. Rejects with `TimeoutError` or `ServiceUnavailableError`, whose `outcome` says whether one may have.
   */
  fetchLeader(path: string, init?: ServiceFetchInit): Promise<Response>
  /**
   * Makes the registered instance a candidate. `work` runs at the start of each of its terms, and must stop when its signal aborts.
   * The term continues if `work` returns earlier. Resolves when the connection has drained, or `options.signal` aborts. Rejects if `work` fails.
   */
  lead(work?: (leadership: Leadership) => unknown, options?: ServiceLeadOptions): Promise<void>
  /**
   * Calls the function if this process leads, and otherwise rejects with `NotLeaderError`. A graceful shutdown keeps the leadership
   * until the function has returned, for at most `drainTimeoutMs`. A frozen process can resume the function after its term, so pass `fencingToken` to your storage.
   * Put the whole request handler inside one call, because `fetchLeader` repeats the request after that error.
   */
  asLeader<Result>(work: (leadership: Leadership) => Result | Promise<Result>): Promise<Result>
  /**
   * Divides all keys into `count` shards, from 1 to 1,024. The count is permanent. Call this once, and then `serve` on the result.
   * `load` runs whenever this replica gets a shard, and is retried if it throws. Its signal aborts when the shard starts to move.
   * Sends no request. Throws `UsageError`.
   *
   * @example
   * const rooms = cluster.service('rooms')
   * const shards = rooms.shards(64, () => new Map<string, string[]>())
   * await rooms.register(server)
   * await shards.serve()
   */
  shards<State>(
    count: number,
    load: (lease: ShardLease) => State | PromiseLike<State>,
    options?: ShardOptions<State>,
  ): Shards<State>
  /**
   * Sends a request to the owner of the key's shard, and waits while that shard moves. It has the retries and errors of
   * `fetchLeader`. The caller need not register, or know the count.
   */
  fetchOwner(key: string, path: string, init?: ServiceFetchInit): Promise<Response>
  /**
   * Returns the address of the owner of the key's shard, for connections that `fetchOwner` cannot carry, such as a WebSocket.
   * Waits while the shard has no owner. The shard can move at any time, so the owner must still call `asOwner`.
   *
   * @example const { host, port, signal } = await cluster.service('rooms').findOwner('lobby')
   */
  findOwner(key: string, options?: FindOwnerOptions): Promise<OwnerAddress>
}
