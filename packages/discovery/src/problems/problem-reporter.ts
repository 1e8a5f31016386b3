import { setMaxListeners } from 'node:events'
import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { processName, uuid, type Timer } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { PersistentNode } from '@conclave/recipes'
import { NOT_LEADER_HEADER } from '../errors.ts'
import { endpointOf, type Address, type CallObserver } from '../provider/service-request.ts'
import { probeCallee } from './probe-callee.ts'
import {
  encodeProblemRecord,
  folderOf,
  identityOfError,
  serviceNameOf,
  type Failure,
  type RecordKind,
} from './problem-record.ts'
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
  readonly #records = new Map<RecordKind, PersistentNode>()
  readonly #closing = new AbortController()
  #ticking: Timer | undefined

  constructor(zk: ZooKeeper, servicePath: string) {
    this.#zk = zk
    this.#servicePath = servicePath
    // Each probe listens while it connects or reads.
    setMaxListeners(4 * MAX_SUSPECTS, this.#closing.signal)
    zk.on('state', ({ state }) => {
      if (state !== 'closed') return
      this.#closing.abort()
      this.#ticking?.cancel()
    })
  }

  onCall(address: Address): void {
    this.#step({ type: 'called', callee: calleeOf(address), nowMs: this.#zk.platform.clock.nowMs() })
  }

  onResponse(address: Address, { status, headers }: Response): void {
    const isDeclined = status === 503 && headers?.has(NOT_LEADER_HEADER)
    this.#step({ type: isDeclined ? 'declined' : 'answered', callee: calleeOf(address) })
  }

  /** Settles like the campaign, and records its rejection. */
  async followCampaign(campaign: Promise<void>): Promise<void> {
    const withdraw = (): void => this.#publish('lead', [])
    const recovery = this.#records.has('lead')
      ? this.#zk.platform.clock.setTimer(RECOVERY_MS, withdraw, { unref: true })
      : undefined
    try {
      await campaign
      withdraw()
    } catch (error) {
      this.#publish('lead', [{ error: identityOfError(error) }])
      throw error
    } finally {
      recovery?.cancel()
    }
  }

  #step(event: ReachabilityEvent): void {
    if (this.#zk.state === 'closed') return
    for (const effect of this.#machine.step(event)) {
      if (effect.type === 'probe') void this.#probe(effect)
      else this.#publish('calls', effect.failures)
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
  }

  /** No failures withdraw the record. */
  #publish(kind: RecordKind, failures: readonly Failure[]): void {
    const zk = this.#zk
    const record = this.#records.get(kind)
    if (failures.length === 0) {
      this.#records.delete(kind)
      record?.close().catch(() => {})
      return
    }
    // Errors during a shutdown are no outage.
    if (zk.state === 'closed' || shutdownOf(zk).hasBegun('leave')) return
    const data = encodeProblemRecord({ process: processName(), failures })
    if (record !== undefined) {
      if (record.data !== data) record.setData(data).catch(() => {})
      return
    }
    const path = childPath(folderOf(serviceNameOf(this.#servicePath)), `${kind}-${uuid(zk.platform.random)}`)
    const created = new PersistentNode(zk, path, { data })
    this.#records.set(kind, created)
    created.start().catch(() => {
      if (this.#records.get(kind) === created) this.#records.delete(kind)
    })
  }
}

function calleeOf(address: Address & { readonly id?: string }): Callee {
  return { endpoint: endpointOf(address), instanceId: address.id }
}
