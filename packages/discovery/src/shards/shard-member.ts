import type { ZooKeeper } from '@conclave/client'
import { agentVerdict, onHandOverNotice, processName, type Timer } from '@conclave/core'
import { childPath } from '@conclave/protocol'
import { PersistentNode } from '@conclave/recipes'
import type { Candidacy } from '../service/candidacy.ts'
import { SETTLE_MS } from './assignment-machine.ts'
import {
  encodeMember,
  formerMarkOf,
  type MemberRecord,
  type MemberStatus,
  type ShardPaths,
} from './shard-records.ts'

/** The loads of many shards end together, and every caller rereads the member after each write. */
const LOADS_DELAY_MS = 50

/** A check that loads have made fail gets this many intervals after the last load to pass again. An agent may need two successes. */
export const RECOVERY_INTERVALS = 3

/** Stands in for the check interval of a withdrawn member. Within it, the other blocked members withdraw too. */
const WITHDRAWN = { state: 'unready', intervalMs: 2_000 } as const

type Loads = Pick<MemberRecord, 'failing' | 'slowestLoadMs' | 'quota'>

export interface ShardMemberOptions {
  readonly name: string
  readonly candidacy: Candidacy
  /** Runs before each creation of the znode, because the servers may have lost their data. */
  readonly prepare: () => Promise<void>
  readonly onRefused: (error: Error) => void
  /** See `LoadQueueMachine`. */
  readonly busyUntilMs: () => number
}

/** Publishes the address and the health of a replica that serves shards. */
export class ShardMember {
  readonly #zk: ZooKeeper
  readonly #paths: ShardPaths
  readonly #name: string
  readonly #candidacy: Candidacy
  readonly #busyUntilMs: () => number
  readonly #node: PersistentNode
  #offs: readonly (() => void)[] = []
  /** Set while the replica is ready. */
  #settling: Timer | undefined
  #isSettled = false
  #isLeaving = false
  #isWithdrawn = false
  #successor: string | undefined
  /** Set if the agent wants this replica to get its share before it has settled. */
  #isSummoned = false
  #isBusy = false
  #busyTimer: Timer | undefined
  #loads: Loads = {}
  #loadsTimer: Timer | undefined

  constructor(
    zk: ZooKeeper,
    paths: ShardPaths,
    { name, candidacy, prepare, onRefused, busyUntilMs }: ShardMemberOptions,
  ) {
    this.#zk = zk
    this.#paths = paths
    this.#name = name
    this.#candidacy = candidacy
    this.#busyUntilMs = busyUntilMs
    this.#node = new PersistentNode(zk, childPath(paths.members, name), { ensureParent: prepare })
    this.#node.on('refused', onRefused)
  }

  async start(signal: AbortSignal): Promise<void> {
    this.#offs = [
      this.#candidacy.readiness.onChange(() => this.#publish()),
      onHandOverNotice(({ election, to }) => {
        if (election !== this.#paths.folder) return
        if (to === this.#name) this.#isSummoned = true
        else this.#successor = to
        this.#publish()
      }),
      // A host that was cut off may be cut off again, so it must settle anew.
      this.#zk.on('state', ({ state }) => {
        if (state === 'lost') this.#unsettle()
        this.#publish()
      }),
    ]
    this.#publish()
    await this.#node.start({ signal })
  }

  setLoads(loads: Loads): void {
    if (JSON.stringify(loads) === JSON.stringify(this.#loads)) return
    this.#loads = loads
    this.#loadsTimer ??= this.#zk.platform.clock.setTimer(LOADS_DELAY_MS, () => {
      this.#loadsTimer = undefined
      this.#publish()
    })
  }

  /** See `BlockedMemberMachine`. */
  setWithdrawn(isWithdrawn: boolean): void {
    if (isWithdrawn === this.#isWithdrawn) return
    this.#isWithdrawn = isWithdrawn
    this.#publish()
  }

  /** Asks the writer to move all shards away. The znode stays, so that callers keep waiting for the admitted requests. */
  leave(): void {
    this.#isLeaving = true
    this.#publish()
  }

  async close(): Promise<void> {
    for (const off of this.#offs) off()
    this.#loadsTimer?.cancel()
    this.#busyTimer?.cancel()
    this.#unsettle()
    // The server applies this before the deletion. Without the mark, callers only end their event streams early.
    if (this.#zk.state === 'connected')
      this.#zk
        .create(formerMarkOf(this.#paths, this.#zk.session.sessionId.toString(16)), null, {
          mode: 'ephemeral',
        })
        .catch(() => {})
    // After a refusal, the end of the session removes the znode.
    await this.#node.close().catch(() => {})
  }

  get #health(): Pick<MemberStatus, 'state' | 'intervalMs'> {
    if (this.#isLeaving) return { state: 'leaving' }
    const agentState = agentVerdict()?.state
    if (agentState === 'draining') return { state: 'draining' }
    const readiness = this.#candidacy.readiness.current
    if (readiness.state === 'recovering') return { state: 'unready' }
    // A replica that starts beside its predecessor is about to go on trial.
    return readiness.state === 'ready' && agentState === 'starting' ? { state: 'trial' } : readiness
  }

  #publish(): void {
    const checked = this.#health
    const health = this.#isWithdrawn && checked.state === 'ready' ? WITHDRAWN : checked
    if (health.state !== 'ready') this.#unsettle()
    else if (this.#zk.state === 'connected') this.#settling ??= this.#settleLater()
    this.#noteBusy(checked)
    const data = encodeMember({
      process: processName(),
      session: this.#zk.sessionId?.toString(16),
      address: this.#candidacy.address,
      ...health,
      ...this.#loads,
      ...(this.#isBusy && { isBusy: true, intervalMs: undefined }),
      isSettled: this.#isSettled || this.#isSummoned || undefined,
      successor: this.#successor,
    })
    if (data !== this.#node.data) this.#node.setData(data).catch(() => {})
  }

  /** A member that recovers stays busy, because its checks already pass. */
  #noteBusy({ state, intervalMs }: Pick<MemberStatus, 'state' | 'intervalMs'>): void {
    const { clock } = this.#zk.platform
    this.#busyTimer?.cancel()
    if (state !== 'unready') this.#isBusy = false
    if (intervalMs === undefined) return
    const leftMs = this.#busyUntilMs() + RECOVERY_INTERVALS * intervalMs - clock.nowMs()
    this.#isBusy = leftMs > 0
    if (this.#isBusy) this.#busyTimer = clock.setTimer(leftMs, () => this.#publish(), { unref: true })
  }

  #settleLater(): Timer {
    const settle = (): void => {
      this.#isSettled = true
      this.#isSummoned = false
      this.#publish()
    }
    return this.#zk.platform.clock.setTimer(SETTLE_MS, settle, { unref: true })
  }

  #unsettle(): void {
    this.#settling?.cancel()
    this.#settling = undefined
    this.#isSettled = false
  }
}
