import type { ZooKeeper } from '@conclave/client'
import { Backoff, ClosedError, deferred, orAborted, TimeoutError } from '@conclave/core'
import { LeaderElection, type Leader } from '@conclave/recipes'
import { ServiceUnavailableError } from '../errors.ts'
import { reasonOf } from '../fetch-failure.ts'
import { unreachable } from '../provider/service-fetch.ts'
import type { ServiceRequest } from '../provider/service-request.ts'
import { decodeAddress, isDeclinedBy } from './leader-address.ts'

/** A change of leader ends each delay at once. The retries are for a leader that learns of its term after its callers. */
const RETRY_DELAYS = { baseMs: 20, maxMs: 1_000 }

/** Follows the leader of a service, and sends requests to it. */
export class LeaderRoute {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #name: string
  readonly #waiters = new Set<() => void>()
  #leader: Leader | null = null
  #isFollowing = false
  /** Why the route no longer follows the election. The next request starts afresh. */
  #failure: unknown

  constructor(zk: ZooKeeper, path: string, name: string) {
    this.#zk = zk
    this.#path = path
    this.#name = name
  }

  async fetch(request: ServiceRequest): Promise<Response> {
    if (!this.#isFollowing) void this.#follow()
    const backoff = new Backoff(this.#zk.platform.random, RETRY_DELAYS)
    let obstacle = ''
    try {
      while (this.#isFollowing) {
        request.signal?.throwIfAborted()
        const leader = this.#leader
        obstacle = 'its leader has not answered'
        const result = leader === null ? 'it has no leader' : await this.#attempt(request, leader)
        if (typeof result !== 'string') return result
        obstacle = this.#zk.state === 'connected' ? result : 'no coordination server can be reached'
        if (this.#leader === leader) await this.#untilChanged(backoff.nextDelayMs(), request.signal)
      }
      throw this.#failure
    } catch (error) {
      if (error instanceof TimeoutError && obstacle !== '') error.message += `; ${obstacle}`
      throw error
    }
  }

  /** Resolves with the response, or with the reason for a retry. */
  async #attempt(request: ServiceRequest, leader: Leader): Promise<Response | string> {
    const address = decodeAddress(leader.data)
    if (address === undefined)
      throw new ServiceUnavailableError(
        `the leader of ${this.#path} has no address: it must campaign with the lead method of the service ${this.#name}`,
        { outcome: request.deliveries === 0 ? 'not-applied' : 'unknown' },
      )
    const isReplaced = (): boolean =>
      this.#leader !== null && this.#leader.fencingToken !== leader.fencingToken
    const { response, error } = await request.send(address, isReplaced)
    if (response === undefined) {
      request.signal?.throwIfAborted()
      if (!request.mayRepeat) throw unreachable(`the leader of ${this.#name}`, error, true)
      return `its leader cannot be reached: ${reasonOf(error)}`
    }
    if (!isDeclinedBy(response, this.#path, address)) return response
    request.onDeclined()
    response.body?.cancel().catch(() => {})
    return 'its last leader is resigning'
  }

  async #untilChanged(maxMs: number, signal: AbortSignal | undefined): Promise<void> {
    const { promise, resolve } = deferred()
    const timer = this.#zk.platform.clock.setTimer(maxMs, resolve)
    this.#waiters.add(resolve)
    try {
      await orAborted(promise, signal)
    } finally {
      timer.cancel()
      this.#waiters.delete(resolve)
    }
  }

  async #follow(): Promise<void> {
    this.#isFollowing = true
    try {
      for await (const leader of new LeaderElection(this.#zk, this.#path).observe()) this.#setLeader(leader)
      this.#failure = new ClosedError(`the connection of the service ${this.#name}`)
    } catch (error) {
      this.#failure = error
    }
    this.#isFollowing = false
    this.#setLeader(null)
  }

  #setLeader(leader: Leader | null): void {
    this.#leader = leader
    for (const wake of this.#waiters) wake()
  }
}
