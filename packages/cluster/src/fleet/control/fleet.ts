import { hostname } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import type { TransactionOp } from '@conclave/client'
import { messageOf, type Clock, type Timer } from '@conclave/core'
import { TreeCache } from '@conclave/recipes'
import type { ClusterSource } from '../../base/members/cluster-nodes.ts'
import { applyFenced } from '../../base/znodes/apply-fenced.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { failsChecksum } from '../../base/znodes/checksum.ts'
import { FencedValue } from '../../base/znodes/fenced-value.ts'
import { decodeProgram, decodePrograms, programPath, type ServedWork } from '../records/program-records.ts'
import { decodeSettings, NO_SETTINGS, type FleetPlan, type FleetSettings } from '../records/fleet-records.ts'
import { agentsIn } from './fleet-view.ts'
import { HandOvers, type HandOver } from './hand-overs.ts'
import type { FleetWork } from './needed-nodes.ts'
import { membersOf, ProgramPlanner } from './program-planner.ts'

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
  readonly #planner: ProgramPlanner
  readonly #plan: FencedValue
  readonly #settings: TreeCache
  readonly #agents: TreeCache
  readonly #handOvers: HandOvers
  /** The host of each registered worker. */
  readonly #hosts = new Map<string, string>()
  #drained: FleetSettings['drained'] = NO_SETTINGS.drained
  #retiring: ReadonlySet<string> = new Set()
  #published: FleetPlan | undefined
  /** The name of the copy to which each node of an agent belongs. */
  #members: ReadonlyMap<string, string> = new Map()
  /** The programs whose records are being written. */
  readonly #saving = new Set<string>()
  #sampling: Timer | undefined
  #isClosed = false

  constructor(options: FleetOptions) {
    const { zk, layout, logger, fence } = options
    this.#options = options
    this.#plan = new FencedValue({ zk, logger, path: layout.plan, fence })
    this.#planner = new ProgramPlanner(options.leadsWithoutWorkers ? 0 : 1)
    this.#settings = new TreeCache(zk, layout.fleet, { maxDepth: 1 })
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
    const { layout, logger, clock } = this.#options
    const znodes = this.#settings.current
    const refuse = (error: unknown): void =>
      logger.log('error', 'the settings of the fleet are not applied', { reason: messageOf(error) })
    let settings: FleetSettings
    try {
      settings = decodeSettings(znodes.get(layout.fleet)?.data ?? null, layout.fleet)
    } catch (error) {
      return refuse(error)
    }
    for (const { path, data } of znodes.values())
      if (failsChecksum(data))
        logger.log('error', 'the settings of the fleet are damaged, so the defaults apply', { path })
    this.#drained = settings.drained
    this.#tellDrained()
    this.#planner.setSettings(settings, decodePrograms(znodes.values(), refuse), clock.nowMs())
    this.#applyPlan()
  }

  #applyPlan(): void {
    if (this.#isClosed) return
    const { plan, retiring } = this.#planner
    if (!isDeepStrictEqual(retiring, this.#retiring)) {
      this.#retiring = retiring
      this.#tellDrained()
    }
    if (!isDeepStrictEqual(plan, this.#published)) this.#plan.publish(plan)
    this.#published = plan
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
    const agents = agentsIn(this.#agents)
    this.#members = membersOf(agents)
    this.#planner.setAgents(agents, this.#options.clock.nowMs())
    this.#applyPlan()
    // Tell the drained nodes again, because a retiring copy may have opened a further node.
    if (this.#retiring.size > 0) this.#tellDrained()
  }

  #sampleLoad(): void {
    const { nodeId, leadsWithoutWorkers, isLinked, knowsTasksOf, onResign, clock } = this.#options
    this.#sampling?.cancel()
    this.#sampling = undefined
    const work = this.#options.work()
    const busy = new Set(work.workers.flatMap(worker => (worker.inFlightCount > 0 ? worker.nodeId : [])))
    // A drain of a hub's host concerns only the workers there, because no worker could lead in the hub's place.
    const ownNames = leadsWithoutWorkers ? [nodeId] : [nodeId, this.#copyOf(nodeId), hostname()]
    const occupied = new Set(ownNames)
    for (const [workerId, host] of this.#hosts) {
      if (knowsTasksOf(workerId) && !busy.has(workerId)) continue
      occupied.add(workerId).add(this.#copyOf(workerId)).add(host)
    }
    // Agents stop the nodes of an empty host, so it counts as occupied until its values are safe.
    const unoccupied = this.#drained.filter(name => !occupied.has(name))
    for (const name of this.#handOvers.update(unoccupied)) occupied.add(name)
    for (const [name, serves] of this.#planner.sample(work, occupied, clock.nowMs()))
      void this.#saveWork(name, serves)
    this.#applyPlan()
    const canOtherLead = [...this.#hosts.keys()].some(each => isLinked(each) && !this.#isDrained(each))
    const mustResign = leadsWithoutWorkers ? this.#drained.includes(nodeId) : this.#isDrained(nodeId)
    if (mustResign && canOtherLead) return onResign()
    // Otherwise no decision depends on the load, and an idle leader can sleep.
    if (this.#planner.hasTarget || this.#drained.length > 0) this.#sampleLater()
  }

  /** The next sample repeats a failed write. */
  async #saveWork(name: string, serves: ServedWork): Promise<void> {
    const { zk, layout, logger, fence } = this.#options
    const path = programPath(layout, name)
    const znode = this.#settings.current.get(path)
    if (znode === undefined || this.#saving.has(name)) return
    this.#saving.add(name)
    try {
      const data = encodeRecord({ ...decodeProgram(znode.data, path), serves })
      await applyFenced(zk, fence, [{ op: 'setData', path, data, expectedVersion: znode.stat.version }])
    } catch (error) {
      logger.log('info', `${path} could not be written`, { reason: messageOf(error) })
    } finally {
      this.#saving.delete(name)
    }
  }

  #sampleLater(): void {
    this.#sampling = this.#options.clock.setTimer(SAMPLE_MS, () => this.#sampleLoad(), { unref: true })
  }
}
