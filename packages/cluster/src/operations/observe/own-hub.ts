import { isDeepStrictEqual } from 'node:util'
import { TypedEmitter } from '@conclave/core'
import type { HubsHealth } from '../../base/members/hub-health.ts'
import type { RoleReport } from '../../base/members/node-report.ts'

/** What the hub in this process knows about all hubs. It needs neither the servers nor a link, which may both be down. */
export class OwnHub {
  readonly events = new TypedEmitter<{ changed: undefined }>()
  /** Whether this connection belongs to a hub. */
  exists = false
  /** See `HubServiceOptions`. */
  memoryFill: (() => number | undefined) | undefined
  #view: HubsHealth | undefined

  /** Absent outside a hub. */
  get view(): HubsHealth | undefined {
    return this.#view
  }

  set view(view: HubsHealth | undefined) {
    if (isDeepStrictEqual(view, this.#view)) return
    this.#view = view
    this.events.emit('changed', undefined)
  }

  /** Adds what only the hub knows to its node's report. */
  complete(report: RoleReport): RoleReport {
    const { backlog } = report
    const fill = this.memoryFill?.() ?? 0
    const isNearer = backlog !== undefined && fill > backlog.fill
    return {
      ...report,
      hubs: this.#view,
      ...(isNearer && { backlog: { ...backlog, fill, limit: 'memory' } }),
    }
  }
}
