import { hostname } from 'node:os'
import type { TransactionOp } from '@conclave/client'
import { MachineRunner, messageOf, type Clock, type Timer } from '@conclave/core'
import { NodeCache, TreeCache } from '@conclave/recipes'
import type { ClusterSource } from '../../base/members/cluster-nodes.ts'
import { failsChecksum } from '../../base/znodes/checksum.ts'
import { FencedValue } from '../../base/znodes/fenced-value.ts'
import { FleetMachine, type FleetEffect, type FleetEvent } from './fleet-machine.ts'
import { decodeSettings, NO_SETTINGS, type FleetSettings } from '../../base/znodes/fleet-records.ts'
import { agentsIn } from './fleet-view.ts'
import type { ListedAgent } from './shares.ts'
import { HandOvers, type HandOver } from './hand-overs.ts'
import { neededNodes, type FleetWork } from './needed-nodes.ts'

const SAMPLE_MS = 1_000

export interface FleetOptions extends ClusterSource {
  readonly clock: Clock
  /** Fails if this leader has been deposed. */
  readonly fence: TransactionOp
  /** The leader's own node. */
  readonly nodeId: string
  /** Whether the leader runs outside the fleet, as a hub does. Otherwise the fleet keeps at least one node, so that the cluster has a leader. */
  readonly leadsWithoutWorkers: boolean
  readonly work: () => FleetWork
  readonly isLinked: (workerId: string) => boolean
  /** A worker counts as occupied while its tasks are unknown. */
  readonly knowsTasksOf: (workerId: string) => boolean
  readonly handOver: HandOver
  /** These workers must get no more tasks. */
  readonly onDrained: (workerIds: ReadonlySet<string>) => void
  /** The leader's own node is drained, and another one can lead. */
  readonly onResign: () => void
}

/** Manages the number of nodes on all hosts, and the drained nodes. Only the leader does this. */
export class Fleet {
  readonly #options: FleetOptions
  readonly #runner: MachineRunner<FleetEvent, FleetEffect>
  readonly #settings: NodeCache
  readonly #agents: TreeCache
  readonly #handOvers: HandOvers
  /** The host of each registered worker. */
  readonly #hosts = new Map<string, string>()
  #drained: FleetSettings['drained'] = NO_SETTINGS.drained
  #retiring: ReadonlySet<string> = new Set()
  #target: FleetSettings['target'] = null
  /** The name of the copy to which each node of an agent belongs. */
  #members: ReadonlyMap<string, string> = new Map()
  #sampledAtMs = Infinity
  #sampling: Timer | undefined
  #isClosed = false

  constructor(options: FleetOptions) {
    const { clock, zk, layout, logger, fence } = options
    this.#options = options
    const plan = new FencedValue({ zk, logger, path: layout.plan, fence })
    this.#runner = new MachineRunner<FleetEvent, FleetEffect>(new FleetMachine(), clock, {
      run: effect => {
        if (effect.type === 'publish') return plan.publish(effect.plan)
        this.#retiring = effect.nodeIds
        this.#tellDrained()
      },
      // Unused: the machine never sets a wake-up time.
      wakeEvent: () => ({ type: 'agents', agents: this.#readAgents() }),
    })
    this.#settings = new NodeCache(zk, layout.fleet)
    this.#agents = new TreeCache(zk, layout.agents, { maxDepth: 1 })
    this.#handOvers = new HandOvers(options.handOver, () => this.#sampleLoad())
  }

  /** Never rejects. Without the plan, the agents keep their nodes. */
  async start(): Promise<void> {
    try {
      await Promise.all([this.#settings.start(), this.#agents.start()])
    } catch (error) {
      if (!this.#isClosed)
        this.#options.logger.log('warn', 'the nodes are not managed', { reason: messageOf(error) })
      return
    }
    if (this.#isClosed) return
    for (const name of ['added', 'changed', 'removed'] as const) {
      this.#settings.on(name, () => (this.#onSettings(), this.#sampling ?? this.#sampleLater()))
      this.#agents.on(name, () => this.#onAgents())
    }
    this.#onSettings()
    this.#onAgents()
    this.#sampleLoad()
  }

  close(): void {
    this.#isClosed = true
    this.#runner.close()
    this.#sampling?.cancel()
    this.#handOvers.close()
    void this.#settings.close()
    void this.#agents.close()
  }

  workerAdded(workerId: string, host: string): void {
    this.#hosts.set(workerId, host)
    if (this.#drained.length > 0 || this.#retiring.size > 0) this.#tellDrained()
  }

  workerRemoved(workerId: string): void {
    this.#hosts.delete(workerId)
  }

  #onSettings(): void {
    const { layout, logger } = this.#options
    let settings: FleetSettings
    try {
      settings = decodeSettings(this.#settings.current?.data ?? null, layout.fleet)
    } catch (error) {
      return logger.log('error', 'the settings of the fleet are not applied', { reason: messageOf(error) })
    }
    if (failsChecksum(this.#settings.current?.data ?? null))
      logger.log('error', 'the settings of the fleet are damaged, so the defaults apply', {
        path: layout.fleet,
      })
    this.#drained = settings.drained
    const { target } = settings
    this.#target = target?.min === 0 && !this.#options.leadsWithoutWorkers ? { ...target, min: 1 } : target
    this.#tellDrained()
    this.#runner.step({ type: 'settings', settings: { ...settings, target: this.#target } })
  }

  #tellDrained(): void {
    const workers = [...this.#hosts.keys(), this.#options.nodeId]
    this.#options.onDrained(new Set(workers.filter(workerId => this.#isDrained(workerId))))
  }

  #isDrained(nodeId: string): boolean {
    const host = nodeId === this.#options.nodeId ? hostname() : this.#hosts.get(nodeId)
    return (
      this.#retiring.has(this.#copyOf(nodeId)) || this.#drained.some(name => name === nodeId || name === host)
    )
  }

  #copyOf(nodeId: string): string {
    return this.#members.get(nodeId) ?? nodeId
  }

  #onAgents(): void {
    const agents = this.#readAgents()
    this.#members = new Map([
      ...agents.flatMap(({ furtherNodes }) => furtherNodes),
      ...agents.flatMap(({ copies }) => copies.map(({ name }) => [name, name] as const)),
    ])
    this.#runner.step({ type: 'agents', agents })
    // Tell the drained nodes again, because a retiring copy may have opened a further node.
    if (this.#retiring.size > 0) this.#tellDrained()
  }

  #readAgents(): readonly (Omit<ListedAgent, 'nodes'> & { readonly nodes: number })[] {
    return agentsIn(this.#agents).map(agent => ({ ...agent, nodes: agent.nodes.length }))
  }

  #sampleLoad(): void {
    const { nodeId, isLinked, knowsTasksOf, onResign } = this.#options
    this.#sampling?.cancel()
    this.#sampling = undefined
    const work = this.#options.work()
    const busy = new Set(work.workers.flatMap(worker => (worker.inFlightCount > 0 ? worker.nodeId : [])))
    const occupied = new Set([nodeId, this.#copyOf(nodeId), hostname()])
    for (const [workerId, host] of this.#hosts) {
      if (knowsTasksOf(workerId) && !busy.has(workerId)) continue
      occupied.add(workerId).add(this.#copyOf(workerId)).add(host)
    }
    // Agents stop the nodes of an empty host, so it counts as occupied until its values are safe.
    const unoccupied = this.#drained.filter(name => !occupied.has(name))
    for (const name of this.#handOvers.update(unoccupied)) occupied.add(name)
    this.#runner.step({ type: 'load', needed: this.#neededFor(work), occupied })
    const canOtherLead = [...this.#hosts.keys()].some(each => isLinked(each) && !this.#isDrained(each))
    if (this.#isDrained(nodeId) && canOtherLead) return onResign()
    // Otherwise no decision depends on the load, and an idle leader can sleep.
    if (this.#target !== null || this.#drained.length > 0) this.#sampleLater()
  }

  #neededFor(work: FleetWork): number {
    if (this.#target?.min === this.#target?.max) return 0
    const sinceMs = this.#sampledAtMs
    this.#sampledAtMs = this.#options.clock.nowMs()
    // A short task can begin and end between two samples, so any assignment since the last sample keeps one node.
    const hasWorked = work.workers.some(each => each.assignedAtMs > sinceMs && this.#members.has(each.nodeId))
    return Math.max(Number(hasWorked), neededNodes(work, this.#members))
  }

  #sampleLater(): void {
    this.#sampling = this.#options.clock.setTimer(SAMPLE_MS, () => this.#sampleLoad(), { unref: true })
  }
}
