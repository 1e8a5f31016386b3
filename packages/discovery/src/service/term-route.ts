import { sheddable, shutdownOf, type SheddableCall, type ZooKeeper } from '@conclave/client'
import { agentVerdict, awaitAgentVerdict, Backoff, deferred, orAborted, TimeoutError } from '@conclave/core'
import { ServiceUnavailableError } from '../errors.ts'
import { describeFailure, failureOf } from '../provider/service-fetch.ts'
import type { Address, ServiceRequest } from '../provider/service-request.ts'
import { isDeclinedBy } from './leader-address.ts'
import { limitNestedWait } from './nested-call.ts'
import { ProbeGate, RETRY_DELAYS } from './probe-gate.ts'
import { SHED_REQUEST } from './shed-request.ts'

/** Marks the refusal of an owner that cannot load its shard. Such a refusal may last. The value is `again` if the previous owner has failed too. */
export const NOT_LOADED_HEADER = 'conclave-not-loaded'
/** Asks callers to wait for the next leader instead of probing, because this process may exit with its term. */
export const HANDING_OVER_HEADER = 'conclave-handing-over'
const HANDOVER_PROBE_DELAY_MS = 3_000

/** The leader of a service, or the owner of a shard. */
export interface Holder {
  /** Only the leader of a foreign election lacks an address. */
  readonly address: Address | undefined
  /** Whether an idempotent request should stop waiting for this holder's response. */
  readonly isReplaced: () => boolean
  /** Whether a replaced holder has failed, so that no request should wait for it. */
  readonly isLost?: (() => boolean) | undefined
  /** Lets the response to a read end with this holder. */
  readonly follow?: (response: Response) => Response
}

/** What a route leads to. The texts go into errors. */
export interface Destination {
  /** The election, or the lock of the shard. */
  readonly path: string
  readonly serviceName: string
  /** Such as `the leader of shop`. */
  readonly title: string
  /** Such as `its leader`. */
  readonly holder: string
  readonly whenVacant: string
  readonly whenDeclined: string
}

type AttemptResult =
  | { readonly response: Response }
  | {
      readonly response?: undefined
      readonly obstacle: string
      readonly wasDelivered: boolean
      readonly probeDelayMs?: number
    }

/** Sends requests to whoever holds one leadership or one shard, and waits while nobody does. */
export class TermRoute {
  readonly #zk: ZooKeeper
  readonly #to: Destination
  readonly #waiters = new Set<() => void>()
  #holder: Holder | undefined
  /** Each holder has its own, so a change of holder releases all waiting calls at once. */
  #gate: ProbeGate
  #failure: { readonly error: unknown } | undefined

  constructor(zk: ZooKeeper, to: Destination) {
    this.#zk = zk
    this.#to = to
    this.#gate = new ProbeGate(zk.platform)
    void awaitAgentVerdict()
  }

  setHolder(holder: Holder | undefined): void {
    this.#holder = holder
    this.#gate.open()
    this.#gate = new ProbeGate(this.#zk.platform)
    for (const wake of this.#waiters) wake()
  }

  /** Rejects the waiting calls, and all later ones. */
  fail(error: unknown): void {
    this.#failure = { error }
    this.setHolder(undefined)
  }

  fetch(request: ServiceRequest): Promise<Response> {
    // A corrupt shard blocks its calls for as long as an absent server does.
    const obstacle = (): string | undefined =>
      this.#gate.obstacle === this.#notLoaded ? this.#notLoaded : undefined
    const call: SheddableCall = {
      what: `the request to ${this.#to.title}`,
      signal: request.signal,
      obstacle,
      ...SHED_REQUEST,
    }
    return sheddable(this.#zk, call, signal => {
      const limit = limitNestedWait(this.#zk.platform.clock, this.#to)
      if (limit === undefined) return this.#fetch(request, signal)
      return this.#fetch(request, AbortSignal.any([signal ?? [], limit.signal].flat())).finally(limit.cancel)
    })
  }

  /** The signal ends only the waits between attempts, so it leaves no attempt with an unknown outcome. */
  async #fetch(request: ServiceRequest, signal: AbortSignal | undefined): Promise<Response> {
    const backoff = new Backoff(this.#zk.platform.random, RETRY_DELAYS)
    const silence = (): string => `${this.#to.holder} has not answered`
    let obstacle = (): string => ''
    try {
      while (this.#failure === undefined) {
        signal?.throwIfAborted()
        const [holder, gate] = [this.#holder, this.#gate]
        if (holder === undefined) {
          obstacle = () => this.#explain(this.#to.whenVacant)
          await this.#untilChanged(undefined, signal)
          continue
        }
        obstacle = () => this.#explain(gate.obstacle ?? silence())
        const turn = gate.pass(signal)
        if (turn !== undefined) await turn
        if (this.#holder !== holder) continue
        const { round } = gate
        obstacle = () => (gate.obstacle === undefined ? silence() : this.#explain(gate.obstacle))
        const result = await this.#attempt(request, holder)
        if (result.response !== undefined) {
          gate.onAnswered(round)
          return (request.isSafe && holder.follow?.(result.response)) || result.response
        }
        if (this.#holder !== holder) continue
        obstacle = () => this.#explain(result.obstacle)
        // A connection that breaks may be the fault of this request, so the other calls continue.
        if (result.wasDelivered) await this.#untilChanged(backoff.nextDelayMs(), signal)
        else gate.onTurnedAway(round, result.obstacle, result.probeDelayMs)
      }
      throw this.#failure.error
    } catch (error) {
      if (error instanceof TimeoutError && obstacle() !== '') error.message += `; ${obstacle()}`
      throw error
    }
  }

  get #notLoaded(): string {
    return `${this.#to.holder} cannot load it`
  }

  /** A call to a corrupt shard would hold up the drain until its timeout. */
  #shedIfDraining(): void {
    if (agentVerdict()?.state === 'draining' || shutdownOf(this.#zk).hasBegun('leave'))
      throw new ServiceUnavailableError(
        `the request to ${this.#to.title} was not sent: ${this.#explain(this.#notLoaded)}, and this replica is draining`,
        { outcome: 'not-applied' },
      )
  }

  #explain(obstacle: string): string {
    return this.#zk.state === 'connected' ? obstacle : 'no coordination server can be reached'
  }

  async #attempt(request: ServiceRequest, holder: Holder): Promise<AttemptResult> {
    const { address, isReplaced, isLost } = holder
    const to = this.#to
    if (address === undefined)
      throw new ServiceUnavailableError(
        `the leader of ${to.path} has no address: it must campaign with the lead method of the service ${to.serviceName}`,
        { outcome: request.deliveries === 0 ? 'not-applied' : 'unknown' },
      )
    const attempt = await request.send(address, {
      endsUnsent: () => this.#holder !== undefined && this.#holder !== holder,
      endsIdempotent: isReplaced,
      endsOther: isLost && (() => isLost() && isReplaced()),
    })
    const { response, wasSent } = attempt
    if (response === undefined) {
      request.throwIfAborted()
      if (!request.mayRepeat || attempt.fault === 'address')
        throw failureOf(to.title, attempt, request.deliveries > 0)
      return { obstacle: describeFailure(to.holder, attempt), wasDelivered: wasSent }
    }
    if (!isDeclinedBy(response, to.path, address) || !request.onDeclined(response)) return { response }
    response.body?.cancel().catch(() => {})
    if (response.headers.get(NOT_LOADED_HEADER) === 'again') this.#shedIfDraining()
    const obstacle = response.headers.has(NOT_LOADED_HEADER) ? this.#notLoaded : to.whenDeclined
    return {
      obstacle,
      wasDelivered: false,
      ...(response.headers.has(HANDING_OVER_HEADER) && { probeDelayMs: HANDOVER_PROBE_DELAY_MS }),
    }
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
}
