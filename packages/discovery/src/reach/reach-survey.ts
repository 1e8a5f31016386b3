// Tells a replica who reaches whom in its service. `WitnessMachine` decides what this process probes, `ReachBoard` shares the
// results, and `ReachMap` draws the conclusions. The leader, the owners of shards, the calls and the agent all act on that map.

import { outsideRequests, type ZooKeeper } from '@conclave/client'
import { reportToAgent, type Timer } from '@conclave/core'
import { LeaderElection } from '@conclave/recipes'
import { WatchedInstances } from '../cache/watched-instances.ts'
import { connectTo } from '../problems/probe-callee.ts'
import { serviceNameOf } from '../problems/problem-record.ts'
import type { ProblemReporter } from '../problems/problem-reporter.ts'
import { endpointOf, type Address } from '../provider/service-request.ts'
import { decodeAddress } from '../service/leader-address.ts'
import type { ServicePaths } from '../service/ready-candidates.ts'
import { ReachBoard } from './reach-board.ts'
import type { ReachMap } from './reach-map.ts'
import { targetOf } from './reach-record.ts'
import { WitnessMachine } from './witness-machine.ts'

const TICK_MS = 500

/** While all calls connect, it has one watch, and neither probes nor writes. */
export class ReachSurvey {
  /** The registered address of this replica. */
  readonly own: Address
  readonly #zk: ZooKeeper
  readonly #paths: ServicePaths
  readonly #calls: ProblemReporter
  readonly #board: ReachBoard
  readonly #machine: WitnessMachine
  readonly #listeners = new Set<() => void>()
  #leader: Address | undefined
  /** Set while any machine has a record. */
  #followingLeader: AbortController | undefined
  /** Set while this process is a witness. */
  #listing: { readonly source: WatchedInstances; readonly instances: Map<string, Address> } | undefined
  #ticking: Timer | undefined
  #isCutOff = false
  #isClosed = false
  #offs: readonly (() => void)[] = []

  constructor(zk: ZooKeeper, paths: ServicePaths, own: Address, calls: ProblemReporter) {
    this.own = own
    this.#zk = zk
    this.#paths = paths
    this.#calls = calls
    this.#board = new ReachBoard(zk, serviceNameOf(paths.instances), own.address)
    this.#machine = new WitnessMachine(own.address)
  }

  get map(): ReachMap {
    return this.#board.map
  }

  get recentMoves(): number {
    return this.#board.recentMoves
  }

  start(): void {
    this.#offs = [
      this.#calls.onDoubt(() => this.#tickLater()),
      this.#zk.on('state', ({ state }) => state === 'closed' && this.close()),
    ]
    outsideRequests(() => this.#board.start(() => this.#onRecords()))
  }

  /** Calls the listener whenever `map` may have changed. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  countMove(): void {
    this.#board.countMove()
  }

  close(): void {
    this.#isClosed = true
    for (const off of this.#offs) off()
    this.#ticking?.cancel()
    this.#board.close()
    this.#followLeader(false)
    this.#followInstances(false)
  }

  #onRecords(): void {
    this.#followLeader(this.map.records.length > 0)
    this.#tickLater()
    for (const listener of this.#listeners) listener()
  }

  #tickLater(): void {
    if (this.#isClosed || (this.map.records.length === 0 && !this.#calls.hasDoubt)) return
    const tick = (): void => {
      this.#ticking = undefined
      if (this.#zk.state === 'connected') outsideRequests(() => this.#tick())
      this.#tickLater()
    }
    this.#ticking ??= this.#zk.platform.clock.setTimer(TICK_MS, tick, { unref: true })
  }

  #tick(): void {
    const { isWitness } = this.#board
    this.#followInstances(isWitness)
    const instances = [...(this.#listing?.instances.values() ?? [])]
    const addresses = new Map([this.#leader ?? [], instances].flat().map(each => [targetOf(each), each]))
    const probes = this.#machine.step({
      type: 'ticked',
      nowMs: this.#zk.platform.clock.nowMs(),
      hasDoubt: this.#calls.hasDoubt,
      records: this.map.records,
      isWitness,
      leader: this.#leader && targetOf(this.#leader),
      instances: instances.map(targetOf).sort(),
    })
    for (const { target } of probes) void this.#probe(target, addresses.get(target)!)
    this.#board.publish(this.#machine.record)
  }

  async #probe(target: string, address: Address): Promise<void> {
    const error = await connectTo(this.#zk, endpointOf(address), new AbortController().signal)
    const nowMs = this.#zk.platform.clock.nowMs()
    this.#machine.step({ type: 'probed', target, isReached: error === undefined, nowMs })
  }

  #followInstances(isWanted: boolean): void {
    if (!isWanted) {
      void this.#listing?.source.close()
      this.#listing = undefined
    } else if (this.#listing === undefined) {
      const source = new WatchedInstances(this.#zk, this.#paths.instances)
      const instances = new Map<string, Address>()
      this.#listing = { source, instances }
      source
        .start((id, instance) => (instance ? instances.set(id, instance) : instances.delete(id)), {})
        .catch(() => {})
    }
  }

  #followLeader(isWanted: boolean): void {
    if (!isWanted) {
      this.#followingLeader?.abort()
      this.#followingLeader = undefined
      this.#leader = undefined
    } else if (this.#followingLeader === undefined) {
      this.#followingLeader = new AbortController()
      // If this client may not read the election, it knows no leader.
      this.#observeLeader(this.#followingLeader.signal).catch(() => {})
    }
    this.#tellAgent()
  }

  async #observeLeader(signal: AbortSignal): Promise<void> {
    for await (const leader of new LeaderElection(this.#zk, this.#paths.election).observe({ signal })) {
      if (signal.aborted) return
      this.#leader = decodeAddress(leader?.data ?? null)
      this.#tellAgent()
    }
  }

  #tellAgent(): void {
    const isCutOff = this.#leader !== undefined && this.map.isCutOff(this.own.address, this.#leader)
    if (isCutOff === this.#isCutOff) return
    this.#isCutOff = isCutOff
    reportToAgent({ type: 'cutOff', election: this.#paths.election, isCutOff })
  }
}
