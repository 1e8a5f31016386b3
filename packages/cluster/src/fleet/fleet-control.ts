import type { ZooKeeper } from '@conclave/client'
import { UsageError, type Logger } from '@conclave/core'
import { SharedValue } from '@conclave/recipes'
import { AuditTrail } from '../audit/audit-trail.ts'
import type { ClusterLayout } from '../znodes/layout.ts'
import { encodeRecord } from '../znodes/record-format.ts'
import { decodePlan, decodeSettings, type FleetSettings, type FleetTarget } from '../znodes/fleet-records.ts'

/** A sanity limit: a larger node count is probably a typo. */
const MAX_NODES = 10_000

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

  async scale(target: number | FleetTarget | null): Promise<void> {
    const limits = typeof target === 'number' ? { min: target, max: target } : target
    if (limits !== null) {
      const { min, max } = limits
      for (const count of [min, max]) {
        if (!Number.isInteger(count) || count < 1 || count > MAX_NODES)
          throw new UsageError(`a cluster has 1 to ${MAX_NODES} nodes, not ${count}`)
      }
      if (min > max) throw new UsageError(`the minimum ${min} is above the maximum ${max}`)
    }
    await this.#update(settings => ({ ...settings, target: limits }))
    await this.#trail.record('nodes.scale', this.#layout.cluster, { min: limits?.min, max: limits?.max })
  }

  async drain(name: string, signal: AbortSignal | undefined): Promise<void> {
    if (name === '') throw new UsageError('name the node or the host to drain')
    await this.#update(({ drained, ...settings }) => ({
      ...settings,
      drained: [...new Set([...drained, name])],
    }))
    await this.#trail.record('node.drain', name)
    for await (const { data } of new SharedValue(this.#zk, this.#layout.plan).observe({ signal })) {
      if (decodePlan(data).empty.includes(name)) return
    }
    signal?.throwIfAborted()
  }

  async undrain(name: string): Promise<void> {
    await this.#update(({ drained, ...settings }) => ({
      ...settings,
      drained: drained.filter(each => each !== name),
    }))
    await this.#trail.record('node.undrain', name)
  }

  #update(change: (settings: FleetSettings) => FleetSettings): Promise<void> {
    return this.#settings.update(data => encodeRecord(change(decodeSettings(data, this.#layout.fleet))))
  }
}
