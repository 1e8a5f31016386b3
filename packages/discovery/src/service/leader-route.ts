import type { ZooKeeper } from '@conclave/client'
import {
  agentVerdict,
  awaitAgentVerdict,
  Backoff,
  ClosedError,
  deferred,
  orAborted,
  TimeoutError,
} from '@conclave/core'
import { LeaderElection, type Leader } from '@conclave/recipes'
import { ServiceUnavailableError } from '../errors.ts'
import { reasonOf } from '../fetch-failure.ts'
import { failureOf } from '../provider/service-fetch.ts'
import type { ServiceRequest } from '../provider/service-request.ts'
import { decodeAddress, isDeclinedBy } from './leader-address.ts'
import { ProbeGate, RETRY_DELAYS } from './probe-gate.ts'

type AttemptResult =
  | { readonly response: Response }
  | { readonly response?: undefined; readonly obstacle: string; readonly wasDelivered: boolean }

/** Follows the leader of a service, and sends requests to it. */
export class LeaderRoute {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #name: string
  readonly #waiters = new Set<() => void>()
  #leader: Leader | null = null
  /** Each leader has its own, so a change of leader releases all waiting calls at once. */
  #gate: ProbeGate
  #isFollowing = false
  /** Why the route no longer follows the election. The next request starts afresh. */
  #failure: unknown

  constructor(zk: ZooKeeper, path: string, name: string) {
    this.#zk = zk
    this.#path = path
    this.#name = name
    this.#gate = new ProbeGate(zk.platform)
  }

  async fetch(request: ServiceRequest): Promise<Response> {
    if (!this.#isFollowing) void this.#follow()
    this.#shedIfCrowded()
    const { signal } = request
    const backoff = new Backoff(this.#zk.platform.random, RETRY_DELAYS)
    let obstacle = (): string => ''
    try {
      while (this.#isFollowing) {
        signal?.throwIfAborted()
        const [leader, gate] = [this.#leader, this.#gate]
        if (leader === null) {
          obstacle = () => this.#explain('it has no leader')
          await this.#untilChanged(undefined, signal)
          continue
        }
        obstacle = () => this.#explain(gate.obstacle ?? 'its leader has not answered')
        const turn = gate.pass(signal)
        if (turn !== undefined) await turn
        if (this.#leader !== leader) continue
        const { round } = gate
        obstacle = () =>
          gate.obstacle === undefined ? 'its leader has not answered' : this.#explain(gate.obstacle)
        const result = await this.#attempt(request, leader)
        if (result.response !== undefined) {
          gate.onAnswered(round)
          return result.response
        }
        if (this.#leader !== leader) continue
        obstacle = () => this.#explain(result.obstacle)
        // A connection that breaks may be the fault of this request, so the other calls continue.
        if (result.wasDelivered) await this.#untilChanged(backoff.nextDelayMs(), signal)
        else gate.onTurnedAway(round, result.obstacle)
      }
      throw this.#failure
    } catch (error) {
      if (error instanceof TimeoutError && obstacle() !== '') error.message += `; ${obstacle()}`
      throw error
    }
  }

  /** Without a server, calls may wait for long. They must not fill the stable port, which also serves routes that need no leader. */
  #shedIfCrowded(): void {
    if (this.#zk.state !== 'connected' && agentVerdict()?.isCrowded === true)
      throw new ServiceUnavailableError(
        `the request to the leader of ${this.#name} was not sent: no coordination server can be reached, and this replica has too many pending requests`,
        { outcome: 'not-applied' },
      )
  }

  #explain(obstacle: string): string {
    return this.#zk.state === 'connected' ? obstacle : 'no coordination server can be reached'
  }

  async #attempt(request: ServiceRequest, leader: Leader): Promise<AttemptResult> {
    const address = decodeAddress(leader.data)
    if (address === undefined)
      throw new ServiceUnavailableError(
        `the leader of ${this.#path} has no address: it must campaign with the lead method of the service ${this.#name}`,
        { outcome: request.deliveries === 0 ? 'not-applied' : 'unknown' },
      )
    const isReplaced = (): boolean =>
      this.#leader !== null && this.#leader.fencingToken !== leader.fencingToken
    const attempt = await request.send(address, isReplaced)
    const { response, error, wasSent } = attempt
    if (response === undefined) {
      request.signal?.throwIfAborted()
      if (!request.mayRepeat || attempt.fault === 'address')
        throw failureOf(`the leader of ${this.#name}`, attempt, request.deliveries > 0)
      return { obstacle: `its leader cannot be reached: ${reasonOf(error)}`, wasDelivered: wasSent }
    }
    if (!isDeclinedBy(response, this.#path, address) || !request.onDeclined(response)) return { response }
    response.body?.cancel().catch(() => {})
    return { obstacle: 'its last leader is resigning', wasDelivered: false }
  }

  async #untilChanged(maxMs: number | undefined, signal: AbortSignal | undefined): Promise<void> {
    const { promise, resolve } = deferred()
    const timer = maxMs === undefined ? undefined : this.#zk.platform.clock.setTimer(maxMs, resolve)
    this.#waiters.add(resolve)
    try {
      await orAborted(promise, signal)
    } finally {
      timer?.cancel()
      this.#waiters.delete(resolve)
    }
  }

  async #follow(): Promise<void> {
    this.#isFollowing = true
    void awaitAgentVerdict()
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
    this.#gate.open()
    this.#gate = new ProbeGate(this.#zk.platform)
    for (const wake of this.#waiters) wake()
  }
}
