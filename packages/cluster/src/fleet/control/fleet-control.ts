import { ClientClosedError, type ZooKeeper } from '@conclave/client'
import { deferred, UsageError, type Logger } from '@conclave/core'
import { SharedValue } from '@conclave/recipes'
import { AuditTrail } from '../../base/audit/audit-trail.ts'
import { nodeIdOf } from '../../base/link/messages.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { decodeSettings, type FleetSettings, type FleetTarget } from '../records/fleet-records.ts'
import { checkProgramName } from '../records/program-records.ts'
import { commandOptions } from '../../base/tasks/command-options.ts'
import { FleetView, readAgents } from './fleet-view.ts'
import { demandUnnamed } from './programs.ts'
import { updateProgram } from './update-program.ts'
import { restartFleet, type ClusterRestartOptions } from './restart-fleet.ts'
import { isEmpty } from './shares.ts'
import { untilWoken } from '../../base/znodes/until-answered.ts'

/** The options of `Cluster.scale`. */
export interface ScaleOptions {
  /** The program to scale. Default: the agents without a name. */
  readonly name?: string | undefined
}

/** Throws `UsageError`. */
export function programToScale(options: ScaleOptions | undefined): string | undefined {
  // A callback of `map` gets an index here.
  if (options === undefined || typeof options === 'number') return undefined
  const { name } = commandOptions('scale', options)
  checkProgramName(name)
  return name
}

/** A sanity limit: a larger node count is probably a typo. */
export const MAX_NODES = 10_000

/** Throws `UsageError`. */
export function limitsOfTarget(target: number | FleetTarget | null): FleetTarget | null {
  if (target === null) return null
  const { min, max } = typeof target === 'object' ? target : { min: target, max: target }
  // Only the minimum can be 0.
  for (const count of min === 0 ? [max] : [min, max]) {
    if (!Number.isInteger(count) || count < 1 || count > MAX_NODES)
      throw new UsageError(`a cluster has 1 to ${MAX_NODES} nodes, not ${String(count)}`)
  }
  if (min > max) throw new UsageError(`the minimum ${min} is above the maximum ${max}`)
  return { min, max }
}

/** Throws `UsageError`. */
export function checkNodeName(command: 'drain' | 'declareDead', name: string): void {
  if (typeof name === 'string' && name !== '') return
  throw new UsageError(
    command === 'drain' ? 'name the node or the host to drain' : 'name the worker that is dead',
  )
}

/** Changes the settings of the fleet, for `Cluster`. */
export class FleetControl {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #settings: SharedValue
  readonly #trail: AuditTrail

  constructor(zk: ZooKeeper, layout: ClusterLayout, logger?: Logger) {
    this.#zk = zk
    this.#layout = layout
    this.#settings = new SharedValue(zk, layout.fleet)
    this.#trail = new AuditTrail(zk, layout, logger)
  }

  async scale(
    target: number | FleetTarget | null,
    leadsWithoutWorkers: boolean,
    options?: ScaleOptions,
  ): Promise<void> {
    const name = programToScale(options)
    const limits = limitsOfTarget(target)
    if (limits?.min === 0 && !leadsWithoutWorkers)
      throw new UsageError(
        'a minimum of 0 needs the URL of a hub, because otherwise a node must stay to lead',
      )
    const znodes = { zk: this.#zk, layout: this.#layout }
    if (name === undefined) {
      if (limits !== null) demandUnnamed('scale', await readAgents(znodes))
      await this.#update(settings => ({ ...settings, target: limits }))
    } else {
      await updateProgram(znodes, name, record =>
        limits === null ? undefined : { ...record, target: limits },
      )
    }
    await this.#trail.record('nodes.scale', this.#layout.cluster, {
      program: name,
      min: limits?.min,
      max: limits?.max,
    })
  }

  async drain(name: string, signal: AbortSignal | undefined): Promise<void> {
    checkNodeName('drain', name)
    await this.#update(({ drained, ...settings }) => ({
      ...settings,
      drained: [...new Set([...drained, name])],
    }))
    await this.#trail.record('node.drain', name)
    const view = new FleetView(this.#zk, this.#layout)
    const emptied = deferred()
    try {
      view.start(state => isEmpty(name, state) && emptied.resolve(), emptied.reject).catch(emptied.reject)
      await untilWoken(this.#zk, emptied, signal)
      if (this.#zk.state === 'closed') throw new ClientClosedError()
    } finally {
      void view.close()
    }
  }

  async restart(options: ClusterRestartOptions): Promise<void> {
    const znodes = { zk: this.#zk, layout: this.#layout }
    const onBegin = (): Promise<void> =>
      this.#trail.record('nodes.restart', options.host ?? this.#layout.cluster, { program: options.name })
    await restartFleet({ ...znodes, onBegin }, options)
    // The new version may serve other queues. The leader learns them again, and starts a copy for that if there is none.
    if (options.name !== undefined)
      await updateProgram(znodes, options.name, record => record && { target: record.target }, options.signal)
  }

  async undrain(name: string): Promise<void> {
    await this.#update(({ drained, ...settings }) => ({
      ...settings,
      drained: drained.filter(each => each !== name),
    }))
    await this.#trail.record('node.undrain', name)
  }

  /** Removes a worker from the registry, so that the leader of any release gives it up. The id may name a pool, as a task's history does. */
  async declareDead(
    workerId: string,
    workers: readonly { readonly nodeId: string; readonly unreachable?: string | undefined }[],
  ): Promise<void> {
    checkNodeName('declareDead', workerId)
    const nodeId = nodeIdOf(workerId)
    const worker = workers.find(each => each.nodeId === nodeId)
    if (worker === undefined) throw new UsageError(`the cluster has no worker '${nodeId}'`)
    if (worker.unreachable === undefined)
      throw new UsageError(
        `the leader does not miss the worker '${nodeId}', so it may still run its tasks; stop it first`,
      )
    await this.#zk.delete(`${this.#layout.workers}/${nodeId}`).catch(ignoring('NO_NODE'))
    await this.#trail.record('node.declareDead', nodeId)
  }

  #update(change: (settings: FleetSettings) => FleetSettings): Promise<void> {
    return this.#settings.update(data => encodeRecord(change(decodeSettings(data, this.#layout.fleet))))
  }
}
