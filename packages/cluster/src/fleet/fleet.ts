import { hostname } from 'node:os'
import type { TransactionOp } from '@conclave/client'
import { MachineRunner, messageOf, type Clock, type Timer } from '@conclave/core'
import { NodeCache, TreeCache } from '@conclave/recipes'
import type { ClusterSource } from '../members/cluster-nodes.ts'
import { failsChecksum } from '../znodes/checksum.ts'
import { FencedValue } from '../znodes/fenced-value.ts'
import { FleetMachine, type FleetEffect, type FleetEvent } from './fleet-machine.ts'
import { decodeSettings, NO_SETTINGS, type FleetSettings } from '../znodes/fleet-records.ts'
import { agentsIn } from './fleet-view.ts'
import { HandOvers, type HandOver } from './hand-overs.ts'
import type { FleetAgent } from './spread.ts'

const SAMPLE_MS = 1_000

/** What the leader knows about the work of the nodes. */
export interface FleetWork {
  /** The number of unassigned tasks in jobs that could use another worker. Delayed and paused jobs do not count. */
  readonly pending: number
  /** The number of tasks in flight, by worker id. */
  readonly inFlight: ReadonlyMap<string, number>
}

export interface FleetOptions extends ClusterSource {
  readonly clock: Clock
  /** Fails if this leader has been deposed. */
  readonly fence: TransactionOp
  /** The leader's own node. */
  readonly nodeId: string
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
  #hasTarget = false
  #sampling: Timer | undefined
  #isClosed = false

  constructor(options: FleetOptions) {
    const { clock, zk, layout, logger, fence } = options
    this.#options = options
    const plan = new FencedValue({ zk, logger, path: layout.plan, fence })
    this.#runner = new MachineRunner<FleetEvent, FleetEffect>(new FleetMachine(), clock, {
      run: effect => plan.publish(effect.plan),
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
    this.#tellDrained()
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
    this.#hasTarget = settings.target !== null
    this.#tellDrained()
    this.#runner.step({ type: 'settings', settings })
  }

  #tellDrained(): void {
    const workers = [...this.#hosts.keys(), this.#options.nodeId]
    this.#options.onDrained(new Set(workers.filter(workerId => this.#isDrained(workerId))))
  }

  #isDrained(nodeId: string): boolean {
    const host = nodeId === this.#options.nodeId ? hostname() : this.#hosts.get(nodeId)
    return this.#drained.some(name => name === nodeId || name === host)
  }

  #onAgents(): void {
    this.#runner.step({ type: 'agents', agents: this.#readAgents() })
  }

  #readAgents(): readonly FleetAgent[] {
    return agentsIn(this.#agents).map(agent => ({ ...agent, nodes: agent.nodes.length }))
  }

  #sampleLoad(): void {
    const { nodeId, work, isLinked, knowsTasksOf, onResign } = this.#options
    this.#sampling?.cancel()
    this.#sampling = undefined
    const { pending, inFlight } = work()
    const occupied = new Set([nodeId, hostname()])
    for (const [workerId, host] of this.#hosts) {
      if (knowsTasksOf(workerId) && (inFlight.get(workerId) ?? 0) === 0) continue
      occupied.add(workerId).add(host)
    }
    // Agents stop the nodes of an empty host, so it counts as occupied until its values are safe.
    const unoccupied = this.#drained.filter(name => !occupied.has(name))
    for (const name of this.#handOvers.update(unoccupied)) occupied.add(name)
    const isIdle = pending === 0 && [...inFlight.values()].every(count => count === 0)
    this.#runner.step({ type: 'load', isWaiting: pending > 0, isIdle, occupied })
    const canOtherLead = [...this.#hosts.keys()].some(each => isLinked(each) && !this.#isDrained(each))
    if (this.#isDrained(nodeId) && canOtherLead) return onResign()
    // Otherwise no decision depends on the load, and an idle leader can sleep.
    if (this.#hasTarget || this.#drained.length > 0) this.#sampleLater()
  }

  #sampleLater(): void {
    this.#sampling = this.#options.clock.setTimer(SAMPLE_MS, () => this.#sampleLoad(), { unref: true })
  }
}
