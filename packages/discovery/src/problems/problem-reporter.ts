import { setMaxListeners } from 'node:events'
import type { ZooKeeper } from '@conclave/client'
import type { Timer } from '@conclave/core'
import { NOT_LEADER_HEADER } from '../errors.ts'
import { endpointOf, type Address, type CallObserver } from '../provider/service-request.ts'
import { OwnRecord } from './own-record.ts'
import { probeCallee } from './probe-callee.ts'
import { identityOfError, serviceNameOf } from './problem-record.ts'
import {
  MAX_SUSPECTS,
  ReachabilityMachine,
  type Callee,
  type Probe,
  type ReachabilityEvent,
} from './reachability-machine.ts'

const TICK_MS = 500
/** A new campaign withdraws the record of a rejection after this time, so that a retry loop shows as one lasting problem. */
const RECOVERY_MS = 10_000

/** Keeps the records of one process about one service. It is best effort: no failure here reaches the program. */
export class ProblemReporter implements CallObserver {
  readonly #zk: ZooKeeper
  readonly #servicePath: string
  readonly #machine = new ReachabilityMachine()
  readonly #leadRecord: OwnRecord
  readonly #callsRecord: OwnRecord
  readonly #closing = new AbortController()
  readonly #doubtListeners = new Set<() => void>()
  #ticking: Timer | undefined

  constructor(zk: ZooKeeper, servicePath: string) {
    this.#zk = zk
    this.#servicePath = servicePath
    this.#leadRecord = new OwnRecord(zk, serviceNameOf(servicePath), 'lead')
    this.#callsRecord = new OwnRecord(zk, serviceNameOf(servicePath), 'calls')
    // Each probe listens while it connects or reads.
    setMaxListeners(4 * MAX_SUSPECTS, this.#closing.signal)
    zk.on('state', ({ state }) => {
      if (state !== 'closed') return
      this.#closing.abort()
      this.#ticking?.cancel()
    })
  }

  get hasDoubt(): boolean {
    return this.#machine.hasDoubt
  }

  /** Calls the listener after each failed probe. Returns a function that removes the listener. */
  onDoubt(listener: () => void): () => void {
    this.#doubtListeners.add(listener)
    return () => void this.#doubtListeners.delete(listener)
  }

  onCall(address: Address): void {
    this.#step({ type: 'called', callee: calleeOf(address), nowMs: this.#zk.platform.clock.nowMs() })
  }

  onResponse(address: Address, response: Response): void {
    const isDeclined = response.status === 503 && response.headers?.has(NOT_LEADER_HEADER)
    this.#step({ type: isDeclined ? 'declined' : 'answered', callee: calleeOf(address) })
  }

  /** Settles like the campaign, and records its rejection. */
  async followCampaign(campaign: Promise<void>): Promise<void> {
    const withdraw = (): void => this.#leadRecord.publish([])
    const recovery = this.#leadRecord.isPublished
      ? this.#zk.platform.clock.setTimer(RECOVERY_MS, withdraw, { unref: true })
      : undefined
    try {
      await campaign
      withdraw()
    } catch (error) {
      this.#leadRecord.publish([{ error: identityOfError(error) }])
      throw error
    } finally {
      recovery?.cancel()
    }
  }

  #step(event: ReachabilityEvent): void {
    if (this.#zk.state === 'closed') return
    for (const effect of this.#machine.step(event)) {
      if (effect.type === 'probe') void this.#probe(effect)
      else this.#callsRecord.publish(effect.failures)
    }
    if (!this.#machine.isIdle)
      this.#ticking ??= this.#zk.platform.clock.setTimer(TICK_MS, () => this.#tick(), { unref: true })
  }

  #tick(): void {
    const zk = this.#zk
    this.#ticking = undefined
    const sessionTimeoutMs = zk.state === 'connected' ? zk.session.negotiatedTimeoutMs : undefined
    this.#step({ type: 'ticked', nowMs: zk.platform.clock.nowMs(), sessionTimeoutMs })
  }

  async #probe(probe: Probe): Promise<void> {
    // An address whose listing cannot be read counts as unlisted. The next call raises the suspicion again.
    const error = await probeCallee(this.#zk, this.#servicePath, probe, this.#closing.signal).catch(
      () => undefined,
    )
    this.#step({ type: 'probed', probe, error, nowMs: this.#zk.platform.clock.nowMs() })
    if (error !== undefined) for (const listener of this.#doubtListeners) listener()
  }
}

function calleeOf(address: Address & { readonly id?: string }): Callee {
  return { endpoint: endpointOf(address), instanceId: address.id }
}
